/**
 * Keeps the log of a state machine within a small multiple of its state. Files are removed by whole segments, so a
 * snapshot also ends the segment.
 *
 * ```
 *  while it is written   [ older snapshot … ][ newer snapshot … ][ … ]   what lies below the older one is removed
 *  quiet and oversized                          one snapshot, twice [ ]  everything is removed
 * ```
 * The second case follows a burst, weeks of light use, a state that has shrunk, or an earlier version's large segment.
 */
import type { Offset } from '../base/domain/ids.ts'
import type { Outbox } from '../runtime/actor.ts'
import type { Replica } from './replica.ts'

/** For a log that is kept short by the number of its entries. */
export interface CompactionLimits {
  /** Entries from one snapshot to the next. */
  readonly changesMax: number
  /** Entries that stay in the log below the older snapshot: they spare those who lag a little the whole of it. */
  readonly overhead: number
}

export interface TrimmingOptions {
  readonly replica: Replica
  readonly entries: { readonly appliedEnd: Offset, readonly end: Offset, readonly restoredBytes: number }
  /** The log grows by so much, and by four times the last snapshot, from one to the next. */
  readonly snapshotBytesMin?: number
  /** In place of that. */
  readonly compaction?: CompactionLimits
}

/** Simulations, whose logs are short, make it less. */
export const trimmingLimits = { snapshotBytesMin: 256 << 10 }
/** After a burst, a quiet log is emptied at once. One that is written steadily holds up to three intervals. */
const burstIntervals = 4
/** Smaller logs are reviewed at most this often for each MiB of state, because measuring it means encoding it. */
const reviewEveryMs = 5 * 60_000
/** A review empties files that take more than this many times the state, and more than this share of an interval. */
const reviewFactor = 8
const reviewShare = 1 / 32

interface Snapshot {
  readonly offset: Offset
  readonly bytes: Uint8Array
  /** It replaces the whole log below it. */
  readonly isFinal: boolean
}

export class LogTrimming {
  readonly #options: TrimmingOptions
  readonly #replica: Replica
  readonly #bytesMin: number
  readonly #applyAll: (out: Outbox) => void
  /** Taken and not yet saved. A majority can commit entries before this disk has them, so it may have to wait. */
  #snapshot: Snapshot | undefined
  /** Appended since the last snapshot. */
  #bytesSince: number
  #snapshotBytes: number
  /** Where the log ended at the last review, when that was, and the size of the state then. */
  #reviewed = { end: -1, atMs: -Infinity, stateBytes: 0 }
  /** The last review found the log far larger than the state. */
  #isOversized = false
  /** Where the log ended in the previous round. */
  #endSeen = -1

  /** @param applyAll  on the leader, makes the applied entries reach the log's end, where Raft's own batches stand */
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
    // A follower whose log ends with Raft's own batches waits for the next entry, which starts the rounds again.
    const { log, role } = this.#replica
    const canEmpty = this.#options.entries.end === log.logEndOffset || role === 'leader'
    return this.#isOversized ? canEmpty : this.#needsReview
  }

  appended (bytes: number): void {
    this.#bytesSince += bytes
  }

  /** The log was cut or replaced, so a snapshot that waits may describe what the log no longer holds. */
  truncated (): void {
    this.#snapshot = undefined
  }

  /** Does the next step, and writes the log's checkpoint. Call it once a second. @returns whether to call it again */
  trim (out: Outbox, now: number): boolean {
    const { log, highWatermark } = this.#replica
    const { logEndOffset: end } = log
    const isQuiet = end === this.#endSeen && end === log.durableEndOffset && end === highWatermark
    this.#endSeen = end
    // The steps after a final snapshot wait for an idle disk, so they must not hold up the next snapshot.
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
    return moves || this.hasWork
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
    if (!this.#isOversized && this.#needsReview && isDue) {
      const stateBytes = this.#replica.snapshot().length
      this.#reviewed = { end: this.#replica.log.logEndOffset, atMs: now, stateBytes }
      this.#isOversized = this.#storedBytes > reviewFactor * stateBytes
    }
    if (!this.#isOversized) return
    if (this.#isAllApplied) this.#take(true, out)
    else this.#applyAll(out)
  }

  #take (isFinal: boolean, out: Outbox): void {
    const bytes = this.#replica.snapshot()
    const { log } = this.#replica
    this.#snapshot = { offset: this.#options.entries.appliedEnd, bytes, isFinal }
    this.#snapshotBytes = bytes.length
    this.#bytesSince = 0
    this.#isOversized = false
    // Snapshots by the number of entries can be very frequent, and must not make a file each.
    if (isFinal || log.segments.at(-1)!.size >= this.#bytesMin / 4) log.endSegment(out)
  }

  /**
   * The older snapshot is useless without the log behind it. A copy of the final one takes its place, so that one
   * damaged file does not lose the state. The copy is named by the offset before; its content says where it ends.
   */
  #removeBelow ({ offset, bytes }: Snapshot, out: Outbox): void {
    const { log } = this.#replica
    if (log.isWorking) return
    if (log.closedEnd < offset) log.endSegment(out)
    // The first file may stay: a log that refused writes could not end its segment at the snapshot.
    else if (log.logStartOffset < offset) log.deleteBefore(offset, out)
    else {
      log.checkpoint(out, { offset: offset - 1 as Offset, bytes })
      this.#snapshot = undefined
    }
  }
}
