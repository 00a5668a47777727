/**
 * One partition of an internal topic whose leader coordinates something, as `__consumer_offsets`. Each replica keeps the table of what is
 * committed; the one that leads has a coordinator, which decides. It is placed, moved, elected and drained like any partition, and holds no
 * records that clients could read.
 *
 * ```
 *   requests ──▶ coordinator ── entries ──▶ StateMachineHost ──▶ log ──▶ table, on every replica
 * ```
 */
import { ErrorCode } from '../../base/domain/error-code.ts'
import type { LogConfig } from '../../log/log.ts'
import type { AnnouncementsOptions } from '../../replica/announcements.ts'
import type { LogEntries, StateMachine } from '../../replica/log-entries.ts'
import { type PlacedOwner, PlacedReplica } from '../../replica/placed-replica.ts'
import { StateMachineHost } from '../../replica/state-machine.ts'
import type { VoteRead, VoteSaved } from '../../replica/vote-messages.ts'
import {
  isReply,
  type Message,
  type Outbox,
  type Reply,
  type Request,
  type Undeliverable,
  undeliverable
} from '../../runtime/actor.ts'
import { expectsReply, type PartitionConfigured, type PartitionRequest, rejection } from '../partition/messages.ts'

/** Decides while its replica leads. A new one is made for each time: nothing that an earlier one took for true gets into it. */
export interface Coordinating {
  /** Its replica leads, and the table is up to date. Called once, before all others. */
  led(out: Outbox, now: number): void
  /** It coordinates no more; who waited for a decision has been told. Called last. */
  deposed(out: Outbox): void
  receive(message: Message, out: Outbox, now: number): void
  /** @returns whether it was the answer to one of its own questions */
  onReply?(reply: Reply, out: Outbox, now: number): boolean
  /** It has asked for the end of this turn, see {@link Outbox.turnEnd}. It may also come unasked. */
  turnEnd?(out: Outbox): void
  /** Something may have been committed. */
  settle(out: Outbox, now: number): void
  /** See {@link Actor.followDate}. */
  followDate?(out: Outbox, now: number): boolean
}

/** What the replica itself may be answered. */
const replicaReplies: ReadonlySet<string> = new Set<(VoteRead | VoteSaved | Undeliverable)['kind']>([
  'vote-read',
  'vote-saved',
  'undeliverable'
])

/** Counted by whoever runs it. */
export interface CoordinatorShardMetrics {
  /** This replica began to lead, or ended. */
  leading(leads: boolean): void
  /** The log takes nothing until {@link accepting}. */
  rejecting(reason: string, error: unknown): void
  accepting(): void
}

export interface CoordinatorShardOptions<Entry, Machine extends StateMachine<Entry>, Coordinator extends Coordinating>
  extends AnnouncementsOptions
{
  /** As the log has it: what the replica's state was made with. */
  readonly entries: LogEntries<Entry, Machine>
  /**
   * @param inheritedAtMs  when the last entry of an earlier coordinator arrived here, by the monotonic clock. That
   *                       coordinator may have served the retry of a request that is delayed on an older connection.
   */
  readonly coordinate: (host: StateMachineHost<Entry, Machine>, inheritedAtMs: number) => Coordinator
  /** When this actor was restarted, by the monotonic clock. Left out: its log is older than every connection. */
  readonly restartedAtMs?: number
  /** Whether the coordinator takes a message. Its requests are refused where nobody coordinates. */
  readonly takes: (message: Message) => boolean
  /** Whether it takes a request also while the log takes no entries. */
  readonly needsNoLog: (request: Message) => boolean
  /** What a topic's settings come to, with the broker's for the rest. */
  readonly configOf: (settings: Readonly<Record<string, string>>) => LogConfig
  readonly metrics: CoordinatorShardMetrics
}

export class CoordinatorShard<Entry, Machine extends StateMachine<Entry>, Coordinator extends Coordinating>
  implements PlacedOwner
{
  readonly #options: CoordinatorShardOptions<Entry, Machine, Coordinator>
  readonly #host: StateMachineHost<Entry, Machine>
  readonly #placed: PlacedReplica
  #coordinator: Coordinator | undefined
  #isRejecting = false
  /** Where the log's entries end, and since when by the monotonic clock. */
  #entriesEnd: number
  #entriesEndSinceMs: number

  constructor (options: CoordinatorShardOptions<Entry, Machine, Coordinator>) {
    this.#options = options
    this.#entriesEnd = options.entries.end
    this.#entriesEndSinceMs = options.restartedAtMs ?? 0
    this.#host = new StateMachineHost({
      replica: options.replica,
      entries: options.entries,
      led: (out, now) => this.#coordinate(out, now),
      deposed: out => {
        this.#coordinator?.deposed(out)
        this.#coordinator = undefined
      }
    })
    this.#placed = new PlacedReplica({ ...options, owner: this, onLeading: leads => options.metrics.leading(leads) })
  }

  /** While it may decide. */
  get coordinator (): Coordinator | undefined {
    return this.#coordinator
  }

  started (out: Outbox): void {
    this.#host.started(out)
    this.#placed.started(out)
  }

  receive (message: Message, out: Outbox, now: number): void {
    if (this.#placed.receive(message, out, now)) return
    if (this.#options.takes(message)) {
      this.#handle(message, out, now)
      // Whoever has nobody to ask whether it still leads may answer a read at once.
      this.advanced(out, now)
    } else if (
      isReply(message) &&
      (this.#coordinator?.onReply?.(message, out, now) === true || !replicaReplies.has(message.kind))
    ) {
      // Or it was for an earlier coordinator, and says nothing any more.
      this.advanced(out, now)
    } else if ('replyTo' in message) this.#respondAsPartition(message as PartitionRequest, out)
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

  async close (): Promise<void> {
    if (this.#isRejecting) this.#options.metrics.accepting()
    this.#placed.close()
    await this.#host.close()
  }

  /** The host tells those who wait, before it lets anything else be committed. */
  deposed (): void {}

  advanced (out: Outbox, now: number): void {
    this.#noteEntries(now)
    this.#host.follow(out, now)
    this.#coordinator?.settle(out, now)
    this.#watchLog()
  }

  /** A follower that gives up what its new leader does not have refuses nothing that it would take otherwise. */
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
    const mayAsk = this.#host.canDecide || !('replyTo' in message) || this.#options.needsNoLog(message)
    if (this.#coordinator !== undefined && mayAsk) this.#coordinator.receive(message, out, now)
    else if ('replyTo' in message) this.#sendOn(message as Request, out)
  }

  /** Another coordinator answers this, if the caller asks again. */
  #sendOn ({ replyTo, correlation }: Request, out: Outbox): void {
    out.tell(replyTo, undeliverable(correlation, 'restarting'))
  }

  /** There are no records that clients could read or write; how large it is may be asked of every partition. */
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
