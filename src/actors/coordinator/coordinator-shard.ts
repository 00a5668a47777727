/**
 * One partition of an internal topic whose leader runs a coordinator, such as `__consumer_offsets`. Every replica keeps
 * a table of the committed state, and the leader also runs the coordinator, which makes the decisions. The partition is
 * placed, moved, elected and drained like any other, but holds no records that clients could read.
 *
 * ```
 *   requests ──▶ coordinator ── entries ──▶ StateMachineHost ──▶ log ──▶ table, on every replica
 * ```
 */
import { assert } from '../../base/assert.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { LogConfig } from '../../storage/log/log.ts'
import type { AnnouncementsOptions } from '../../replication/replica/announcements.ts'
import type { LogEntries, StateMachine } from '../../replication/replica/log-entries.ts'
import { type PlacedOwner, PlacedReplica } from '../../replication/replica/placed-replica.ts'
import { StateMachineHost } from '../../replication/replica/state-machine.ts'
import type { SnapshotTurn } from '../../replication/replica/pacing/snapshot-turn.ts'
import type { VoteRead, VoteSaved } from '../../replication/replica/vote-messages.ts'
import {
  type Actor,
  isReply,
  type Message,
  type Outbox,
  type Reply,
  type Request,
  type Undeliverable,
  undeliverable
} from '../../runtime/actor.ts'
import { CoordinatorCuts, TransactionCuts } from '../common/backup/coordinator-cuts.ts'
import type { ReplicaLifecycle } from '../common/replica-lifecycle.ts'
import { isBackupMessage } from '../common/backup/messages.ts'
import { expectsReply, type PartitionConfigured, type PartitionRequest, rejection } from '../partition/messages.ts'

/**
 * A coordinator, which makes decisions while its replica leads. A new one is created each time the replica becomes
 * leader, so no state of an earlier coordinator carries over.
 */
export interface Coordinating {
  /** Called once, before any other method, when the replica has become leader and its state is up to date. */
  led(out: Outbox, now: number): void
  /** Called last, when the replica has lost leadership. Requests that awaited a commit have already been notified. */
  deposed(out: Outbox): void
  receive(message: Message, out: Outbox, now: number): void
  /** @returns whether the reply was to one of this coordinator's own requests */
  onReply?(reply: Reply, out: Outbox, now: number): boolean
  /**
   * Called at the end of an event loop turn if the coordinator has requested it, and possibly at the end of other
   * turns. See {@link Outbox.turnEnd}.
   */
  turnEnd?(out: Outbox): void
  /** Called after anything that may have committed entries. */
  settle(out: Outbox, now: number): void
  /** Does the work that is due after a manual clock was advanced. See {@link Actor.followDate}. */
  followDate?(out: Outbox, now: number): boolean
  /** See {@link Actor.checkInvariants}. `isSettled` tells whether all proposed entries are committed. */
  checkInvariants(isSettled: boolean): void
}

/** The committed state, which every replica keeps. */
type Table<Entry> = StateMachine<Entry> & Required<Pick<Actor, 'checkInvariants'>>

/** The kinds of replies that may be meant for the Raft replica rather than for the coordinator. */
const replicaReplies: ReadonlySet<string> = new Set<(VoteRead | VoteSaved | Undeliverable)['kind']>([
  'vote-read',
  'vote-saved',
  'undeliverable'
])

/** The events that a shard reports to the broker's metrics. */
export interface CoordinatorShardMetrics {
  /** This replica has gained or lost leadership. */
  leading(leads: boolean): void
  /** The log rejects writes until {@link accepting} is called. */
  rejecting(reason: string, error: unknown): void
  accepting(): void
}

