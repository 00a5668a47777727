/**
 * Finds every intact batch in the segments of a log. A broker refuses a damaged log, because another replica can
 * replace it. A salvage may be reading the last copy, so it skips the damage and puts a gap in its place.
 */
import type { TermRange } from '../../backup/assembly/holdings.ts'
import type { Range } from '../../storage/objects/batches.ts'
import { partitionPoint } from '../../base/collections/partition-point.ts'
import type { Offset, Term } from '../../base/ids.ts'
import { readAt } from '../../storage/disk/checked-file.ts'
import { type Disk, errorCode } from '../../storage/disk/disk.ts'
import type { LeaderEpochs } from '../../storage/log/leader-epochs.ts'
import { walkValidBatches } from '../../storage/log/recovery/scan.ts'
import { segmentPath } from '../../storage/log/segments/segment.ts'
import { gapBatch } from '../../protocol/record/gap-batch.ts'
import { baseOffsetOf, batchBytesOf, leaderEpochOf, nextOffsetOf, stamp } from '../../protocol/record/record-batch.ts'

/** The size of one read. */
const stretchBytes = 1 << 20

/** Consecutive batches of one term in one file. Without a path, the stretch stands for lost offsets. */
interface Stretch extends Range {
  end: Offset
  bytes: number
  term: Term
  readonly path: string | undefined
  readonly position: number
}

export class IntactBatches {
  readonly #disk: Disk
  readonly #epochs: LeaderEpochs
  readonly #stretches: Stretch[] = []
  /** The number of stretches that precede the last batch and the hole before it. */
  #settledCount = 0
  end: Offset

  constructor (disk: Disk, firstOffset: Offset, epochs: LeaderEpochs) {
    this.#disk = disk
    this.#epochs = epochs
    this.end = firstOffset
  }

  get bytes (): number {
    return this.#stretches.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** The lost offsets between intact batches. */
  get holes (): Range[] {
    return this.#stretches.filter(({ path }) => path === undefined).map(({ start, end }) => ({ start, end }))
  }

  /** The offsets that each term can have. A hole counts towards the term of the batch after it. */
  get terms (): TermRange[] {
    const byTerm = Map.groupBy(this.#stretches, ({ term }) => term)
    return Array.from(byTerm, ([term, stretches]) => ({ term, start: stretches[0]!.start, end: stretches.at(-1)!.end }))
  }

  /**
   * Adds the next segment, and passes each of its intact batches to `visit`. Offsets that were already found are
   * skipped, because an interrupted compaction leaves its inputs beside its output.
   */
  async scan (directory: string, base: Offset, visit: (batch: Uint8Array) => void, end = Infinity): Promise<void> {
    const path = segmentPath(directory, base, 'log')
    let nextPosition = 0
    const nextOffset = (): Offset => Math.max(base, this.end) as Offset
    try {
      await walkValidBatches(this.#disk, path, 0, nextOffset(), (batch, position) => {
        if (baseOffsetOf(batch, 0) >= end) return nextOffset()
        // No checksum covers a batch's offset and term, so they must fit those of the batch before it.
        const fits = position > nextPosition || baseOffsetOf(batch, 0) === nextOffset()
        if (baseOffsetOf(batch, 0) === nextOffset()) this.capLastTerm(leaderEpochOf(batch, 0) as Term)
        if (fits && leaderEpochOf(batch, 0) >= (this.#stretches.at(-1)?.term ?? 0)) {
          this.#add(path, position, batch)
          nextPosition = position + batch.length
          visit(batch)
        }
        return nextOffset()
      })
    } catch (error) {
      // The rest of a segment that the disk cannot read counts as lost.
      if (errorCode(error) !== 'EIO') throw error
    }
  }

  /**
   * Lowers the last batch's term, if only that batch exceeds `term`. One changed bit would otherwise discredit all
   * later batches, and let this log win against intact copies.
   */
  capLastTerm (term: Term): void {
    const before = this.#stretches[this.#settledCount - 1]?.term ?? 0
    if (before > term || (this.#stretches.at(-1)?.term ?? 0) <= term) return
    // A delivered message must keep the term of the entry before it, or it is delivered again.
    const listed = Math.max(before, this.#epochs.termAt(this.end - 1 as Offset) ?? (before || term))
    for (const stretch of this.#stretches.slice(this.#settledCount)) stretch.term = Math.min(listed, term) as Term
  }

  #add (path: string, position: number, batch: Uint8Array): void {
    const [start, end] = [baseOffsetOf(batch, 0) as Offset, nextOffsetOf(batch, 0) as Offset]
    const term = leaderEpochOf(batch, 0) as Term
    this.#settledCount = this.#stretches.length
    if (start > this.end) {
      this.#stretches.push({ start: this.end, end: start, term, path: undefined, position, bytes: 0 })
    }
    const last = this.#stretches.at(-1)
    const continues = last?.path === path && last.term === term && last.position + last.bytes === position
    if (continues && last.bytes < stretchBytes) {
      last.end = end
      last.bytes += batch.length
    } else this.#stretches.push({ start, end, term, path, position, bytes: batch.length })
    this.end = end
  }

  termAt (offset: number): Term | undefined {
    return this.#stretchAt(offset)?.term
  }

  /** Returns at least the batch that holds `offset`, and no batch that begins at or after `endOffset`. */
  async read (offset: Offset, endOffset: Offset): Promise<Uint8Array> {
    const { path, position, bytes: size, start, end, term } = this.#stretchAt(offset)!
    if (path === undefined) return gapBatch({ offset, endOffset: end, term, forgottenMax: -1 })
    const bytes = new Uint8Array(size)
    const file = await this.#disk.open(path, 'read')
    await readAt(file, bytes, position).finally(() => file.close())
    // Only the first batch of a stretch can have had its term lowered.
    stamp(bytes, 0, start, term)
    let from = 0
    while (from < size && nextOffsetOf(bytes, from) <= offset) from += batchBytesOf(bytes, from)
    let to = from
    while (to < size && baseOffsetOf(bytes, to) < endOffset) to += batchBytesOf(bytes, to)
    return bytes.subarray(from, to)
  }

  #stretchAt (offset: number): Stretch | undefined {
    const stretch =
      this.#stretches[partitionPoint(this.#stretches.length, index => this.#stretches[index]!.end <= offset)]
    return stretch !== undefined && stretch.start <= offset ? stretch : undefined
  }
}
