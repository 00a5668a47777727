/**
 * Tells the log which segment files to keep because they hold pending messages. It runs on every replica. A file may be
 * deleted only once all its messages were removed or copied elsewhere, and those changes are fsynced. Otherwise a power
 * loss could bring a message back without its body.
 */
import type { PendingStore } from '../../../storage/pending/store.ts'
import type { PendingLog } from './io.ts'
import type { PendingReads } from './reads.ts'

/** A planned release of the segment files below offset `from`, which waits until the log is fsynced up to `end`. */
interface Release {
  readonly from: number
  readonly end: number
}

export class KeptFiles {
  readonly #log: PendingLog
  readonly #reads: PendingReads
  readonly #state: { bodiesFrom: number }
  #waiting: Release | undefined
  /** The offsets that {@link release} last saw. {@link isOutdated} compares them with the current ones. */
  #seenFirst: number
  #seenStart = 0
  #seenEnd = 0

  constructor (log: PendingLog, reads: PendingReads, state: { bodiesFrom: number }) {
    this.#log = log
    this.#reads = reads
    this.#seenFirst = log.firstOffset
    this.#state = state
  }

  /**
   * Whether a segment file could be deleted once the log is fsynced. The caller must then force a sync, because with
   * `log.flush: os` there is none before the next segment roll.
   */
  get needsSync (): boolean {
    return this.#waiting !== undefined
  }

  /** Whether {@link release} should run again, because it waits for a sync or the log or the store has moved on. */
  isOutdated (store: PendingStore): boolean {
    const { firstOffset, logStartOffset } = this.#log
    const hasMoved = firstOffset !== this.#seenFirst || logStartOffset !== this.#seenStart
    return this.needsSync || hasMoved || store.end !== this.#seenEnd
  }

  /**
   * Lets the log delete the oldest segment files once no pending message needs them.
   * @param isCompacted  whether the log is compacted, so that files above the log start offset are worth releasing too
   */
  release (store: PendingStore, isCompacted = false): void {
    const { firstOffset, logStartOffset, segments, syncedEndOffset } = this.#log
    if (firstOffset !== this.#seenFirst) this.#reads.closeFiles()
    this.#seenFirst = firstOffset
    this.#seenStart = logStartOffset
    this.#seenEnd = store.end
    if (this.#waiting !== undefined) {
      if (syncedEndOffset < this.#waiting.end) return
      this.#state.bodiesFrom = this.#waiting.from
      this.#waiting = undefined
    }
    // A segment must be kept if it holds a pending message, or a log entry that the store has not applied yet.
    const from = Math.min(store.slots.oldestSegment, store.settledEnd)
    if (syncedEndOffset >= store.end) {
      this.#state.bodiesFrom = from
      return
    }
    const oldestKeptEnd = segments.find(({ base }, index) => index > 0 && base > this.#state.bodiesFrom)?.base
    const wantedEnd = isCompacted ? from : Math.min(from, logStartOffset)
    if ((oldestKeptEnd ?? Infinity) <= wantedEnd) this.#waiting = { from, end: store.end }
  }

  /** Keeps the files that were to be freed after the next fsync, because a truncation may revive their messages. */
  stop (): void {
    this.#waiting = undefined
  }
}
