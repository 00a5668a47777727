/**
 * The segments of a log that receive no more batches: their index and `.aborted` files, their replacement by compacted
 * copies, and which of them may be removed. This work runs beside the log's writes, one piece at a time.
 */
import type { Offset } from '../../../base/ids.ts'
import type { Disk } from '../../disk/disk.ts'
import { type Cleaned, writeCleaned } from '../compaction/cleaned-file.ts'
import { type Output, SwapError, swapSegments } from '../compaction/segment-swap.ts'
import type { Visibility } from '../visibility.ts'
import { type SegmentAborted, writeAborted } from './aborted-files.ts'
import { saveIndexes } from './segment-files.ts'
import type { Segment } from './segment.ts'

/** A live view of the log; see {@link LogFiles}. The closed segments are those before `writing`. */
interface Segments {
  readonly directory: string
  readonly segments: Segment[]
  readonly writing: Segment
  readonly visibility: Visibility
}

export class ClosedSegments {
  readonly #disk: Disk
  readonly #log: Segments
  readonly #keptFrom: () => number
  /** How far this replica has compacted its log. The value is saved in the file `cleaned`. */
  cleaned: Cleaned
  #savingCleaned: Promise<void> = Promise.resolve()
  #isSwapping = false
  #settled: Promise<void> = Promise.resolve()

  constructor (disk: Disk, log: Segments, cleaned: Cleaned, keptFrom: () => number) {
    this.#disk = disk
    this.#log = log
    this.cleaned = cleaned
    this.#keptFrom = keptFrom
  }

  /** Resolves when the work that was given to {@link run} so far has ended. */
  get settled (): Promise<void> {
    return this.#settled
  }

  /** The log's owner needs the files at and after this offset, so they may be neither deleted nor compacted. */
  get keptFrom (): number {
    return this.#keptFrom()
  }

  /** Writes the index files of a segment, and drops their copies in memory. */
  async closeIndexes (segment: Segment): Promise<void> {
    await saveIndexes(this.#disk, this.#log.directory, segment)
    segment.close(segment.size)
  }

  /** Writes the indexes of one closed segment that lacks them because of a disk failure. */
  async retryIndexes (): Promise<void> {
    const lacksIndexes = ({ base, file, index }: Segment): boolean =>
      base < this.#log.writing.base && file === undefined && index !== undefined
    if (!this.#log.segments.some(lacksIndexes)) return
    await this.run(async () => {
      const segment = this.#log.segments.find(lacksIndexes)
      if (segment !== undefined && !this.#isSwapping) await this.closeIndexes(segment)
    })
  }

  /**
   * Writes the files that list the aborted transactions of closed segments. Deleting a segment waits for this, so that
   * no such file outlives its segment.
   */
  async saveAborted (files: readonly SegmentAborted[]): Promise<void> {
    await this.run(async () => {
      for (const file of files) {
        if (!this.#log.segments.includes(file.segment)) continue
        await writeAborted(this.#disk, this.#log.directory, file)
        file.segment.hasAborted = true
      }
    })
  }

  /** Runs work that reads or changes closed segments, after all earlier work of that kind. */
  run<Result> (work: () => Promise<Result>): Promise<Result> {
    const done = this.#settled.then(work)
    this.#settled = done.then(() => {}, () => {})
    return done
  }

  /**
   * Replaces closed segments by their compacted copy; see {@link swapSegments}.
   * @returns false if retention has removed one of them
   */
  async swap (inputs: readonly Segment[], output: Output): Promise<boolean> {
    return await this.run(async () => {
      const { directory, segments, visibility } = this.#log
      if (!segments.includes(inputs[0]!)) return false
      this.#isSwapping = true
      await swapSegments(this.#disk, directory, segments, visibility, inputs, output).catch((error: unknown) => {
        // After a SwapError, the files on disk may not match `segments`. Leave `#isSwapping` set, so that no segment is
        // deleted until the log is reopened.
        this.#isSwapping = error instanceof SwapError
        throw error
      })
      this.#isSwapping = false
      return true
    })
  }

  /** Updates the compaction progress ({@link cleaned}) and saves it durably. Calls take effect in order. */
  async saveCleaned (change: Partial<Cleaned>): Promise<void> {
    const saved = this.#savingCleaned.then(async () => {
      const cleaned = { ...this.cleaned, ...change }
      await writeCleaned(this.#disk, this.#log.directory, cleaned)
      this.cleaned = cleaned
    })
    this.#savingCleaned = saved.catch(() => {})
    await saved
  }

  /**
   * Detaches the segments that lie wholly below `offset`, except those that the owner still needs.
   * {@link LogFiles.remove} deletes their files later. Nothing is detached while compaction is replacing segments.
   */
  takeBelow (offset: Offset): Segment[] {
    if (this.#isSwapping) return []
    const end = Math.min(offset, this.#keptFrom())
    const { segments, writing } = this.#log
    let count = 0
    while (segments[count] !== writing && segments[count + 1]!.base <= end) count++
    return segments.splice(0, count)
  }
}
