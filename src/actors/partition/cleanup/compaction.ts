/**
 * Drives the compaction of a partition's log. The leader logs a command that says how far to compact, and every replica
 * rewrites its own segments once that command is committed. See docs/internals/storage.md.
 *
 * ```
 *  leader          dirty enough, or tombstones old enough -> compaction entry
 *  every replica   entry committed -> close the segment that holds cleanTo -> save a snapshot -> round -> ageing
 * ```
 * A replica obeys a committed command even if its own topic settings disagree, because those settings may be stale.
 * This class needs no timer, because {@link Maintenance} calls it regularly.
 */
import { type Dates, expiryMsOf } from '../../../base/timing/dates.ts'
import type { Offset } from '../../../base/ids.ts'
import type { Log, LogEvent } from '../../../storage/log/log.ts'
import type { RoundOutcome } from '../../../storage/log/compaction/round.ts'
import { compactionBatch } from '../../../protocol/record/control-record.ts'
import { isCleanUpTo } from '../../../replication/replica/compaction-generations.ts'
import type { Replica } from '../../../replication/replica/replica.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { CompactionBounds } from './compaction-bounds.ts'
import { type CompactionEntries, noEntry } from './compaction-entries.ts'
import type { PartitionConfig } from '../messages.ts'
import type { PartitionState } from '../partition-state.ts'

export interface CompactionMetrics {
  compacted(outcome: RoundOutcome): void
}

export interface CompactionOptions extends Dates {
  readonly replica: Replica
  readonly state: PartitionState
  readonly pending: { readonly floorBytes: number }
  readonly metrics: CompactionMetrics
  readonly limits: () => PartitionConfig
  /** Returns whether the topic's settings are known to be current, which they are not just after a start. */
  readonly hasCurrentSettings: () => boolean
}

export interface CompactionStatus {
  /** The fraction of the closed segments, by size, that this replica has not compacted yet. */
  readonly dirtyShare: number
  /** The number of tombstones in the compacted part of the log. */
  readonly tombstones: number
  /** Whether this leader must wait for a lagging replica before it removes tombstones or commit and abort records. */
  readonly awaitsMember: boolean
}

export class Compaction {
  /** Whether a move to another thread has abandoned a round, and none has ended since. */
  wasAbandoned = false
  readonly #options: CompactionOptions
  readonly #replica: Replica
  readonly #log: Log
  readonly #entries: CompactionEntries
  readonly #bounds: CompactionBounds
  /** Whether the last compaction pass ended early. If so, the next pass waits for the periodic retention check. */
  #hasFailed = false
  /** Whether the last retention check put off compacting, because a snapshot was about to be saved. */
  #hasDeferred = false

  constructor (options: CompactionOptions) {
    const { replica, state } = this.#options = options
    this.#replica = replica
    this.#log = replica.log
    this.#entries = state.compactions
    this.#bounds = new CompactionBounds(replica, state)
  }

  /** Whether compaction is enabled for the topic, or the log shows that it has been compacted before. */
  get isActive (): boolean {
    return this.#options.limits().compaction.isEnabled || this.#entries.last !== noEntry
  }

