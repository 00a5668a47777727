/**
 * Keeps the log of a state machine within a small multiple of the size of its state. Only whole segments can be
 * removed, so taking a snapshot also rolls the segment, unless that is still small.
 *
 * ```
 *  while it is written   [ older snapshot … ][ newer snapshot … ][ … ]   the log below the older one is removed
 *  quiet and oversized                          one snapshot, twice [ ]  the whole log is removed
 * ```
 * A log can be quiet and far larger than its state after a burst, after weeks of light use, when the state has shrunk,
 * or when an earlier version left a large segment.
 */
import type { Offset } from '../../base/ids.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { Replica } from './replica.ts'
import type { SnapshotTurn } from './pacing/snapshot-turn.ts'

/** The settings for trimming a log by its number of entries rather than by its size in bytes. */
export interface CompactionLimits {
  /** The number of entries between snapshots. */
  readonly changesMax: number
  /**
   * How many entries to keep before the second newest snapshot, so that a slightly lagging follower can catch up from
   * the log instead of needing a full snapshot.
   */
  readonly overhead: number
}

export interface TrimmingOptions {
  readonly replica: Replica
  readonly entries: { readonly appliedEnd: Offset, readonly end: Offset, readonly restoredBytes: number }
  /**
   * The next snapshot is due when the log has grown by this many bytes and by four times the size of the last snapshot.
   */
  readonly snapshotBytesMin?: number
  /** Trims by the number of entries instead of by `snapshotBytesMin`. */
  readonly compaction?: CompactionLimits
  readonly snapshotTurn?: SnapshotTurn | undefined
}

/** By default, a log must grow this much between snapshots. Simulations lower it because their logs are short. */
export const trimmingLimits = { snapshotBytesMin: 256 << 10 }
/**
 * A log normally holds at most three times the bytes that are written between two snapshots. If an idle log exceeds
 * this factor, it has had a burst of writes, and is checked for trimming at once.
 */
const burstIntervals = 4
/**
 * An idle log is checked at most this often for being far larger than a snapshot, except after a burst of writes. Each
 * check encodes a snapshot, so the interval is multiplied by its size in MiB if that is above 1.
 */
const reviewEveryMs = 5 * 60_000
/**
 * An idle log is replaced by a snapshot if its files exceed both `reviewFactor` times the size of the state and
 * `reviewShare` of `snapshotBytesMin`.
 */
const reviewFactor = 8
const reviewShare = 1 / 32

interface Snapshot {
  readonly offset: Offset
  readonly bytes: Uint8Array
  /** Whether this snapshot replaces the whole log below it. */
  readonly isFinal: boolean
}

export class LogTrimming {
  readonly #options: TrimmingOptions
  readonly #replica: Replica
  readonly #bytesMin: number
  readonly #applyAll: (out: Outbox) => void
  /**
   * A snapshot that is waiting to be saved. The part of the log that it covers must reach this replica's disk first,
   * and the other replicas may have committed that part before then.
   */
  #snapshot: Snapshot | undefined
  /** The number of bytes appended since the last snapshot. */
  #bytesSince: number
  #snapshotBytes: number
  /** The values as of the last check of whether the log has grown far larger than the state it describes. */
  #reviewed = { end: -1, atMs: -Infinity, stateBytes: 0 }
  /** Whether the log was far larger than the state when their sizes were last compared. */
  #isOversized = false
  /** The log end at the previous call of {@link trim}. */
  #endSeen = -1

  /**
   * @param applyAll  on the leader, appends an empty batch. Raft's own batches are never applied to the state, so a log
   *   that ends with them needs one more batch before a snapshot can cover all of it.
   */
  constructor (options: TrimmingOptions, applyAll: (out: Outbox) => void) {
    this.#options = options
    this.#replica = options.replica
    this.#applyAll = applyAll
    this.#bytesMin = options.snapshotBytesMin ?? trimmingLimits.snapshotBytesMin
    this.#bytesSince = options.replica.log.bytes
    this.#snapshotBytes = options.entries.restoredBytes
  }

