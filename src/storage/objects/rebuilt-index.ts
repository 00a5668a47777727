/** Works out an extent's index from the chunks in the store, among which interrupted uploads may have left others. */
import { crc32c } from '../../base/encoding/crc32c.ts'
import { type ArchiveChunk, type ArchiveExtent, partsOfName } from '../../protocol/domain/archive.ts'
import { isControl, isTransactional, maxTimestampOf, producerIdOf } from '../../protocol/record/record-batch.ts'
import { isMarker, markerOf } from '../../protocol/record/transaction-marker.ts'
import { batchesOf, checkChunk, type Range } from './batches.ts'
import { sha256Of } from './objects.ts'

export type Candidate = Pick<ArchiveChunk, 'name' | 'start' | 'end'> & { readonly random: string }

/**
 * Chooses chunks from the extent's end back to `start`, and returns them in order, with the offsets that none has. The
 * upload that made the extent wrote its last chunks. Earlier ones come from the uploads that it extended.
 */
export function chainOf (extent: ArchiveExtent, start: number, candidates: readonly Candidate[]) {
  const { random } = partsOfName(extent.index)!
  const reached = new Set<number>()
  const isReached = (chunk: Candidate): boolean => chunk.start <= start || reached.has(chunk.start)
  for (const chunk of candidates.toSorted((a, b) => a.start - b.start)) if (isReached(chunk)) reached.add(chunk.end)
  const rank = (chunk: Candidate): number => 2 * Number(isReached(chunk)) + Number(chunk.random === random)
  const [chain, holes]: [Candidate[], Range[]] = [[], []]
  let end: number = extent.end
  for (const chunk of candidates.toSorted((a, b) => b.end - a.end || rank(b) - rank(a))) {
    if (chunk.end > end || chunk.end <= start || (chunk.end === extent.end && chunk.random !== random)) continue
    if (chunk.end < end) holes.unshift({ start: chunk.end, end })
    chain.unshift(chunk)
    end = chunk.start
  }
  if (start < end) holes.unshift({ start, end })
  return { chain, holes }
}

/** Describes a chunk as an index does, but without `aborting`. @throws BackupError  `damaged` */
export function describeChunk (name: string, batches: Uint8Array): ArchiveChunk {
  const { start, end } = partsOfName(name)!
  const chunk = { name, bytes: batches.length, sha256: sha256Of([batches]), crc: crc32c(batches), start, end }
  checkChunk(batches, chunk)
  const maxTimestamp = batchesOf(batches).filter(batch => !isControl(batch, 0))
    .reduce((max, batch) => Math.max(max, maxTimestampOf(batch, 0)), -1)
  return { ...chunk, maxTimestamp, aborting: [] }
}

/** Follows the transactions that cross the ends of chunks to their markers. */
export class Outcomes {
  /** For each producer with an open transaction, the lists `aborting` of the chunks that have ended within it. */
  readonly #open = new Map<number, number[][]>()

  get areKnown (): boolean {
    return this.#open.values().every(lists => lists.length === 0)
  }

  /** Takes the next batches of the log. */
  add (batches: Iterable<Uint8Array>): void {
    for (const batch of batches) {
      if (!isTransactional(batch, 0)) continue
      const producerId = producerIdOf(batch, 0)
      const lists = this.#open.get(producerId) ?? []
      this.#open.set(producerId, lists)
      if (!isMarker(batch, 0)) continue
      if (!markerOf(batch).isCommit) lists.forEach(list => list.push(producerId))
      this.#open.delete(producerId)
    }
  }

  /** Returns the list `aborting` of a chunk that ends here. It is complete once the outcomes {@link areKnown}. */
  endChunk (): readonly number[] {
    const aborting: number[] = []
    for (const lists of this.#open.values()) lists.push(aborting)
    return aborting
  }
}
