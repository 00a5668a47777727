/**
 * What a partition does for its log besides requests: it saves what the log's batches come to, syncs, makes checkpoints, and removes what
 * is too old or too much.
 *
 * ```
 *  something was appended -> upkeep, each second until one round after the last append
 *  every 30 s             -> retention-check
 * ```
 * Files that were kept for pending messages go in the rounds of upkeep, so that they cannot pile up between two checks.
 */
import type { Message } from '../../base/effect.ts'
import type { Offset } from '../../base/domain/ids.ts'
import type { Log } from '../../log/log.ts'
import type { Replica } from '../../replica/replica.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { Pending } from '../pending/pending.ts'
import { fileAborted } from './aborted-filing.ts'
import type { BatchCheck } from './batch-check.ts'
import type { Deletions } from './deletions.ts'
import type { PartitionConfig } from './messages.ts'
import type { PartitionState } from './partition-state.ts'

/** While a partition is written to: checkpoints, and the syncs of `interval`. */
const maintenanceMs = 1000
export const retentionPace = { checkMs: 30_000 } // less in simulations, which last a minute
/** So much is appended between two snapshots of the producers: what a start after a crash reads again at most, and a little more. */
const snapshotBytes = 64 * 1024 * 1024
/** A producer that has not written for this long is forgotten: clients give up long before. */
const producerIdleMsMax = 24 * 3600 * 1000
/** A producer that writes old timestamps is kept for one or two such periods: longer than clients retry by default. */
const retryPeriodMs = 10 * 60_000

interface MaintenanceDue extends Message {
  readonly kind: 'maintenance'
}
interface RetentionCheck extends Message {
  readonly kind: 'retention-check'
}
export type MaintenanceMessage = MaintenanceDue | RetentionCheck
const maintenanceDue: MaintenanceDue = { kind: 'maintenance' }
const retentionCheck: RetentionCheck = { kind: 'retention-check' }

export interface MaintenanceOptions {
  readonly replica: Replica
  readonly state: PartitionState
  readonly deletions: Deletions
  readonly pending: Pending
  readonly check: BatchCheck
  readonly limits: () => PartitionConfig
  /** Wall clock in milliseconds at the monotonic moment `now`. */
  readonly wallMs: (now: number) => number
}

interface Snapshot {
  readonly offset: Offset
  readonly bytes: Uint8Array
}

export class Maintenance {
  readonly #options: MaintenanceOptions
  readonly #replica: Replica
  readonly #deletions: Deletions
  readonly #pending: Pending
  #isSet = false
  /** Something was appended since the last round. */
  #written = false
  #checkpointedAt = -Infinity
  #bytesSinceSnapshot: number
  /** Waits until what it stands for is durable and committed. */
  #snapshot: Snapshot | undefined
  #snapshotVersion: number
  /** Where the log ended when that was looked at last. */
  #endSeen: Offset
  /** Where the log ended when the previous and the present retry period began, and when the present one ends. */
  #recent: { readonly from: number, readonly nextFrom: number, readonly untilMs: number }

  constructor (options: MaintenanceOptions) {
    this.#options = options
    this.#replica = options.replica
    this.#deletions = options.deletions
    this.#pending = options.pending
    this.#snapshotVersion = options.replica.state.configurations.version
    this.#endSeen = options.replica.log.logEndOffset
    this.#recent = { from: this.#endSeen, nextFrom: this.#endSeen, untilMs: -Infinity }
    this.#bytesSinceSnapshot = bytesBehindSnapshot(options.replica.log)
    this.#noteSaved()
  }

  started (out: Outbox): void {
    out.timer(retentionPace.checkMs, retentionCheck)
  }