export interface CoordinatorShardOptions<Entry, Machine extends Table<Entry>, Coordinator extends Coordinating>
  extends AnnouncementsOptions
{
  /** Applies committed log entries to the state machine. It must be the object that the replica was created with. */
  readonly entries: LogEntries<Entry, Machine>
  /**
   * @param inheritedAtMs when this replica last received a log entry from an earlier coordinator, in monotonic time.
   *   Requests on connections opened before then may be stale, because that coordinator may have served a retry.
   */
  readonly coordinate: (host: StateMachineHost<Entry, Machine>, inheritedAtMs: number) => Coordinator
  /**
   * When this actor was restarted, in monotonic time. Everything already in the log is assumed to have arrived then.
   * Omitted or 0 on the first start, because the log's contents are then older than every client connection.
   */
  readonly restartedAtMs?: number
  readonly snapshotTurn?: SnapshotTurn
  readonly lifecycle?: ReplicaLifecycle
  /** Whether a message is for the coordinator. Such requests are rejected on a replica that has no coordinator. */
  readonly takes: (message: Message) => boolean
  /** Whether the coordinator can serve a request even while the log rejects writes. */
  readonly needsNoLog: (request: Message) => boolean
  /** Returns the log configuration for a topic's settings, with the broker's defaults for the rest. */
  readonly configOf: (settings: Readonly<Record<string, string>>) => LogConfig
  readonly metrics: CoordinatorShardMetrics
  /** Whether the coordinator's writes must pause while a backup takes its cut. */
  readonly pausesForCuts?: boolean
}