  /** Whether {@link trim} has work to do even if nothing more is appended. */
  get hasWork (): boolean {
    if (this.#snapshot !== undefined) return true
    // Batches that Raft writes for itself are never applied to the state. If the log ends with one, a snapshot cannot
    // cover the whole log, so a follower has nothing to do until the next log entry arrives and restarts the trimming.
    const { log, role } = this.#replica
    const canEmpty = this.#options.entries.end === log.logEndOffset || role === 'leader'
    return this.#isOversized ? canEmpty : this.#needsReview
  }

  appended (bytes: number): void {
    this.#bytesSince += bytes
  }

  /** Called after the log was truncated or reset. Drops any unsaved snapshot, which may cover removed log entries. */
  truncated (): void {
    this.#snapshot = undefined
  }

  /**
   * Takes the next trimming step and writes the log's checkpoint. Call it once a second.
   * @returns whether another call is needed
   */
  trim (out: Outbox, now: number): boolean {
    const { log, highWatermark } = this.#replica
    const { logEndOffset: end } = log
    const isQuiet = end === this.#endSeen && end === log.durableEndOffset && end === highWatermark
    this.#endSeen = end
    // Forget the snapshot once it is saved, unless the whole log below it is still to be removed (`isFinal`). That
    // removal must wait for the log's background jobs, so give it up when the next snapshot is due.
    const isSaved = this.#snapshot !== undefined && this.#snapshot.offset <= log.snapshotOffset
    if (isSaved && (!this.#snapshot!.isFinal || this.#isDue)) this.#snapshot = undefined
    if (this.#snapshot === undefined && isQuiet) this.#maybeTakeFinal(out, now)
    if (this.#snapshot === undefined && this.#isDue) this.#take(false, out)
    const snapshot = this.#snapshot
    if (snapshot?.isFinal === true && snapshot.offset <= log.snapshotOffset) this.#removeBelow(snapshot, out)
    else log.checkpoint(out, snapshot !== undefined && snapshot.offset <= log.durableEndOffset ? snapshot : undefined)
    const start = Math.min(log.oldestSnapshotOffset - (this.#options.compaction?.overhead ?? 0), highWatermark)
    const moves = start > log.logStartOffset
    if (moves) log.deleteBefore(start as Offset, out)
    return this.#options.snapshotTurn?.endStep() === true || moves || this.hasWork
  }

  get #isDue (): boolean {
    const { log, highWatermark } = this.#replica
    const { compaction, entries: { appliedEnd } } = this.#options
    const hasGrown = compaction === undefined
      ? this.#bytesSince >= this.#intervalBytes(this.#snapshotBytes)
      : appliedEnd - log.snapshotOffset >= compaction.changesMax
    return hasGrown && appliedEnd > log.snapshotOffset && appliedEnd <= highWatermark
  }

  #intervalBytes (stateBytes: number): number {
    return Math.max(this.#bytesMin, 4 * stateBytes)
  }

  get #storedBytes (): number {
    return this.#replica.log.bytes + this.#snapshotBytes
  }

  get #isAllApplied (): boolean {
    return this.#options.entries.appliedEnd === this.#replica.log.logEndOffset
  }

  get #needsReview (): boolean {
    return this.#reviewed.end !== this.#replica.log.logEndOffset && this.#storedBytes > reviewShare * this.#bytesMin
  }

  #maybeTakeFinal (out: Outbox, now: number): void {
    const knownBytes = Math.max(this.#snapshotBytes, this.#reviewed.stateBytes)
    const isDue = this.#storedBytes > burstIntervals * this.#intervalBytes(knownBytes) ||
      now - this.#reviewed.atMs >= reviewEveryMs * Math.max(1, knownBytes / 2 ** 20)
    if (!this.#isOversized && this.#needsReview && isDue && this.#options.snapshotTurn?.take() !== false) {
      const stateBytes = this.#replica.snapshot().length
      this.#reviewed = { end: this.#replica.log.logEndOffset, atMs: now, stateBytes }
      this.#isOversized = this.#storedBytes > reviewFactor * stateBytes
    }
    if (!this.#isOversized) return
    if (this.#isAllApplied) this.#take(true, out)
    else this.#applyAll(out)
  }

  #take (isFinal: boolean, out: Outbox): void {
    if (this.#options.snapshotTurn?.take() === false) return
    const bytes = this.#replica.snapshot()
    const { log } = this.#replica
    this.#snapshot = { offset: this.#options.entries.appliedEnd, bytes, isFinal }
    this.#snapshotBytes = bytes.length
    this.#bytesSince = 0
    this.#isOversized = false
    // Start a new segment so the old one can be deleted, but not if it is small: snapshots can be very frequent.
    if (isFinal || log.segments.at(-1)!.size >= this.#bytesMin / 4) log.endSegment(out)
  }

  /**
   * Takes the next step of removing the whole log below a snapshot. The previous snapshot is the fallback if the new
   * one's file is damaged, but it is useless without that log. So a second copy of the new snapshot replaces it. The
   * copy needs its own file name, so it is saved under `offset - 1`; its content holds the real offset.
   */
  #removeBelow ({ offset, bytes }: Snapshot, out: Outbox): void {
    const { log } = this.#replica
    if (log.isWorking) return
    if (log.closedEnd < offset) log.endSegment(out)
    // Judge progress by the log start offset, because the first file may never go away. That happens if the log was
    // rejecting writes, and so could not start a new segment at the snapshot's offset.
    else if (log.logStartOffset < offset) log.deleteBefore(offset, out)
    else {
      log.checkpoint(out, { offset: offset - 1 as Offset, bytes })
      this.#snapshot = undefined
    }
  }
}
