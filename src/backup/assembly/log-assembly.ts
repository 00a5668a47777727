/** One log in the making: the intact pieces of the chosen copy, and those of other copies that fill its holes. */
import type { Offset, Term } from '../../base/ids.ts'
import { gapBatch, isGap } from '../../protocol/record/gap-batch.ts'
import { baseOffsetOf, leaderEpochOf, nextOffsetOf } from '../../protocol/record/record-batch.ts'
import { ifDamaged } from '../../storage/objects/backup-error.ts'
import type { Chunk, Range } from '../../storage/objects/batches.ts'
import type { PartitionCopy } from '../manifest.ts'
import { sha256Of, type StoredObject } from '../../storage/objects/objects.ts'
import type { CheckedReader } from './checked-reader.ts'
import { isThinned, mayBeCompactedBeyond, mayMissDeletion } from './compacted-pieces.ts'
import { History } from './history.ts'
import {
  type HeldLog,
  holesIn,
  type LogLoss,
  lostOffsets,
  nameOf,
  overlap,
  type Piece,
  piecesOf,
  rangeOf,
  without
} from './holdings.ts'

const gapOffsetsMax = 2 ** 31 - 1
/** Each part of a piece costs two objects in the store, and a line in the list of losses. */
const partsMax = 64

export class LogAssembly {
  readonly chosen: HeldLog
  /** Undefined while no intact snapshot is known. */
  state: StoredObject | undefined
  /** Describes the first of the chosen copy's objects that is damaged or missing. */
  problem: string | undefined
  readonly #reader: CheckedReader
  readonly #history: History
  /** The offsets that the log should have. They begin below the copy's if a survivor has lost its first segments. */
  readonly #range: Range
  /** In ascending order. */
  readonly #pieces: Piece[] = []
  /** The pieces that could not be used. They do not overlap, which bounds their number. */
  readonly #refusals: Array<Range & { readonly reason: string }> = []
  readonly #damaged = new Set<StoredObject>()
  #isChanged = false

  private constructor (reader: CheckedReader, chosen: HeldLog) {
    const { firstOffset, logStart, end } = chosen.copy
    this.chosen = chosen
    this.#reader = reader
    this.#history = new History(reader, chosen)
    const head = logStart === firstOffset ? holesIn(chosen.losses)[0] : undefined
    this.#range = { start: Math.min(firstOffset, head?.start ?? Infinity), end }
  }