export class CoordinatorShard<Entry, Machine extends Table<Entry>, Coordinator extends Coordinating>
  implements Actor, PlacedOwner
{
  readonly #options: CoordinatorShardOptions<Entry, Machine, Coordinator>
  readonly #host: StateMachineHost<Entry, Machine>
  readonly #placed: PlacedReplica
  readonly #cuts: CoordinatorCuts
  #coordinator: Coordinator | undefined
  #isRejecting = false
  /** The end of the log's entries, and the monotonic time when it last changed. */
  #entriesEnd: number
  #entriesEndSinceMs: number

  constructor (options: CoordinatorShardOptions<Entry, Machine, Coordinator>) {
    this.#options = options
    this.#entriesEnd = options.entries.end
    this.#entriesEndSinceMs = options.restartedAtMs ?? 0
    this.#host = new StateMachineHost({
      replica: options.replica,
      entries: options.entries,
      snapshotTurn: options.snapshotTurn,
      led: (out, now) => this.#coordinate(out, now),
      deposed: out => {
        this.#coordinator?.deposed(out)
        this.#coordinator = undefined
      }
    })
    this.#cuts = options.pausesForCuts === true
      ? new TransactionCuts(options.replica, { host: this.#host, entries: options.entries })
      : new CoordinatorCuts(options.replica, options.entries)
    this.#placed = new PlacedReplica({ ...options, owner: this, onLeading: leads => options.metrics.leading(leads) })
  }

  /** The coordinator, or undefined unless this replica leads. */
  get coordinator (): Coordinator | undefined {
    return this.#coordinator
  }

  get table (): Machine {
    return this.#options.entries.machine
  }

  started (out: Outbox, now: number): void {
    this.#host.started(out)
    this.#placed.started(out, now)
  }

  receive (message: Message, out: Outbox, now: number): void {
    if (this.#placed.receive(message, out, now)) return
    if (this.#options.takes(message)) {
      this.#handle(message, out, now)
      // A sole voter needs no quorum to confirm its leadership, so a read may complete at once.
      this.advanced(out, now)
    } else if (
      isReply(message) &&
      (this.#coordinator?.onReply?.(message, out, now) === true || !replicaReplies.has(message.kind))
    ) {
      // The coordinator has handled the reply, or it was meant for an earlier coordinator and is dropped.
      this.advanced(out, now)
    } else if (isBackupMessage(message)) this.#cuts.receive(message, out, now)
    else if ('replyTo' in message) this.#respondAsPartition(message as PartitionRequest, out)
    else if (message.kind === 'partition-configured') {
      this.#options.replica.log.configure(this.#options.configOf((message as PartitionConfigured).config))
    } else {
      this.#host.receive(message, out, now)
      this.#placed.handled(message, out, now)
      if (message.kind === 'turn-end') this.#coordinator?.turnEnd?.(out)
    }
  }

  followDate (out: Outbox, now: number): boolean {
    const isBusy = this.#host.canDecide && this.#coordinator?.followDate?.(out, now) === true
    this.advanced(out, now)
    return isBusy
  }

  idle (): boolean {
    return this.#placed.heldCount === 0 && this.#options.replica.log.unflushedBytes === 0
  }

  checkInvariants (): void {
    const { entries, replica } = this.#options
    this.#host.checkInvariants()
    this.#placed.checkInvariants()
    entries.machine.checkInvariants()
    assert(this.#coordinator === undefined || replica.role === 'leader', 'only the leader has a coordinator')
    this.#coordinator?.checkInvariants(this.#host.isSettled)
  }

  crashed (out: Outbox): void {
    this.#placed.crashed(out)
  }

  async close (): Promise<void> {
    this.#options.lifecycle?.closing()
    if (this.#isRejecting) this.#options.metrics.accepting()
    this.#placed.close()
    await this.#host.close()
    await this.#options.lifecycle?.closed()
  }

  /**
   * Nothing to do: the state machine host notifies the requests that await a commit, before it applies anything more.
   */
  deposed (): void {}

  advanced (out: Outbox, now: number): void {
    this.#noteEntries(now)
    this.#host.follow(out, now)
    this.#coordinator?.settle(out, now)
    this.#cuts.advanced(out)
    this.#watchLog()
  }

  /**
   * Reports to the metrics when the log starts or stops rejecting writes. The short pause while a follower truncates
   * its log is not reported, because the follower would accept no writes then anyway.
   */
  #watchLog (): void {
    const { metrics, replica: { log } } = this.#options
    const isRejecting = log.rejection !== undefined && (this.#isRejecting || log.rejection !== 'truncating')
    if (isRejecting === this.#isRejecting) return
    this.#isRejecting = isRejecting
    if (isRejecting) metrics.rejecting(String(log.rejection), log.failure)
    else metrics.accepting()
  }

  #noteEntries (now: number): void {
    const { end } = this.#options.entries
    if (end === this.#entriesEnd) return
    this.#entriesEnd = end
    this.#entriesEndSinceMs = now
  }

  #coordinate (out: Outbox, now: number): void {
    this.#noteEntries(now)
    this.#coordinator = this.#options.coordinate(this.#host, this.#entriesEndSinceMs)
    this.#coordinator.led(out, now)
  }

  #handle (message: Message, out: Outbox, now: number): void {
    const canServe = this.#host.canDecide || !('replyTo' in message) || this.#options.needsNoLog(message)
    if (this.#coordinator !== undefined && canServe) this.#coordinator.receive(message, out, now)
    else if ('replyTo' in message) this.#reject(message as Request, out)
  }

  /** Rejects a request, so that the caller retries at the current coordinator. */
  #reject ({ replyTo, correlation }: Request, out: Outbox): void {
    out.tell(replyTo, undeliverable(correlation, 'restarting'))
  }

  /** Answers `describe-log` normally, and rejects the rest, because clients cannot read or write this partition. */
  #respondAsPartition (request: PartitionRequest, out: Outbox): void {
    if (!expectsReply(request)) return
    const { log, highWatermark } = this.#options.replica
    const size = { errorCode: ErrorCode.NONE, bytes: log.bytes, lag: Math.max(0, highWatermark - log.logEndOffset) }
    out.tell(request.replyTo, {
      ...rejection(request, ErrorCode.TOPIC_AUTHORIZATION_FAILED),
      ...request.kind === 'describe-log' ? size : {}
    })
  }
}
