/**
 * HalfCheck: a producer long-polls many partitions for half messages, which it has prepared but has not yet committed
 * or rolled back.
 *
 * ```
 *  poll all partitions -> one has messages or an error, or time is up -> end the other polls -> all replied: respond
 * ```
 * The handler waits for every partition's reply, because each message is offered to the producer only a limited number
 * of times, and a dropped reply would waste one of them.
 */
import { noActor } from '../../../../actors/controller/messages.ts'
import type { HalfPolled, HalfPollEnd } from '../../../../actors/partition/messages.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { ActorId } from '../../../../base/ids.ts'
import type { RequestOf, ResponseOf } from '../../../../protocol/api.ts'
import type { halfCheck } from '../../../../protocol/apis/half-check.ts'
import type { Reply, TimerId, Undeliverable } from '../../../../runtime/actor.ts'
import { noPartition, openPartition } from '../../../gateway/metadata-cache.ts'
import type { Exchange, Polled, Work } from '../../session.ts'
import { type TimeWaiter, unsubscribedMsMax } from '../../../gateway/gateway.ts'
import type { Requester } from '../../../gateway/requests-in-flight.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import type { Writable } from './delayed.ts'
import { hasMoved, undeliverableCode } from '../undeliverable.ts'

type Request = RequestOf<typeof halfCheck>
type PartitionResult = ResponseOf<typeof halfCheck>['topics'][number]['partitions'][number]

const partitionsMax = 10_000
const checksMax = 100
/** Each partition gets a copy of the group's id. No message has a group this long, so cutting one changes no result. */
const groupCharsMax = 512
const waitMsMax = 300_000
/** A partition that was told to end its long poll counts as gone if it has not replied within this time. */
const responseTimeoutMsMax = 30_000

interface Part {
  readonly result: Writable<PartitionResult>
  readonly actor: ActorId
  correlation: number
  isOpen: boolean
}

export const handleHalfCheck: Handler<'halfCheck'> = (exchange, request, context) => {
  new HalfCheckRequest(exchange, request, context).start()
  return true
}

class HalfCheckRequest implements Requester, TimeWaiter, Work {
  readonly #exchange: Exchange
  readonly #request: Request
  readonly #context: RequestContext
  readonly #parts: Part[] = []
  readonly #topics: ResponseOf<typeof halfCheck>['topics']
  /** Counts the outstanding replies. It starts at 1, so that it cannot reach 0 before all requests are sent. */
  #open = 1
  #isEnded = false
  #timer: TimerId | undefined

  constructor (exchange: Exchange, request: Request, context: RequestContext) {
    this.#exchange = exchange
    this.#request = { ...request, groupId: request.groupId.slice(0, groupCharsMax) }
    this.#context = context
    const isTooLong = request.topics.reduce((sum, { partitions }) => sum + partitions.length, 0) > partitionsMax
    this.#topics = request.topics.map(({ name, topicId, partitions }) => {
      const image = context.metadata.find(name, topicId)
      return {
        name,
        topicId,
        partitions: partitions.map(({ index }) => {
          const target = openPartition(image, index)
          const result: Writable<PartitionResult> = { index, errorCode: ErrorCode.NONE }
          if (isTooLong) result.errorCode = ErrorCode.INVALID_REQUEST
          else if (target === undefined) result.errorCode = noPartition(image, name === '')
          else if (target.actor === noActor) result.errorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER
          this.#parts.push({ result, actor: target?.actor ?? noActor, correlation: 0, isOpen: false })
          return result
        })
      }
    })
  }

  start (): void {
    const waitMs = Math.min(Math.max(0, this.#request.maxWaitMs), waitMsMax)
    const { gateway } = this.#context
    this.#exchange.work = this
    if (gateway.pollBudget >= this.#parts.length) this.#poll(waitMs)
    else gateway.onTimer(Math.min(waitMs, unsubscribedMsMax), { timeUp: () => this.#poll(0) })
  }

  #poll (waitMs: number): void {
    const limit = Math.min(Math.max(1, this.#request.limit), checksMax)
    if (this.#parts.some(({ result }) => result.errorCode !== ErrorCode.NONE)) this.#isEnded = true
    else {
      this.#timer = this.#context.gateway.onTimer(waitMs, this)
      for (let i = 0; i < this.#parts.length && !this.#isEnded; i++) {
        const part = this.#parts[i]!
        this.#open++
        part.isOpen = true
        // The reply may come before this call returns.
        part.correlation = this.#context.gateway.request(
          this,
          i,
          part.actor,
          { kind: 'half-poll', group: this.#request.groupId, limit },
          0,
          waitMs + responseTimeoutMsMax
        )
      }
    }
    this.#settle()
  }

  handleResponse (i: number, reply: Reply): void {
    const part = this.#parts[i]!
    const { result } = part
    part.isOpen = false
    if (reply.kind === 'half-polled') {
      const { errorCode, messages, records } = reply as HalfPolled
      result.errorCode = errorCode
      result.messages = messages
      // Copy the records, because the reply's buffer is reused before the response is sent.
      result.records = messages.length === 0 ? null : records.slice()
    } else if (!hasMoved(reply)) result.errorCode = undeliverableCode(reply as Undeliverable)
    if (result.errorCode !== ErrorCode.NONE || result.records !== null || hasMoved(reply)) this.timeUp()
    this.#settle()
  }

  /** Ends all polls. Called on the timeout, and also as soon as a partition has messages or an error. */
  timeUp (): void {
    if (this.#isEnded) return
    this.#isEnded = true
    if (this.#timer !== undefined) this.#context.gateway.cancelTimer(this.#timer)
    for (const { isOpen, actor, correlation } of this.#parts) {
      if (isOpen && correlation !== 0) {
        this.#context.gateway.tell<HalfPollEnd>(actor, {
          kind: 'half-poll-end',
          group: this.#request.groupId,
          replyTo: this.#context.gateway.self,
          correlation
        })
      }
    }
  }

  abandoned (): void {
    this.timeUp()
  }

  stopWaiting (): void {
    this.timeUp()
  }

  polled (): Polled {
    return { topics: this.#request.topics, producerGroup: this.#request.groupId }
  }

  interrupt (): void {
    this.timeUp()
  }

  release (): void {}

  #settle (): void {
    if (--this.#open > 0) return
    this.timeUp()
    this.#exchange.respond({ topics: this.#topics } satisfies ResponseOf<typeof halfCheck>)
  }
}
