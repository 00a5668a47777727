/**
 * Coordinates the transactions of one {@link TransactionTable} while its replica leads.
 *
 * ```
 *   request ──▶ checked against committed state ──▶ entry ── committed ──▶ reply
 *      │                                                          └──▶ Endings: markers to all participants
 *      └── waits while another step of its id is in flight, or while the last transaction still lacks markers
 * ```
 * A producer treats a rejection as fatal, so it must never get one from a coordinator that has been replaced. A reply
 * that writes no log entry therefore waits until a majority has confirmed the leader. Only a positive reply to a
 * partition is sent at once, because the partition can tell from the transaction's number whether it is stale.
 *
 * Each term of leadership gets a new coordinator, so that no in-memory state carries over from an earlier term.
 */
import { type Dates, dueMsOf } from '../../../base/timing/dates.ts'
import { assert, unreachable } from '../../../base/assert.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { ActorId } from '../../../base/ids.ts'
import { BusyKeys } from '../../../replication/replica/busy-keys.ts'
import type { Decisions } from '../../../replication/replica/state-machine.ts'
import type { Outbox, Reply } from '../../../runtime/actor.ts'
import { Deadlines } from '../../../runtime/deadlines.ts'
import { ConnectionFence, type ProducerRequest } from './connection-fence.ts'
import { describe, list, outcomeOf } from './descriptions.ts'
import { type EndingLimits, endingLimits, Endings } from './endings.ts'
import { type Requester, end, initialize, isSame, type Owners, ownershipOf, type Succession } from './identities.ts'
import { Maintenance } from './maintenance.ts'
import type {
  EndTransaction,
  JoinTransaction,
  TransactionMessage,
  TransactionReply,
  TransactionRequest,
  TransactionTimer
} from './messages.ts'
import { NewProducerIds } from './new-producer-ids.ts'
import { ParticipantSet } from './participants.ts'
import { identified, joined, reject, rejection, tellDecided } from './replies.ts'
import { Timeouts } from './timeouts.ts'
import { type TransactionConfig, transactionConfigDefaults } from './transaction-config.ts'
import type { EndCause, Identity, TransactionEntry } from './transaction-entry.ts'
import {
  participantBytes,
  metadataBytes,
  type TransactionMetadata,
  type TransactionTable
} from './transaction-table.ts'
import { type HeldRequest, WaitingRequests } from './waiting-requests.ts'
import { tellQuotaUses } from '../../common/quota-messages.ts'
import type { Admission } from '../../common/state-memory.ts'
import { MemoryGate, routineBytes } from '../memory-gate.ts'
import type { ReportLimit } from '../../../runtime/metrics/shared-limits.ts'

/**
 * How long a request may wait for earlier requests of the same transactional id. Waiting is better than a retriable
 * error, on which many clients abandon the transaction.
 */
const waitMs = 2000
/**
 * Caps the `waitMs` of a request that adds partitions to a transaction. A partition may send such a request itself, and
 * its producer's batch then has to wait for the reply.
 */
const joinWaitMsMax = 4000
const timer: TransactionTimer = { kind: 'transaction-timer' }

export interface TransactionCoordinatorOptions extends Dates {
  readonly table: TransactionTable
  readonly decisions: Decisions<TransactionEntry>
  /** The term in which the coordinator's replica leads. */
  readonly term: number
  readonly controller: ActorId
  /** The network actor of this thread. */
  readonly network: ActorId
  /**
   * When this replica last received a log entry from an earlier coordinator, in monotonic time. Requests on connections
   * opened before then may be stale, because that coordinator may have served the client's retry.
   */
  readonly inheritedAtMs?: number
  readonly config?: Partial<TransactionConfig>
  readonly limits?: Partial<EndingLimits>
  readonly stateMemory?: Admission
}

export interface TransactionCounts {
  readonly open: number
  /** The start time of the oldest open transaction, or Infinity if none is open. */
  readonly oldestAt: number
  readonly committed: number
  readonly aborted: number
}

/** Tracks the uncommitted log entries that add partitions to one transaction. `steps` is how many there are. */
interface Joining {
  readonly number: number
  steps: number
  partitions: number
}

const noOwners: Owners = { identity: null, previous: null }
const noParticipants = new ParticipantSet()