  /** Downloads and checks all objects of the copy. */
  static async open (reader: CheckedReader, chosen: HeldLog): Promise<LogAssembly> {
    const log = new LogAssembly(reader, chosen)
    const { state, chunks } = chosen.copy
    for (const object of [state, ...chunks]) {
      const problem = await reader.problemOf(object)
      if (problem !== undefined) log.#damaged.add(object)
      log.problem ??= problem
    }
    log.state = log.#damaged.has(state) ? undefined : state
    log.#isChanged = chunks.some(chunk => log.#damaged.has(chunk))
    for (const piece of await reader.intactParts(piecesOf(chosen, log.#range))) {
      const parts = await log.#withoutUnlistedHoles(chosen, piece)
      // In a compacted log, a gap may be a hole only if it fills its chunk, as those of a repair do.
      for (const part of chosen.copy.cleanEnd > 0 && parts.length > 0 ? [piece] : parts) log.#pieces.push(part)
    }
    return log
  }

  get holes (): Range[] {
    return without(this.#range, this.#pieces)
  }

  get isWhole (): boolean {
    return this.state !== undefined && this.holes.length === 0
  }

  /** Whether all of the batches that the log should have are lost. */
  get isVoid (): boolean {
    return this.#pieces.length === 0 && this.holes.length > 0
  }

  /** Whether the log has holes, and nothing but the remains of its damaged chunks. */
  get isRemnant (): boolean {
    return this.#pieces.every(({ chunk }) => this.#damaged.has(chunk)) && this.holes.length > 0
  }

  get hasAnything (): boolean {
    return this.state !== undefined || this.#pieces.length > 0
  }

  /** The losses of the chosen copy as they are now, without their consequences for transactions and jobs. */
  get losses (): LogLoss[] {
    const { losses = [] } = this.chosen
    const outside = holesIn(losses).flatMap(hole => without(hole, [this.#range]))
    return [
      ...[...this.holes, ...outside].map(hole =>
        lostOffsets(hole, this.#refusals.find(one => overlap(one, hole))?.reason)
      ),
      ...losses.filter(({ kind }) => ['newest', 'state', 'partition', 'history'].includes(kind))
    ]
  }

  /** Returns the term of the last batch that is left. */
  async lastTerm (): Promise<Term> {
    const last = this.#pieces.at(-1)
    const { end, lastTerm, previousTerm } = this.chosen.copy
    if (this.holes.at(-1)?.end !== end) return lastTerm
    return last === undefined ? previousTerm : leaderEpochOf(await this.#batchAt(last, last.end - 1), 0) as Term
  }

  /** Takes what is missing from another copy, as far as that is safe. Returns false if it had to refuse a piece. */
  async fillFrom (other: HeldLog): Promise<boolean> {
    const reader = this.#reader
    const { holes } = this
    const { copy } = this.chosen
    const { state } = other.copy
    if (this.state === undefined && state.sha256 === copy.state.sha256 && await reader.isIntact(state)) {
      this.state = state
    }
    if (holes.length === 0) return true
    const rebuilt: Chunk[] = []
    for (const chunk of copy.chunks.filter(one => this.#damaged.has(one) && holes.some(hole => overlap(hole, one)))) {
      if (await this.#canRebuild(chunk, other)) rebuilt.push(chunk)
    }
    // Each offered piece lies either within the rebuilt chunks or outside them.
    const missing = holes.flatMap(hole => [...without(hole, rebuilt), ...without(hole, without(hole, rebuilt))])
      .sort(byStart)
    const offered: Piece[] = []
    for (const piece of await reader.intactParts(missing.flatMap(range => piecesOf(other, range)))) {
      for (const part of await this.#withoutUnlistedHoles(other, piece)) offered.push(part)
    }
    const commonEnd = await this.#history.commonEnd(other, holes[0]!.start, offered.length > 0)
    const hashes = new Set(copy.chunks.map(({ sha256 }) => sha256))
    let isAllUsed = true
    const refuse = (range: Range, why: string): void => {
      const reason = `; ${nameOf(other.source)} has some of them, but ${why}`
      for (const part of without(range, this.#refusals)) insert(this.#refusals, { ...part, reason })
      isAllUsed = false
    }
    // The last piece comes first, because an earlier one may need its tombstones.
    for (const offer of offered.reverse()) {
      const isOwn = hashes.has(offer.chunk.sha256) || rebuilt.some(chunk => overlap(chunk, offer))
      const piece = isOwn ? { ...offer, copy } : { ...offer, end: Math.min(offer.end, commonEnd) }
      if (piece.end < offer.end) {
        const advice = other.source.kind === 'backup' ? '; to read them, replay that backup with --as' : ''
        const rest = { start: Math.max(offer.start, piece.end), end: offer.end }
        refuse(rest, `nothing proves that they are the same messages${advice}`)
      }
      if (piece.start >= piece.end) continue
      const parts = await this.#safeParts(piece, other, commonEnd)
      for (const part of parts) insert(this.#pieces, { ...piece, ...part })
      for (const rest of without(piece, parts)) {
        refuse(rest, 'it is compacted differently, so deleted keys could return')
      }
      this.#isChanged ||= parts.length > 0
    }
    return isAllUsed
  }

  /** Whether another copy's batches, with those that this log has, give the SHA-256 of a damaged chunk. */
  async #canRebuild (chunk: Chunk, other: HeldLog): Promise<boolean> {
    const reader = this.#reader
    const own = this.#pieces.filter(piece => overlap(piece, chunk))
      .map(piece => ({ ...piece, start: Math.max(piece.start, chunk.start), end: Math.min(piece.end, chunk.end) }))
    const added = await reader.intactParts(without(chunk, own).flatMap(range => piecesOf(other, range)))
    const pieces = [...own, ...added].sort(byStart)
    if (without(chunk, pieces).length > 0) return false
    const key = pieces.map(({ start, end, chunk }) => `${start} ${end} ${chunk.name}`).join()
    return await reader.once(`${chunk.sha256} from ${key}`, async () => {
      // The pieces are copied, because views would keep all of their chunks in memory.
      const bytes = new Uint8Array(chunk.bytes)
      let size = 0
      for (const piece of pieces) {
        // The batches of another history may straddle the ends of a piece.
        const part = await reader.bytesOf(piece).catch(ifDamaged(() => undefined))
        if (part === undefined || size + part.length > bytes.length) return false
        bytes.set(part, size)
        size += part.length
      }
      return sha256Of([bytes.subarray(0, size)]) === chunk.sha256
    })
  }

  /** If compaction may have removed records from a piece that this log needs, only those offsets remain holes. */
  async #safeParts (piece: Piece, other: HeldLog, commonEnd: number): Promise<Range[]> {
    const { copy } = this.chosen
    const laterHoles = without({ start: piece.end, end: copy.end }, this.#pieces).map(hole => ({ ...hole, copy }))
    const conflicts = [...this.#pieces, ...laterHoles].filter(part => mayMissDeletion(piece, part))
    if (conflicts.some(({ start }) => start > piece.start)) return []
    const thinned = (await this.#reader.batchesIn(piece)).filter(isThinned).map(rangeOf)
    if (thinned.length === 0) return [piece]
    const isSafe = conflicts.length === 0 &&
      (piece.copy === copy || !await mayBeCompactedBeyond(this.#reader, other, commonEnd))
    return isSafe ? [piece] : without(piece, thinned).slice(-partsMax)
  }

  /** Returns the log with gaps in its holes. Whole chunks are shared with their sources. */
  async build (put: PutChunk): Promise<PartitionCopy> {
    let { copy } = this.chosen
    const [first] = this.#pieces
    if (first !== undefined && first.start < copy.firstOffset) {
      const batch = await this.#batchAt(first, first.start)
      const firstOffset = baseOffsetOf(batch, 0) as Offset
      const logStart = first.start as Offset
      const previousTerm = (firstOffset === 0 ? 0 : leaderEpochOf(batch, 0)) as Term
      copy = { ...copy, firstOffset, previousTerm, logStart, visibleStart: logStart }
      this.#pieces[0] = { ...first, start: firstOffset }
      // The snapshot already includes the effects of the added batches.
      this.state = undefined
    } else if (!this.#isChanged) return copy

    const chunks: Chunk[] = []
    let { cleanEnd, purgeEnd = 0, firstOffset: offset }: { cleanEnd: number, purgeEnd?: number, firstOffset: number } =
      copy
    const addGaps = async (end: number, term: number) =>
      chunks.push(...await putGaps({ start: offset, end }, term, put))
    for (const piece of this.#pieces) {
      const { start, end, chunk } = piece
      // Terms must never fall within a log, so a gap takes the term of the next intact batch.
      if (offset < start) await addGaps(start, leaderEpochOf(await this.#batchAt(piece, start), 0))
      if (start === chunk.start && end === chunk.end && await this.#reader.isIntact(chunk)) chunks.push(chunk)
      else chunks.push(await put(piece, await this.#reader.bytesOf(piece)))
      cleanEnd = Math.min(cleanEnd, piece.copy.cleanEnd)
      purgeEnd = Math.max(purgeEnd, Math.min(piece.copy.purgeEnd ?? 0, end))
      offset = end
    }
    await addGaps(copy.end, copy.lastTerm)
    return { ...copy, chunks, cleanEnd, purgeEnd }
  }

  async #withoutUnlistedHoles ({ losses }: HeldLog, piece: Piece): Promise<Piece[]> {
    if (losses !== undefined) return [piece]
    const gaps = (await this.#reader.batchesIn(piece)).filter(batch => isGap(batch, 0)).map(rangeOf)
    return without(piece, gaps).map(range => ({ ...piece, ...range }))
  }

  async #batchAt (piece: Piece, offset: number): Promise<Uint8Array> {
    return (await this.#reader.batchesIn(piece)).find(batch => nextOffsetOf(batch, 0) > offset)!
  }
}

/** Stores a new chunk. */
export type PutChunk = (range: Range, bytes: Uint8Array) => Promise<Chunk>

export async function putGaps (hole: Range, term: number, put: PutChunk): Promise<Chunk[]> {
  const chunks: Chunk[] = []
  for (let offset = hole.start; offset < hole.end; offset += gapOffsetsMax) {
    const end = Math.min(hole.end, offset + gapOffsetsMax)
    chunks.push(await put({ start: offset, end }, gapBatch({ offset, endOffset: end, term, forgottenMax: -1 })))
  }
  return chunks
}

const byStart = (a: Range, b: Range): number => a.start - b.start

function insert<Part extends Range> (ascending: Part[], part: Part): void {
  ascending.splice(ascending.findLastIndex(({ start }) => start < part.start) + 1, 0, part)
}
