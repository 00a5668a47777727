/**
 * One ShareFetch, from its acknowledgements to its response.
 *
 * ```
 *  acknowledge, and acquire where records are expected ---> records, an error, or time is up ---> respond
 *                      ^                    | nothing
 *                      |                    v
 *                      +-- one is ready -- subscribe to all partitions
 * ```
 * The first acquisitions leave with the acknowledgements, so that a partition saves both at once. While they find
 * records, the idle partitions of the session get no message, except for a check every {@link recheckMs}.
 */
import type { ShareAcquired, ShareReady, ShareUnwatch } from '../../../../actors/partition/share/messages.ts'
import { metrics } from '../../../../runtime/metrics/metrics.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { RequestOf } from '../../../../protocol/api.ts'
import type { shareFetch } from '../../../../protocol/apis/share-fetch.ts'
import { ShareSessionEpoch } from '../../../../protocol/group-fields.ts'
import type { Reply, TimerId } from '../../../../runtime/actor.ts'
import { type Flushable, type TimeWaiter, unsubscribedMsMax } from '../../../gateway/gateway.ts'
import type { Requester } from '../../../gateway/requests-in-flight.ts'
import type { RequestContext } from '../../request-context.ts'
import type { Exchange, Polled, Work } from '../../session.ts'
import {
  type DeliveredRecords,
  initialRecordBytes,
  rotate,
  type SessionPartition,
  type ShareSession
} from '../../share-session.ts'
import { hasMoved } from '../undeliverable.ts'
import { AcquiredRecords, countOf } from './acquired-records.ts'
import { divide } from './division.ts'
import { countOpenResponses, noteResponse } from './open-responses.ts'
import { hasRetries, noteRetries, RetryTurn } from './retry-turn.ts'
import { Acknowledgements } from './share-acknowledge.ts'
import { locate, type PartitionResult, replyDeadlineMs, respondWith, type ShareRequest } from './share-request.ts'

export type ShareFetchRequest = RequestOf<typeof shareFetch> & ShareRequest

const maxWaitMsMax = 300_000
/** How long a fetch may assume that a partition is still empty, while others have records. */
const recheckMs = 50
/** The wait before an error is reported again. Java's client repeats a failed fetch without a pause. */
const repeatedErrorMs = 100
/** How long a fetch that does not wait may go on asking further partitions. */
const searchMsMax = 500
/** How much the estimate of a partition's records grows when it had all that were asked for. */
const estimateGrowth = 4

interface Part {
  readonly known: SessionPartition
  readonly result: PartitionResult
  /** Whether the partition had no records when it was last asked. */
  readonly wasEmpty: boolean
  /** Whether it was empty less than {@link recheckMs} ago. */
  readonly isQuiet: boolean
  /** Whether this fetch has yet to ask it, even if no records are expected. */
  needsCheck: boolean
  state: 'idle' | 'subscribed' | 'acquiring'
  /** Identifies the subscription. */
  correlation: number
  /** The limits of the acquisition. */
  recordsMax: number
  retriesMax: number | undefined
}

const isPromising = ({ known, needsCheck, result }: Part): boolean =>
  (known.expected > 0 || needsCheck) && result.errorCode === ErrorCode.NONE

export class SharePoll implements Requester, TimeWaiter, Flushable, Work {
  readonly #exchange: Exchange
  readonly #request: ShareFetchRequest
  readonly #session: ShareSession
  readonly #context: RequestContext
  readonly #acknowledgements: Acknowledgements
  readonly #acquired: AcquiredRecords
  readonly #parts: Part[] = []
  /** The number of acquisitions in flight, plus 1 while requests are sent, because replies can arrive synchronously. */
  #busy = 1
  /** The monotonic time at which the wait ends. */
  #endsAt: number
  #timer: TimerId | undefined
  #mayAcquire = false
  /** Whether a partition is ready, and the fetch waits for the end of this event loop turn to hear from others. */
  #isGathering = false
  /** Whether the client must not get records any more. */
  #isCancelled = false
  #hasResponded = false

  constructor (exchange: Exchange, request: ShareFetchRequest, session: ShareSession, context: RequestContext) {
    this.#exchange = exchange
    this.#request = request
    this.#session = session
    this.#context = context
    this.#acknowledgements = new Acknowledgements(request, context, () => this.#advance())
    this.#acquired = new AcquiredRecords(session, request.maxBytes, request.handlers > 0, context)
    this.#endsAt = context.gateway.now + Math.min(Math.max(0, request.maxWaitMs), maxWaitMsMax)
    exchange.work = this
  }