export class TransactionCoordinator {
  readonly #options: TransactionCoordinatorOptions
  readonly #table: TransactionTable
  readonly #config: TransactionConfig
  readonly #deadlines = new Deadlines<Outbox>(timer)
  readonly #busy: BusyKeys<TransactionEntry, HeldRequest>
  readonly #endings: Endings
  readonly #producerIds: NewProducerIds
  readonly #maintenance: Maintenance
  readonly #waiting: WaitingRequests
  readonly #timeouts: Timeouts
  /** The partitions that are being added to transactions, by transactional id. */
  readonly #joining = new Map<string, Joining>()
  readonly #fence: ConnectionFence
  readonly #gate: MemoryGate
  #endedCounts = { committed: 0, aborted: 0 }
  /** How many partitions are being added to transactions, but do not show in the table yet. */
  #joiningCount = 0
  /** The wall-clock time that `followDate` has already handled, so that it does not scan for expired ids again. */
  #followedMs = -1

  constructor (options: TransactionCoordinatorOptions) {
    const { controller, decisions, limits, network, table, term } = options
    this.#options = options
    this.#table = table
    this.#config = { ...transactionConfigDefaults, ...options.config }
    this.#busy = new BusyKeys(decisions, this.#config.waitingMax)
    this.#waiting = new WaitingRequests(this.#busy, this.#deadlines)
    this.#timeouts = new Timeouts({
      table,
      deadlines: this.#deadlines,
      isBusy: id => this.#busy.isBusy(id),
      timedOut: (metadata, out, now) => this.#abort(metadata, 'raised', 'timeout', out, now)
    })
    this.#fence = new ConnectionFence(options.inheritedAtMs ?? 0)
    this.#gate = new MemoryGate('transactions', options.stateMemory)
    this.#producerIds = new NewProducerIds(controller)
    this.#endings = new Endings({
      network,
      term,
      deadlines: this.#deadlines,
      limits: { ...endingLimits, ...limits },
      ended: (id, now) => this.#ended(id, now)
    })
    this.#maintenance = new Maintenance({
      ...options,
      busy: this.#busy,
      deadlines: this.#deadlines,
      config: this.#config
    })
  }

  /** Starts coordinating. Call it once, when the replica leads and the table is up to date. */
  led (out: Outbox, now: number): void {
    for (const metadata of this.#table.byId.values()) {
      if (metadata.phase === 'ending') this.#endings.begin(metadata, out)
      this.#timeouts.follow(metadata.id, now, Math.max(0, dueMsOf(this.#options, now) - metadata.startedAt))
    }
    this.#producerIds.fill(out)
    this.settle(out, now)
  }

  /**
   * Stops coordinating, and tells the senders of queued requests to retry at the new coordinator. Requests that awaited
   * the commit of a log entry have been answered already. This object must not be used afterwards.
   */
  deposed (out: Outbox): void {
    this.#waiting.deposed(out)
    this.#deadlines.disarm(out)
  }

  receive (message: TransactionMessage, out: Outbox, now: number): void {
    const { byId } = this.#table
    const lacksMarkers = (id: string): boolean => this.#endings.has(id)
    switch (message.kind) {
      case 'init-producer':
      case 'join-transaction':
      case 'end-transaction':
        this.#arrive(message, out, now)
        break
      case 'find-outcome':
        this.#tellConfirmed(message, {
          kind: 'outcome-known',
          correlation: message.correlation,
          errorCode: ErrorCode.NONE,
          ...outcomeOf(message, byId)
        }, out)
        break
      case 'describe-transactions':
        this.#tellConfirmed(message, {
          kind: 'transactions-described',
          correlation: message.correlation,
          transactions: message.transactionalIds.map(id => describe(id, byId, lacksMarkers))
        }, out)
        break
      case 'list-transactions':
        this.#tellConfirmed(message, {
          kind: 'transactions-listed',
          correlation: message.correlation,
          errorCode: ErrorCode.NONE,
          transactions: list(message, byId, lacksMarkers, this.#options.wallMs(now))
        }, out)
        break
      case 'measure-quotas':
        tellQuotaUses(message, this.#maintenance.measureQuotas(), out)
        break
      case 'transaction-timer':
        this.#passDeadlines(out, now)
        break
      default:
        unreachable(message)
    }
    this.settle(out, now)
  }

  /** @returns whether the reply belongs to one of the coordinator's own requests */
  onReply (reply: Reply, out: Outbox, now: number): boolean {
    const producerIds = this.#producerIds.onReply(reply, out)
    if (producerIds === undefined && !this.#endings.onReply(reply, out, now)) return false
    for (const id of producerIds?.waited ?? []) {
      if (producerIds!.isAllocated) this.#waiting.release(id)
      else this.#waiting.rejectHeld(id, ErrorCode.COORDINATOR_NOT_AVAILABLE, out)
    }
    this.settle(out, now)
    return true
  }

  /** Returns the number of open transactions, and of those that have ended since the last call. */
  takeCounts (): TransactionCounts {
    const counts = { open: this.#timeouts.openCount, oldestAt: this.#timeouts.oldestAt, ...this.#endedCounts }
    this.#endedCounts = { committed: 0, aborted: 0 }
    return counts
  }

  measureLimits (report: ReportLimit): void {
    this.#maintenance.measureLimits(report)
  }

  /** Sends the commit and abort markers that were queued during this event loop turn. */
  turnEnd (out: Outbox): void {
    this.#endings.send(out)
  }

  /** Removes expired transactional ids after a manual clock was advanced. See {@link Actor.followDate}. */
  followDate (out: Outbox, now: number): boolean {
    const wallMs = this.#options.wallMs(now)
    if (this.#maintenance.isRemoving || wallMs === this.#followedMs) return this.#maintenance.isRemoving
    if (this.#maintenance.expire(out, now)) this.#followedMs = wallMs
    this.settle(out, now)
    return true
  }

  /** Resumes the requests that were queued behind a write that is now committed. Call it after any possible commit. */
  settle (out: Outbox, now: number): void {
    for (let step = this.#busy.next(); step !== undefined; step = this.#busy.next()) this.#resume(step.key, out, now)
    this.#maintenance.settle(now)
    this.#deadlines.arm(out, now)
  }

  /** @param isSettled  whether all proposed entries are committed */
  checkInvariants (isSettled = false): void {
    const { byId } = this.#table
    this.#fence.checkInvariants(byId)
    this.#endings.checkInvariants(byId)
    this.#timeouts.checkInvariants()
    this.#producerIds.checkInvariants()
    this.#maintenance.checkInvariants(id => this.#endings.has(id), isSettled)
    this.#waiting.checkInvariants(id => this.#endings.has(id) || this.#producerIds.isAwaitedBy(id))
    let joiningCount = 0
    for (const [id, { number, steps, partitions }] of this.#joining) {
      assert(steps > 0 && partitions >= steps && this.#busy.isBusy(id), 'partitions join through uncommitted entries')
      const metadata = byId.get(id)!
      assert(
        number === metadata.number + (metadata.phase === 'open' ? 0 : 1),
        'partitions join the open or the next transaction'
      )
      joiningCount += partitions
    }
    assert(joiningCount === this.#joiningCount, 'the total of joining partitions matches their transactions')
    if (!isSettled) return
    for (const id of byId.keys()) {
      assert(this.#busy.isBusy(id) === this.#waiting.isHolding(id), 'only an entry or a held request blocks an id')
    }
  }

  // ---- Queueing, so that each transactional id has one operation in flight at a time

  #arrive (request: ProducerRequest, out: Outbox, now: number): void {
    const problem = this.#problemOf(request)
    // The rejection waits for earlier writes, so that the SDK can tell a slow disk from a dead connection by it.
    if (problem !== ErrorCode.NONE) {
      return this.#options.decisions.decide([], (_, out) => reject(request, problem, out), out)
    }
    const { transactionalId: id } = request
    const held: HeldRequest = {
      request,
      dueMs: now + (request.kind === 'join-transaction' ? Math.min(request.waitMs, joinWaitMsMax) : waitMs)
    }
    const mayGo = !this.#busy.isBusy(id) || this.#isMember(request) ||
      (!this.#busy.isAwaited(id) && this.#canRunAlongside(held))
    if (mayGo) this.#handle(held, out, now)
    else this.#waiting.wait(held, ErrorCode.CONCURRENT_TRANSACTIONS, out)
  }

  #problemOf (request: ProducerRequest): number {
    const { idLengthMax, timeoutMsMax } = this.#config
    if (request.transactionalId === '' || request.transactionalId.length > idLengthMax) return ErrorCode.INVALID_REQUEST
    const isTimeoutWrong = request.kind === 'init-producer' &&
      !(request.timeoutMs >= 1 && request.timeoutMs <= timeoutMsMax)
    return isTimeoutWrong ? ErrorCode.INVALID_TRANSACTION_TIMEOUT : ErrorCode.NONE
  }

  /**
   * Returns whether the request merely checks that some partitions are in the open transaction, and they all are. Such
   * a request need not wait for writes in flight that add partitions or end the transaction.
   */
  #isMember (request: ProducerRequest): boolean {
    if (request.kind !== 'join-transaction' || request.adds) return false
    const metadata = this.#table.byId.get(request.transactionalId)
    return metadata?.phase === 'open' && isSame(request, metadata.identity) &&
      metadata.participants.without(request.topics).length === 0
  }

  /**
   * Returns whether the request adds partitions to a transaction to which other requests are already adding partitions.
   * Such requests do not wait for each other.
   */
  #canRunAlongside ({ request }: HeldRequest): boolean {
    return request.kind === 'join-transaction' && request.adds && this.#joining.has(request.transactionalId)
  }

  #resume (id: string, out: Outbox, now: number): void {
    if (!this.#table.byId.has(id)) this.#fence.forget(id)
    this.#timeouts.follow(id, now)
    const next = (): HeldRequest | undefined => this.#waiting.take(id, held => this.#canRunAlongside(held))
    for (let held = next(); held !== undefined; held = next()) this.#handle(held, out, now)
  }

  // ---- Requests of producers

  #handle (held: HeldRequest, out: Outbox, now: number): void {
    const { request } = held
    const metadata = this.#table.byId.get(request.transactionalId)
    // An unknown or expired id is assigned afresh to any producer that initializes it.
    const ownership = metadata === undefined && request.kind === 'init-producer'
      ? 'new'
      : ownershipOf(request, metadata ?? noOwners)
    if (ownership === 'older') return this.#rejectConfirmed(request, ErrorCode.PRODUCER_FENCED, out)
    if (ownership === 'unknown' || (ownership === 'new' && request.kind !== 'init-producer')) {
      return this.#rejectConfirmed(request, ErrorCode.INVALID_PRODUCER_ID_MAPPING, out)
    }
    if (metadata !== undefined && !this.#fence.admit(request, metadata)) {
      return reject(request, ErrorCode.NETWORK_EXCEPTION, out)
    }
    switch (request.kind) {
      case 'init-producer':
        this.#initialize(held, ownership, metadata, out, now)
        break
      case 'join-transaction':
        this.#join(held as HeldRequest<JoinTransaction>, ownership, metadata!, out, now)
        break
      case 'end-transaction':
        this.#end(held as HeldRequest<EndTransaction>, ownership, metadata!, out, now)
        break
      default:
        unreachable(request)
    }
  }

  /**
   * Gives a starting producer its id and epoch (version number). An open transaction is aborted first, and the request
   * waits until every partition of the last transaction has stored its commit or abort record.
   */
  #initialize (
    held: HeldRequest,
    requester: Requester,
    metadata: TransactionMetadata | undefined,
    out: Outbox,
    now: number
  ): void {
    const { request } = held
    const { transactionalId: id } = request
    if (this.#endings.has(id)) return this.#waiting.hold(held, ErrorCode.CONCURRENT_TRANSACTIONS, out, now)
    // A producer that still uses its previous id and epoch has missed an update, so send it the current values.
    if (requester === 'previous' && metadata!.identity !== null) {
      return this.#tellConfirmed(request, identified(request, metadata!.identity!), out)
    }
    if (metadata?.phase === 'open') {
      if (this.#busy.isFull) return reject(request, ErrorCode.COORDINATOR_NOT_AVAILABLE, out)
      this.#abort(metadata, requester === 'new' ? 'never' : 'raised', 'replaced', out, now)
      return this.#waiting.wait(held, ErrorCode.CONCURRENT_TRANSACTIONS, out, true)
    }
    const { next, previous } = initialize(requester, metadata ?? noOwners, this.#config.epochMax)
    if (
      metadata === undefined &&
      !(this.#hasMemoryFor(id, metadataBytes + id.length) && this.#maintenance.ensureCapacity(id, out, now))
    ) {
      return reject(request, ErrorCode.COORDINATOR_NOT_AVAILABLE, out)
    }
    const identity = next ?? this.#newIdentity(id, out)
    if (identity === undefined) return this.#waiting.hold(held, ErrorCode.COORDINATOR_NOT_AVAILABLE, out, now)
    if (metadata === undefined) this.#maintenance.idsComing.add(id)
    const timeoutMs = request.kind === 'init-producer' ? request.timeoutMs : metadata!.timeoutMs
    this.#busy.decide(
      id,
      [{ kind: 'producer', id, ...identity, previous, timeoutMs, at: this.#options.wallMs(now) }],
      (committed, out) => {
        this.#maintenance.idsComing.delete(id)
        this.#fence.beginEpoch(request)
        tellDecided(request, identified(request, identity), committed, out)
      },
      out,
      now
    )
  }

  #hasMemoryFor (id: string, bytes: number, isRoutine = false): boolean {
    const comingBytes = this.#maintenance.idsComing.size * metadataBytes + this.#joiningCount * participantBytes
    return this.#gate.refusal(this.#table.bytes + comingBytes, bytes, isRoutine, id) === undefined
  }

  /** Returns a new producer id, or undefined if none is available. The waiting request resumes when one arrives. */
  #newIdentity (id: string, out: Outbox): Identity | undefined {
    const producerId = this.#producerIds.take(id, out)
    return producerId === undefined ? undefined : { producerId, epoch: 0 }
  }

  #join (
    held: HeldRequest<JoinTransaction>,
    requester: Requester,
    metadata: TransactionMetadata,
    out: Outbox,
    now: number
  ): void {
    const { request } = held
    const { adds, topics, transactionalId: id } = request
    if (requester === 'previous') {
      return this.#rejectConfirmed(
        request,
        metadata.previous!.by === 'timeout' ? ErrorCode.TRANSACTION_ABORTABLE : ErrorCode.PRODUCER_FENCED,
        out
      )
    }
    const isOpen = metadata.phase === 'open'
    const participants = isOpen ? metadata.participants : noParticipants
    const missing = participants.without(topics)
    if (missing.length === 0) {
      const reply = joined(request, { number: metadata.number })
      // If this coordinator was deposed without knowing it, the reply may be about an earlier transaction. A partition
      // (connection 0) can tell from the transaction's number. A client cannot, and would write into the wrong
      // transaction, so confirm the leadership before replying to a client.
      return request.connection === 0 ? out.tell(request.replyTo, reply) : this.#tellConfirmed(request, reply, out)
    }
    if (!adds) return this.#tellConfirmed(request, joined(request, { number: metadata.number, missing }), out)
    const joining = this.#joining.get(id) ?? { number: metadata.number + (isOpen ? 0 : 1), steps: 0, partitions: 0 }
    if (!isOpen && joining.steps === 0 && this.#endings.has(id)) {
      return this.#waiting.hold(held, ErrorCode.CONCURRENT_TRANSACTIONS, out, now)
    }
    const count = missing.reduce((sum, [, partitions]) => sum + partitions.length, 0)
    if (participants.count + joining.partitions + count > this.#config.participantsMax) {
      return reject(request, ErrorCode.TRANSACTION_ABORTABLE, out)
    }
    const bytes = this.#table.bytes + (this.#joiningCount + count) * participantBytes
    const isRoutine = (participants.count + joining.partitions + count) * participantBytes <= routineBytes
    if (
      bytes > this.#config.bytesMax || !this.#hasMemoryFor(id, count * participantBytes, isRoutine)
    ) {
      return reject(request, ErrorCode.COORDINATOR_NOT_AVAILABLE, out)
    }
    this.#joining.set(id, joining)
    this.#countJoining(id, joining, 1, count)
    this.#busy.decide(
      id,
      [{ kind: 'joined', id, number: joining.number, topics: missing, at: this.#options.wallMs(now) }],
      (committed, out) => {
        this.#countJoining(id, joining, -1, -count)
        tellDecided(request, joined(request, { number: joining.number }), committed, out)
      },
      out,
      now
    )
  }

  #countJoining (id: string, joining: Joining, steps: number, partitions: number): void {
    joining.steps += steps
    joining.partitions += partitions
    this.#joiningCount += partitions
    if (joining.steps === 0) this.#joining.delete(id)
  }

  #end (
    held: HeldRequest<EndTransaction>,
    requester: Requester,
    metadata: TransactionMetadata,
    out: Outbox,
    now: number
  ): void {
    const { request } = held
    const { isCommit, raisesEpoch, transactionalId: id } = request
    if (requester === 'previous') return this.#endAgain(held, metadata, out, now)
    if (metadata.phase !== 'open') {
      const isRepeated = metadata.phase !== 'none' && isSame(metadata.writer, metadata.identity)
        ? isCommit === metadata.isCommit
        : !isCommit
      if (!raisesEpoch && isRepeated) return this.#tellConfirmed(request, identified(request, metadata.identity!), out)
      if (!raisesEpoch || isCommit) return this.#rejectConfirmed(request, ErrorCode.INVALID_TXN_STATE, out)
      // No transaction is open, so this abort only gives the producer a new epoch. It must wait until the previous
      // transaction's commit or abort record has reached all of its partitions.
      if (this.#endings.has(id)) return this.#waiting.hold(held, ErrorCode.CONCURRENT_TRANSACTIONS, out, now)
    }
    const succession = end(
      raisesEpoch ? 'raised' : 'same',
      metadata.identity!,
      metadata.previous,
      this.#config.epochMax
    )
    const next = succession.next ?? this.#newIdentity(id, out)
    if (next === undefined) return this.#waiting.hold(held, ErrorCode.COORDINATOR_NOT_AVAILABLE, out, now)
    this.#decideEnd(
      metadata,
      { ...succession, next, isCommit, cause: 'asked' },
      (committed, out) => {
        if (raisesEpoch) this.#fence.beginEpoch(request)
        tellDecided(request, identified(request, next), committed, out)
      },
      out,
      now
    )
  }

  /** Handles an end request from a producer that has not learned that its transaction has already ended. */
  #endAgain (held: HeldRequest<EndTransaction>, metadata: TransactionMetadata, out: Outbox, now: number): void {
    const { request } = held
    const { by, isCommit } = metadata.previous!
    if (by !== 'asked' && by !== 'timeout') return this.#rejectConfirmed(request, ErrorCode.PRODUCER_FENCED, out)
    if (isCommit !== request.isCommit) {
      return this.#rejectConfirmed(
        request,
        by === 'timeout' ? ErrorCode.TRANSACTION_ABORTABLE : ErrorCode.INVALID_TXN_STATE,
        out
      )
    }
    if (metadata.identity === null) return this.#initialize(held, 'previous', metadata, out, now)
    this.#tellConfirmed(request, identified(request, metadata.identity!), out)
  }

  // ---- Ending transactions

  #decideEnd (
    metadata: TransactionMetadata,
    ending: Succession & { markerEpoch: number, isCommit: boolean, cause: EndCause },
    decided: (committed: boolean, out: Outbox) => void,
    out: Outbox,
    now: number
  ): void {
    const { id, phase } = metadata
    const number = phase === 'open' ? metadata.number : metadata.number + 1
    this.#busy.decide(
      id,
      [{ kind: 'ending', id, number, ...ending, at: this.#options.wallMs(now) }],
      (committed, out) => {
        decided(committed, out)
        if (!committed || phase !== 'open') return
        this.#endedCounts[ending.isCommit ? 'committed' : 'aborted']++
        this.#endings.begin(this.#table.byId.get(id)!, out)
      },
      out,
      now
    )
  }

  /** Called when every partition of the transaction has its commit or abort marker. */
  #ended (id: string, now: number): void {
    this.#maintenance.ended(id, this.#table.byId.get(id)!.number, now)
    this.#waiting.release(id)
  }

  #abort (
    metadata: TransactionMetadata,
    nextEpoch: 'raised' | 'never',
    cause: EndCause,
    out: Outbox,
    now: number
  ): void {
    const succession = end(nextEpoch, metadata.identity!, metadata.previous, this.#config.epochMax)
    this.#decideEnd(metadata, { ...succession, isCommit: false, cause }, () => {}, out, now)
  }

  #passDeadlines (out: Outbox, now: number): void {
    this.#timeouts.allowForStall(this.#deadlines.fired(now))
    // The count is taken up front, so that handlers that set new deadlines cannot keep this loop running forever.
    for (let left = this.#deadlines.count; left > 0; left--) {
      const deadline = this.#deadlines.take(now)
      if (deadline === undefined) return
      deadline.pass(out, now)
    }
  }

  // ---- Replies that need no log entry

  /** Sends a reply based on the committed state, once a majority has confirmed this coordinator's leadership. */
  #tellConfirmed (request: TransactionRequest, reply: TransactionReply, out: Outbox): void {
    this.#options.decisions.read((current, out) => tellDecided(request, reply, current, out), out)
  }

  #rejectConfirmed (request: ProducerRequest, errorCode: number, out: Outbox): void {
    this.#tellConfirmed(request, rejection(request, errorCode), out)
  }
}
