/**
 * Proves how far another copy of a log has the history of the chosen one. See docs/internals/backup.md.
 *
 * Two histories can share batches that have neither messages nor a time. These prove nothing, so a chunk that consists
 * of them can replace only an identical one that was lost. Batches need no proof if, together with what is left of a
 * chunk, they give that chunk's SHA-256.
 */
import type { Offset } from '../../base/ids.ts'
import { isGap } from '../../protocol/record/gap-batch.ts'
import { crcOf, leaderEpochOf, nextOffsetOf } from '../../protocol/record/record-batch.ts'
import { batchesOf, type Chunk, isTimeless } from '../../storage/objects/batches.ts'
import type { PartitionCopy } from '../manifest.ts'
import type { CheckedReader } from './checked-reader.ts'
import { type HeldLog, overlap, piecesOf, recordedEnd } from './holdings.ts'
import { contradicts } from './mixed-histories.ts'

/** Copies arrive in the order of their age, so a proof leads through one of the last few. */
const relativesMax = 4

export class History {
  readonly #reader: CheckedReader
  /** The chosen copy and some relatives, each of which agrees with it below `end`. */
  readonly #proven: Array<{ readonly log: HeldLog, readonly end: number }>

  constructor (reader: CheckedReader, chosen: HeldLog) {
    this.#reader = reader
    this.#proven = [{ log: chosen, end: chosen.copy.end }]
  }

  /**
   * Returns an offset below which `other` agrees with the chosen copy.
   * @param start  the result matters only above this offset
   * @param mayDownload  whether it is worth comparing batches
   */
  async commonEnd (other: HeldLog, start: number, mayDownload: boolean): Promise<number> {
    let common = start
    for (const { log, end } of this.#proven) {
      common = Math.max(common, Math.min(end, recordedEnd(log, other)))
      if (common < end) common = Math.min(end, await this.#twinEnd(log, other, common))
    }
    for (const { log, end } of mayDownload ? this.#proven : []) {
      if (common < end) common = Math.min(end, await this.#sharedEnd(log, other, common))
    }
    if (mayDownload) common = await this.#termEnd(other, start, common)
    if (common === start) return 0
    if (this.#proven.push({ log: other, end: common }) > 1 + relativesMax) this.#proven.splice(1, 1)
    return common
  }

  /**
   * Returns how far `other` has the terms that the chosen survivor lists for its holes, but at least `common`. As in
   * Raft, equal terms mean equal batches, unless a rollback has given the term a second leader.
   */
  async #termEnd (other: HeldLog, holeStart: number, common: number): Promise<number> {
    const reader = this.#reader
    const chosen = this.#proven[0]!.log
    const lostTerms = other.losses === undefined ? [] : chosen.lostTerms ?? []
    const head = { ...chosen, copy: { ...chosen.copy, end: holeStart as Offset } }
    for (const { term, start, end } of lostTerms.toReversed()) {
      const pieces = piecesOf(other, { start: Math.max(start, common), end })
      if (pieces.length === 0) continue
      const hasOneLeader = (areSurvivors(chosen, other) && !await contradicts(reader, other, head)) ||
        await this.#sharedEnd(chosen, other, start, false) > start
      for (const piece of hasOneLeader ? pieces.reverse() : []) {
        const last = (await reader.batchesIn(piece)).findLast(batch => leaderEpochOf(batch, 0) === term)
        if (last !== undefined) return Math.min(end, nextOffsetOf(last, 0))
      }
    }
    return common
  }

  /** Returns the end of the last chunk that both copies have, but at least `start`. */
  async #twinEnd (one: HeldLog, other: HeldLog, start: number): Promise<number> {
    const own = new Map(one.copy.chunks.map(chunk => [chunk.sha256, chunk]))
    for (const { chunk, end } of piecesOf(other, { start, end: other.copy.end }).reverse()) {
      const twin = own.get(chunk.sha256)
      if (twin === undefined) continue
      if (twin.name === chunk.name || areSurvivors(one, other)) return end
      const isProof = await this.#reader.once(`twins ${twin.name} ${chunk.name}`, async () => {
        const bytes = await this.#reader.read(twin) ?? await this.#reader.read(chunk)
        return bytes === undefined || !batchesOf(bytes).every(isTimeless)
      })
      if (isProof) return end
    }
    return start
  }

  /** Returns the end of the last batch that both copies have, but at least `start`. */
  async #sharedEnd (one: HeldLog, other: HeldLog, start: number, arePeers = areSurvivors(one, other)): Promise<number> {
    const [a, b] = [one.copy, other.copy]
    for (const ofA of a.chunks.filter(({ end }) => end > start).reverse()) {
      for (const ofB of b.chunks.filter(chunk => chunk.end > start && overlap(chunk, ofA)).reverse()) {
        const end = await this.#reader.once(
          `${ofA.name} ${a.end === ofA.end} ${ofB.name} ${b.end === ofB.end} ${arePeers}`,
          async () => {
            const own = await this.#fingerprints(a, ofA, arePeers)
            const others = await this.#fingerprints(b, ofB, arePeers)
            return [...own.keys()].findLast(end => own.get(end) === others.get(end)) ?? 0
          }
        )
        if (end > start) return end
      }
    }
    return start
  }

  /** Returns the term and CRC of a chunk's batches by their ends. */
  async #fingerprints (holder: PartitionCopy, chunk: Chunk, arePeers: boolean) {
    const { end, lastTerm, lastCrc } = holder
    const found = new Map<number, string>()
    const isIntact = await this.#reader.isIntact(chunk)
    for (const batch of await this.#reader.batchesIn({ ...chunk, chunk, holder })) {
      if (arePeers ? isGap(batch, 0) : isTimeless(batch)) continue
      found.set(nextOffsetOf(batch, 0), `${leaderEpochOf(batch, 0)} ${crcOf(batch, 0)}`)
    }
    if (!isIntact && chunk.end === end && lastCrc !== undefined) found.set(end, `${lastTerm} ${lastCrc}`)
    return found
  }
}

/** A rollback never separates two survivors. */
const areSurvivors = (a: HeldLog, b: HeldLog): boolean => a.source.kind === 'survivor' && b.source.kind === 'survivor'