  start (): void {
    if (this.#request.maxRecords > 0) { for (const known of this.#session.partitions.values()) this.#add(known) }
    if (this.#request.shareSessionEpoch === ShareSessionEpoch.open) this.#announceSession()
    this.#acknowledgements.send(this.#exchange, false)
    // A client over its quota gets no records, but its connection is not paused, or its locks would expire meanwhile.
    // The same holds for one that expects large records while there is no memory for them.
    const { throttle, account } = this.#exchange.session
    const lacksMemory = this.#session.recordBytes > initialRecordBytes && !account.admits(account.memory.large)
    const delayMs = Math.max(throttle?.readDelayMs() ?? 0, lacksMemory ? repeatedErrorMs : 0)
    this.#mayAcquire = delayMs === 0
    if (this.#parts.length === 0) this.#waitAtMost(0)
    else if (this.#mayAcquire) this.#acquire()
    else this.#waitAtMost(delayMs)
    this.#busy--
    this.#advance()
  }

  #add (known: SessionPartition): void {
    const result = locate(known.topicId, known.index, this.#request, this.#context)
    const wasEmpty = known.expected === 0
    const isQuiet = wasEmpty && this.#context.gateway.now - known.checkedAt < recheckMs
    const needsCheck = !isQuiet || this.#request.maxWaitMs <= 0 || this.#session.partitions.size === 1
    const part: Part = {
      known,
      result,
      wasEmpty,
      isQuiet,
      needsCheck,
      state: 'idle',
      correlation: 0,
      recordsMax: 0,
      retriesMax: undefined
    }
    this.#parts.push(part)
    if (result.errorCode !== ErrorCode.NONE) this.#fail(part, result.errorCode)
    else if (this.#exchange.session.thread?.isHere(result.actor) === false) {
      this.#fail(part, ErrorCode.NOT_LEADER_OR_FOLLOWER)
    }
  }

  /** The fetch does not wait for the replies. If a message is lost, the member only gets an expired record later. */
  #announceSession (): void {
    const { gateway } = this.#context
    const { groupId, memberId } = this.#session
    for (const { result: { errorCode, actor } } of this.#parts) {
      const request = { kind: 'share-acknowledge', groupId, memberId, ranges: [], closes: false, opens: true } as const
      if (errorCode === ErrorCode.NONE) gateway.forget(gateway.call(actor, request, replyDeadlineMs, () => {}))
    }
  }

  #fail ({ known, result }: Part, errorCode: number): void {
    result.errorCode = errorCode
    this.#waitAtMost(errorCode === known.sentErrorCode ? repeatedErrorMs : 0)
  }

  #waitAtMost (delayMs: number): void {
    const { gateway } = this.#context
    this.#endsAt = Math.min(this.#endsAt, gateway.now + delayMs)
    if (this.#timer !== undefined) gateway.cancelTimer(this.#timer)
    this.#timer = undefined
  }

  get #isOver (): boolean {
    return this.#context.gateway.now >= this.#endsAt
  }

  /** Whether a fetch that cannot wait has found nothing, but its limits have kept it from asking every partition. */
  get #searches (): boolean {
    const cannotWait = this.#request.maxWaitMs <= 0 || this.#context.gateway.pollBudget <= 0
    return cannotWait && this.#mayAcquire && this.#acquired.isEmpty &&
      this.#context.gateway.now < this.#endsAt + searchMsMax && this.#parts.some(isPromising)
  }