  receive (message: MaintenanceMessage, out: Outbox, now: number): void {
    if (message.kind === 'maintenance') this.#keepUp(out, now)
    else out.timer(this.#applyRetention(out, now) ? retentionPace.checkMs : 2 * maintenanceMs, retentionCheck)
  }

  /** A segment goes in several steps: it is closed, its producers are saved, and only then it is removed. @returns whether there is more to do */
  followDate (out: Outbox, now: number): boolean {
    const { log } = this.#replica
    if (log.isWorking) return true
    const isCovered = this.#applyRetention(out, now, Infinity)
    if (this.#canSaveSnapshot) log.checkpoint(out, this.#takeSavableSnapshot())
    return log.isWorking || !isCovered || this.#pending.isDelivering
  }

  /** So much more is in the log. */
  took (bytes: number): void {
    this.#bytesSinceSnapshot += bytes
    // Replacing one that waits for its commit could put off saving for as long as the load lasts.
    if (this.#bytesSinceSnapshot >= snapshotBytes && this.#snapshot === undefined) this.#takeSnapshot()
  }

  /** The log was cut: the snapshot that waits may have what is gone. */
  truncated (): void {
    this.#snapshot = undefined
  }

  /** Who is in the group must outlive the batch that says it: retention may take that. */
  noteGroup (): void {
    if (this.#replica.state.configurations.version !== this.#snapshotVersion) this.#takeSnapshot()
  }

  /** Whatever made the log longer, clients or Raft, is to be looked after; so is what waits for the disk to do better. */
  watchLog (out: Outbox): void {
    const { log } = this.#replica
    if (log.logEndOffset !== this.#endSeen) {
      this.#endSeen = log.logEndOffset
      this.#written = true
    }
    if (this.#isSet) return
    const isWaiting = log.needsMaintenance || this.#deletions.isWaiting || this.#canSaveSnapshot ||
      this.#isDeletedUnsaved
    if (this.#written || isWaiting || this.#pending.needsMaintenance) this.#set(out)
  }

  /** An idle partition has no timer for this: the first append after a pause sets it, and it ends one round after the last. */
  #set (out: Outbox): void {
    if (this.#isSet) return
    this.#isSet = true
    out.timer(Math.min(maintenanceMs, this.#options.limits().flushIntervalMs), maintenanceDue)
  }

  #keepUp (out: Outbox, now: number): void {
    const { log } = this.#replica
    this.#isSet = false
    this.#noteSaved()
    const due = now - this.#checkpointedAt >= maintenanceMs
    if (due && this.#pending.needsMaintenance) {
      if (this.#pending.needsPromptRetention) this.#removeFiles(this.#options.wallMs(now), out)
      else this.#pending.releaseFiles(out)
    }
    log.maintain(now, out, this.#pending.needsSync)
    if (due) {
      this.#checkpointedAt = now
      if (this.#isDeletedUnsaved && this.#snapshot === undefined) this.#takeSnapshot()
      log.checkpoint(out, this.#takeSavableSnapshot())
      this.#fileAborted(out)
      this.#pending.checkSpace(out, now)
    }
    const again = this.#written || !due
    this.#written = false
    this.#deletions.move(out)
    if (again) this.#set(out)
    else this.watchLog(out)
  }

  #fileAborted (out: Outbox): void {
    const { transactions } = this.#options.state
    if (transactions !== undefined) fileAborted(transactions, this.#replica.log, out)
  }

  /** Lets the log remove the files that a snapshot covers. A full disk cannot wait for one. */
  #noteSaved (): void {
    const { log } = this.#replica
    const { state } = this.#options
    const cannotWait = (log.rejection === 'full' || log.snapshotLacksSpace) && state.highestJob === 0
    state.savedEnd = cannotWait ? this.#replica.state.neededFrom(log.snapshotOffset) : log.snapshotOffset
  }

  /** Whole segments were deleted, and no snapshot has their producers, transactions and known messages yet. */
  get #isDeletedUnsaved (): boolean {
    const { savedEnd } = this.#options.state
    const { log } = this.#replica
    return log.logStartOffset > savedEnd && log.readableSegments[0]!.base > savedEnd
  }

  /** Notes the state as of the log's end; it is saved once all of that is committed. */
  #takeSnapshot (): void {
    this.#bytesSinceSnapshot = 0
    this.#snapshotVersion = this.#replica.state.configurations.version
    this.#snapshot = { offset: this.#replica.log.logEndOffset, bytes: this.#replica.state.snapshot() }
  }

  /** What the snapshot stands for is durable, and will not be cut. */
  get #canSaveSnapshot (): boolean {
    const { log, highWatermark } = this.#replica
    return this.#snapshot !== undefined && this.#snapshot.offset <= log.durableEndOffset &&
      this.#snapshot.offset <= highWatermark
  }

  /** The snapshot, once it can be saved; a restart reads only what was appended behind it. */
  #takeSavableSnapshot (): Snapshot | undefined {
    if (!this.#canSaveSnapshot) return undefined
    const snapshot = this.#snapshot
    this.#snapshot = undefined
    return snapshot
  }

  /** Returns an offset at or below all batches that arrived in the last retry period. */
  #recentFrom (now: number): number {
    const { nextFrom, untilMs } = this.#recent
    if (now >= untilMs) this.#recent = { from: nextFrom, nextFrom: this.#endSeen, untilMs: now + retryPeriodMs }
    return this.#recent.from
  }

  /** Forgets what is too old or too much. Returns false if some of it waits for a snapshot. */
  #applyRetention (out: Outbox, now: number, recentFrom = this.#recentFrom(now)): boolean {
    const { state, check } = this.#options
    const wallMs = this.#options.wallMs(now)
    check.readClock(now)
    state.producers.expire(wallMs - producerIdleMsMax, recentFrom)
    state.dedup?.expire(wallMs)
    const { log } = this.#replica
    state.transactions?.forgetBefore(log.logStartOffset)
    this.#fileAborted(out)
    this.#pending.checkSpace(out, now)
    this.#pending.shrink(out)
    const isCovered = this.#removeFiles(wallMs, out)
    this.watchLog(out)
    return isCovered
  }

  /** @returns false if a file waits for a snapshot */
  #removeFiles (wallMs: number, out: Outbox): boolean {
    const { log } = this.#replica
    this.#pending.releaseFiles(out)
    const neededFrom = this.#replica.state.neededFrom(log.snapshotOffset)
    this.#noteSaved()
    log.applyRetention(wallMs, out, this.#options.state.savedEnd, this.#pending.hiddenBytes)
    const [first, second = first] = log.readableSegments
    const isCovered = neededFrom === Infinity && second!.base <= log.snapshotOffset
    if (!isCovered && this.#snapshot === undefined) this.#takeSnapshot()
    return isCovered
  }
}

/** At least what the start has replayed. It counts towards the next snapshot, or each crash would make starts longer. */
function bytesBehindSnapshot ({ segments, snapshotOffset, logEndOffset }: Log): number {
  return segments
    .filter((_, index) => (segments[index + 1]?.base ?? logEndOffset) > snapshotOffset)
    .reduce((bytes, { size }) => bytes + size, 0)
}