  /** The compaction statistics of this replica, or undefined if the topic is not compacted. */
  get status (): CompactionStatus | undefined {
    if (!this.#options.limits().compaction.isEnabled) return undefined
    const bounds = this.#bounds
    return {
      dirtyShare: bounds.dirtyShare(),
      tombstones: this.#log.compaction.cleaned.tombstones,
      awaitsMember: this.#replica.role === 'leader' && bounds.wantedPurgeTo() > bounds.nextPurgeTo()
    }
  }

  /**
   * Whether a snapshot must be saved before the next compaction. Compaction rewrites only segments that a snapshot
   * covers, and removes a transaction's commit or abort record only if both retained snapshots cover it.
   */
  get needsSnapshot (): boolean {
    const { committed } = this.#entries
    if (committed === noEntry) return false
    return this.#log.snapshotOffset < Math.max(committed.offset + 1, this.#roundEnd ?? 0)
  }

  /** Whether a compaction pass is about to start, so that {@link step} should be called again soon. */
  get isPreparing (): boolean {
    const { committed } = this.#entries
    if (committed === noEntry || this.#hasFailed || this.#log.compaction.isRunning) return false
    return this.needsSnapshot || !isCleanUpTo(this.#log, committed.cleanTo) || this.#hasWork
  }

  /** Whether compaction is running, or is waiting for a snapshot or for the leader's command to commit. */
  get isWorking (): boolean {
    return this.#log.compaction.isRunning || this.#entries.last !== this.#entries.committed || this.needsSnapshot
  }

  /** Whether a move must wait for the round. Abandoning every round would mean that the log is never compacted. */
  get mustStay (): boolean {
    return this.wasAbandoned && this.#log.compaction.isRunning
  }

  /**
   * Starts the compaction work that need not wait for the periodic retention check. Each pass rereads the whole
   * compacted part of the log, so a pass starts only if it can cover the whole range that the leader ordered. The
   * leader orders the next compaction only after it has finished the last one in its own log.
   */
  step (out: Outbox, now: number): void {
    if (!this.isActive) return
    const { cleanTo } = this.#entries.committed
    if (this.#log.closedEnd < cleanTo) this.#closeSegment(out)
    else if (!this.#hasFailed && !this.needsSnapshot && this.#bounds.limit() >= this.#roundEnd!) this.#startRound(out)
    if (isCleanUpTo(this.#log, cleanTo)) this.#writeEntry(out, now)
  }

  /**
   * Starts all possible compaction work, at the periodic retention check. Unlike {@link step}, it also retries a failed
   * pass, and starts a pass even if only a part of the range that the leader ordered can be compacted yet.
   */
  check (out: Outbox, now: number): void {
    if (!this.isActive) return
    this.#hasFailed = false
    this.#age(out, now)
    if (this.#log.closedEnd < this.#entries.committed.cleanTo) this.#closeSegment(out)
    // If a snapshot is needed first, postpone compaction, but only until the next check. Each new compaction command in
    // the log needs a newer snapshot, so waiting longer could postpone compaction forever.
    this.#hasDeferred = this.needsSnapshot && !this.#hasDeferred
    if (!this.#hasDeferred) this.#startRound(out)
    // Followers also load the segments' timestamps, which they need to report how much of the log awaits compaction.
    if (this.#log.compaction.loadTimes(out)) this.#writeEntry(out, now)
  }

  handle (event: LogEvent, out: Outbox, now: number): void {
    const { compaction } = this.#log
    switch (event) {
      case 'swapped': {
        const { base, end, hasAborted } = compaction.swapped!
        if (!hasAborted) this.#options.state.transactions?.unfiled(base, end)
        break
      }
      case 'round-ended': {
        const outcome = compaction.outcome!
        this.#options.metrics.compacted(outcome)
        this.#hasFailed = outcome.state !== 'done'
        this.wasAbandoned = false
        if (outcome.state === 'done' && outcome.isPartial) this.#startRound(out)
        break
      }
      case 'times-loaded':
        this.step(out, now)
    }
  }

  /** The offset to compact up to, rounded up to a segment boundary. Undefined if it lies in the active segment. */
  get #roundEnd (): number | undefined {
    const { cleanTo } = this.#entries.committed
    return this.#log.segments.find(({ base }) => base >= cleanTo)?.base
  }

  get #hasWork (): boolean {
    return this.#log.compaction.hasWork(this.#range)
  }

  get #range (): { readonly cleanTo: Offset, readonly limit: number, readonly purgeBelow: number } {
    const cleanTo = this.#entries.committed.cleanTo as Offset
    return { cleanTo, limit: this.#bounds.limit(), purgeBelow: this.#bounds.purgeBelow() }
  }

  /**
   * Closes the active segment, because only closed segments are compacted. The leader chooses how far to compact, but
   * each replica has its own segment boundaries, so the chosen offset may lie in a follower's active segment.
   */
  #closeSegment (out: Outbox): void {
    const isEnded = this.#roundEnd !== undefined && this.#log.segments.at(-1)!.size > 0
    if (!isEnded) this.#log.endSegment(out)
  }

  #startRound (out: Outbox): void {
    if (this.#entries.committed === noEntry || !this.#hasWork) return
    const { state: { producers, transactions }, pending, limits } = this.#options
    this.#log.compaction.start({
      ...this.#range,
      filed: transactions?.filedRanges ?? [],
      producers: producers.keptOffsets(transactions?.settledEnd ?? 0),
      expires: limits().compaction.deletes,
      freeBytesMin: pending.floorBytes
    }, out)
  }

  #age (out: Outbox, now: number): void {
    const { hasCurrentSettings, wallMs, limits } = this.#options
    if (!hasCurrentSettings()) return
    const { deleteRetentionMs } = limits().compaction
    const ageing = this.#bounds.aged(wallMs(now), deleteRetentionMs, expiryMsOf(this.#options, now, deleteRetentionMs))
    if (ageing !== undefined) this.#log.compaction.save(ageing, out)
  }

  #writeEntry (out: Outbox, now: number): void {
    const { hasCurrentSettings, wallMs, limits } = this.#options
    const { last, committed } = this.#entries
    const config = limits().compaction
    if (!config.isEnabled || !hasCurrentSettings() || !this.#replica.canAppend || last !== committed) return
    if (!this.#log.compaction.loadTimes(out)) return
    if (this.#options.isDateEstimated?.() === true) this.#log.dateSegments(wallMs(now))
    const cleanTo = this.#bounds.nextCleanTo(config, wallMs(now), expiryMsOf(this.#options, now, config.lagMsMin))
    const entry = { cleanTo, purgeTo: this.#bounds.nextPurgeTo() }
    if (entry.cleanTo === last.cleanTo && entry.purgeTo === last.purgeTo) return
    this.#entries.add(this.#replica.append(compactionBatch(entry), out) - 1, entry)
    this.#log.syncAppended()
  }
}