  /** Takes the next step, unless acquisitions are in flight. */
  #advance (): void {
    if (this.#busy > 0 || this.#isGathering || this.#hasResponded) return
    if (this.#searches) return this.#acquireAtTurnEnd()
    const { gateway } = this.#context
    this.#busy++
    for (let i = 0; i < this.#parts.length && this.#mayAcquire && !this.#isOver; i++) this.#subscribe(i)
    const isOver = this.#isOver && !this.#isGathering
    if (isOver) { for (const part of this.#parts) this.#unsubscribe(part) }
    this.#busy--
    if (!isOver) this.#timer ??= gateway.onTimer(Math.max(0, Math.ceil(this.#endsAt - gateway.now)), this)
    else if (this.#acknowledgements.isDone) this.#respond()
  }

  /**
   * A fetch that does not wait asks the partitions that were empty in a round of their own. Otherwise they would take a
   * part of its limit, and the client would need a second fetch, and so a second save, for that part. The quiet
   * ones come last, or each record of a busy partition would cost a message to every other.
   */
  #candidates (): number[] {
    const parts = this.#parts
    const promising: number[] = []
    for (let i = 0; i < parts.length; i++) if (isPromising(parts[i]!)) promising.push(i)
    if (this.#request.maxWaitMs > 0) return promising
    const due = promising.filter(i => !parts[i]!.isQuiet)
    return due.length === 0 ? promising : due.filter(i => parts[i]!.wasEmpty === parts[due[0]!]!.wasEmpty)
  }

  #acquire (): void {
    const { groupId, memberId, recordBytes } = this.#session
    const handlers = this.#request.handlers > 0 ? this.#request.handlers : undefined
    const retries = handlers === undefined ? undefined : new RetryTurn(this.#parts, this.#request.maxRetries)
    const candidates = retries?.reorder(this.#candidates(), this.#session) ?? this.#candidates()
    // Every version of the SDK sets this flag, and fetches only what it can start at once.
    const openResponses = this.#request.acknowledgesElsewhere
      ? undefined
      : countOpenResponses(this.#session, this.#context.gateway.now)
    const limits = { recordsMax: this.#request.maxRecords, bytesMax: this.#acquired.bytesMax }
    const expected = candidates.map(i => this.#parts[i]!.known.expected || 1)
    divide(limits, expected, recordBytes).forEach(({ recordsMax, bytesMax }, n) => {
      const part = this.#parts[candidates[n]!]!
      part.state = 'acquiring'
      part.needsCheck = false
      part.recordsMax = recordsMax
      const retriesMax = part.retriesMax = retries?.take(candidates[n]!, recordsMax)
      this.#busy++
      const request = {
        kind: 'share-acquire',
        groupId,
        memberId,
        recordsMax,
        bytesMax,
        openResponses,
        retriesMax,
        handlers
      } as const
      this.#context.gateway.request(this, candidates[n]!, part.result.actor, request, 0, replyDeadlineMs)
    })
  }

  #subscribe (i: number): void {
    const part = this.#parts[i]!
    if (part.state !== 'idle' || part.result.errorCode !== ErrorCode.NONE) return
    const { gateway } = this.#context
    if (gateway.pollBudget <= 0) return this.#waitAtMost(unsubscribedMsMax)
    const { groupId, memberId } = this.#session
    part.state = 'subscribed'
    part.needsCheck = false
    part.known.expected = 0
    const { acknowledgesElsewhere, maxRetries } = this.#request
    const skipsRetries = part.known.retryCount > 0 && maxRetries <= 0
    const request = { kind: 'share-watch', groupId, memberId, yields: !acknowledgesElsewhere, skipsRetries } as const
    const deadlineMs = Math.min(this.#request.maxWaitMs, maxWaitMsMax) + replyDeadlineMs
    part.correlation = gateway.request(this, i, part.result.actor, request, 0, deadlineMs)
  }

  #unsubscribe (part: Part): void {
    if (part.state !== 'subscribed') return
    const { gateway } = this.#context
    const { correlation, known, result } = part
    const { groupId } = this.#session
    part.state = 'idle'
    known.checkedAt = gateway.now
    gateway.forget(correlation)
    gateway.tell<ShareUnwatch>(result.actor, { kind: 'share-unwatch', groupId, replyTo: gateway.self, correlation })
  }

  handleResponse (i: number, reply: Reply): void {
    const part = this.#parts[i]!
    const wasAcquiring = part.state === 'acquiring'
    part.state = 'idle'
    part.known.checkedAt = this.#context.gateway.now
    // Java's client throws on a timeout, but after "not leader" it refreshes its metadata and retries.
    const errorCode = reply.kind === 'undeliverable'
      ? ErrorCode.NOT_LEADER_OR_FOLLOWER
      : (reply as ShareAcquired | ShareReady).errorCode
    // After a move to another thread, the client's next fetch waits for the partition there.
    if (hasMoved(reply)) this.#waitAtMost(0)
    else if (errorCode !== ErrorCode.NONE) {
      part.known.expected = 0
      rotate(this.#session, part.known)
      this.#fail(part, errorCode)
    } else if (wasAcquiring) this.#handleAcquired(part, reply as ShareAcquired)
    else this.#handleReady(part, reply as ShareReady)
    if (wasAcquiring) this.#busy--
    this.#advance()
  }

  #handleAcquired ({ known, result, recordsMax, retriesMax }: Part, reply: ShareAcquired): void {
    const count = countOf(reply.ranges)
    if (reply.lockMs > 0) this.#session.lockMs = reply.lockMs
    if (reply.lostCount > 0 && this.#request.acknowledgesElsewhere) {
      result.lostCount = (result.lostCount ?? 0) + reply.lostCount
      this.#waitAtMost(0)
    }
    if (reply.unreadableOffset !== undefined && this.#request.acknowledgesElsewhere) {
      result.unreadableOffset = reply.unreadableOffset
      this.#waitAtMost(0)
    }
    // A partition whose records do not fit keeps its place, and so is first in a later fetch.
    if (count > 0 && !this.#acquired.add(result, reply)) {
      known.expected ||= count
      return
    }
    const retryCount = retriesMax === undefined ? 0 : reply.retryCount ?? 0
    // A client that allows no retries must hear of them, to give this broker a turn.
    if (retryCount > 0 && known.retryCount === 0 && this.#request.maxRetries <= 0) this.#waitAtMost(0)
    noteRetries(this.#session, known, retryCount, retriesMax !== 0)
    known.expected = count < recordsMax ? count : Math.max(known.expected - count, estimateGrowth * count)
    rotate(this.#session, known)
    if (count > 0) this.#waitAtMost(0)
  }

  #handleReady ({ known }: Part, { count }: ShareReady): void {
    known.expected = count
    if (count === 0) this.#waitAtMost(0)
    else if (!this.#isGathering) this.#acquireAtTurnEnd()
  }

  #acquireAtTurnEnd (): void {
    this.#isGathering = true
    this.#context.gateway.flushAtTurnEnd(this)
  }

  /** Acquires from the partitions that became ready in this event loop turn. */
  flush (): void {
    this.#isGathering = false
    this.#busy++
    // A partition wakes one fetch at a time, and should not spend that on one that is busy.
    for (const part of this.#parts) this.#unsubscribe(part)
    if (this.#mayAcquire) this.#acquire()
    this.#busy--
    this.#advance()
  }

  timeUp (): void {
    this.#mayAcquire = false
    this.#waitAtMost(0)
    this.#advance()
  }

  /** A stopping broker reads no more acknowledgements, so records that it delivered now would stay locked. */
  stopWaiting (): void {
    this.interrupt()
  }

  abandoned (): void {
    this.interrupt()
  }

  interrupt (): void {
    this.#isCancelled = true
    this.timeUp()
  }

  polled (): Polled {
    const topics = this.#parts.map(({ known: { topicId } }) => ({ name: '', topicId }))
    return { topics, groupId: this.#session.groupId }
  }

  /** Lists the partitions that have records, an error or acknowledgements, and those that are new or have recovered. */
  #respond (): void {
    this.#hasResponded = true
    this.#waitAtMost(0)
    if (this.#isCancelled) this.#acquired.giveBackAll()
    const entries = new Map<string, PartitionResult>()
    const delivered: DeliveredRecords[] = []
    for (const { known, result } of this.#parts) {
      const records = this.#acquired.deliver(result, this.#request.acknowledgesElsewhere)
      const isEmpty = records === undefined && result.lostCount === undefined && result.unreadableOffset === undefined
      if (isEmpty && result.errorCode === ErrorCode.NONE && known.sentErrorCode === ErrorCode.NONE) {
        continue
      }
      known.sentErrorCode = result.errorCode
      entries.set(known.key, Object.assign(result, records))
      if (records !== undefined && !this.#request.acknowledgesElsewhere) {
        delivered.push(this.#acquired.summarize(result, known.key))
      }
    }
    noteResponse(this.#session, delivered, this.#context.gateway.now)
    const { results, lockMs } = this.#acknowledgements
    for (const [key, result] of results) {
      const { errorCode: acknowledgeErrorCode, errorMessage: acknowledgeErrorMessage } = result
      if (acknowledgeErrorCode !== ErrorCode.NONE) this.#context.countError(acknowledgeErrorCode)
      const entry = entries.get(key) ?? { ...result, errorCode: ErrorCode.NONE, errorMessage: null }
      entries.set(key, Object.assign(entry, { acknowledgeErrorCode, acknowledgeErrorMessage }))
    }
    this.#context.countLatency(metrics.fetchSeconds, this.#exchange)
    respondWith(
      this.#exchange,
      [...entries.values()],
      lockMs || this.#session.lockMs,
      this.#context,
      this.#parts.some(hasRetries)
    )
  }

  /** Called when the response has been sent or never will be. */
  release (): void {
    this.#acquired.release()
    this.#exchange.session.fetchEnded()
  }
}
