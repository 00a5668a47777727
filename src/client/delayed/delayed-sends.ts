/**
 * Sends the messages of `producer.send` that have a `delay`, and completes the conditions of those that have none.
 *
 * Such a condition travels with its message, and the leader stores both in one step. If it finds nothing there, or the
 * leader leaves it out, it is repeated as a request of its own once the message is stored. Calls about one name keep
 * their order, although they take different paths.
 */
import { systemClock } from '../../base/clock.ts'
import { keyPartition } from '../../base/encoding/murmur2.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { delayedProduce } from '../../protocol/apis/delayed-produce.ts'
import { Match, ConditionAction } from '../../protocol/domain/conditions.ts'
import type { Admission } from '../admission.ts'
import { durationMs } from '../arguments.ts'
import { hasTimeToRetry } from '../deadlines.ts'
import type { Delay } from './delay-conditions.ts'
import type { DelayedMessage } from './delayed-message.ts'
import { DelayedWriter } from './delayed-writer.ts'
import type { ImmediateCondition } from './immediate-condition.ts'
import { RingMQError } from '../errors/error.ts'
import type { MarkBatch } from '../producer/batch-builder.ts'
import { copyMessage } from '../producer/copy-message.ts'
import { delivery, type RawSend, type SentMessage } from '../producer/message-to-send.ts'
import type { AnyPartitioner } from '../producer/producer-options.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'

/** The most conditions that are repeated at once. Each takes far more memory than one that waits for its turn. */
const repeatedMax = 1000

export class DelayedSends {
  readonly #router: TopicRouter
  readonly #admission: Admission
  readonly #writer: DelayedWriter
  /** The calls in flight, each with the name of the message that it sends. */
  readonly #inFlight = new Map<Promise<unknown>, string | undefined>()
  /** The latest send in flight for each name. It costs time, so only a producer that has used a condition has it. */
  #named: Map<string | undefined, Promise<unknown>> | undefined
  /** The latest condition in flight for each name. */
  readonly #conditions = new Map<string, Promise<void>>()
  readonly #turns = new Semaphore(repeatedMax)

  constructor (router: TopicRouter, admission: Admission, partitioner: AnyPartitioner, mark?: MarkBatch) {
    this.#router = router
    this.#admission = admission
    this.#writer = new DelayedWriter(router, admission, delayedProduce, partitioner, mark)
  }

  /**
   * @param isPart  whether the send belongs to a larger call that is already in flight; see {@link Admission.enter}
   * @param after   must resolve before the message is sent
   */
  async send (message: RawSend, isPart: boolean, after?: Promise<unknown>): Promise<SentMessage> {
    const delay = message[delivery] ?? { header: 'ringmq-delay-ms', value: durationMs(message.delay!)! } as const
    const name = delay.delayName
    const before = name === undefined || this.#conditions.size === 0 ? undefined : this.#conditions.get(name)
    const stored = before === undefined && after === undefined
      ? this.#writer.send(message, delay, isPart)
      : this.#sendAfter([before, after], copyMessage(message), delay, isPart)
    this.#inFlight.set(stored, name)
    if (name !== undefined) this.#named?.set(name, stored)
    try {
      return await stored
    } finally {
      this.#inFlight.delete(stored)
      if (this.#named?.get(name) === stored) this.#named.delete(name)
    }
  }

  /** Resolves when a message is stored and its condition has taken effect. */
  async complete (condition: ImmediateCondition, stored: Promise<SentMessage>): Promise<SentMessage> {
    const { target } = condition
    this.#named ??= new Map(this.#inFlight.entries().map(([stored, name]) => [name, stored]))
    const [earlierSend, earlierCondition] = [this.#named.get(target), this.#conditions.get(target)]
    const { promise: done, resolve } = Promise.withResolvers<void>()
    this.#conditions.set(target, done)
    this.#inFlight.set(done, undefined)
    this.#admission.hold()
    try {
      const sent = await stored
      if (earlierSend === undefined && condition.match === Match.found) return { ...sent, matched: true }
      await earlierSend?.catch(() => {})
      const matched = await this.#repeatInTurn(condition, sent, earlierSend !== undefined)
      return matched === undefined ? sent : { ...sent, matched }
    } finally {
      // A later send waits only for the latest condition, which therefore stands for all.
      if (earlierCondition !== undefined) await earlierCondition
      if (this.#conditions.get(target) === done) this.#conditions.delete(target)
      this.#inFlight.delete(done)
      resolve()
      this.#admission.letGo()
    }
  }

  async flush (): Promise<void> {
    await Promise.allSettled(this.#inFlight.keys())
  }

  async #sendAfter (before: readonly unknown[], message: RawSend, delay: Delay, isPart: boolean): Promise<SentMessage> {
    this.#admission.enter(0, isPart)
    try {
      await Promise.all(before)
      return await this.#writer.send(message, delay, true)
    } finally {
      this.#admission.leave(0)
    }
  }

  async #repeatInTurn (
    condition: ImmediateCondition,
    sent: SentMessage,
    mayHaveOvertaken: boolean
  ): Promise<boolean | undefined> {
    const deadlineMs = systemClock.monotonicMs() + this.#router.cluster.timeoutMs
    await this.#turns.acquire()
    try {
      if (!hasTimeToRetry(deadlineMs)) throw new Error('earlier cancellations have used up the timeout')
      return await this.#repeat(condition, sent, mayHaveOvertaken)
    } catch (cause) {
      // The target no longer waits, but a lost response has hidden why.
      if (cause instanceof RingMQError && cause.code === 'OUTCOME_UNKNOWN') return undefined
      const remedy = condition.action === ConditionAction.release ? 'releaseNamed' : 'cancelNamed'
      const text = `the message is stored, so call only ${remedy} for ${condition.target}, which may still wait`
      throw new RingMQError('STORED_NOT_CANCELLED', `${text}: ${(cause as Error).message}`, { cause })
    } finally {
      this.#turns.release()
    }
  }

  /** @param mayHaveOvertaken  whether the target may have reached the leader after the condition */
  async #repeat (
    { topic: topicName, target: delayName, action, key, match }: ImmediateCondition,
    sent: SentMessage,
    mayHaveOvertaken: boolean
  ): Promise<boolean | undefined> {
    const { messages } = this.#writer
    const topic = this.#router.get(topicName) ?? await this.#router.findFor('Write', topicName, false)
    const verb = action === ConditionAction.release ? 'release' : 'cancel'
    const isDone = ({ state }: DelayedMessage): boolean => state === (verb === 'cancel' ? 'cancelled' : 'waiting')
    const tryIn = async (partition: number | undefined): Promise<boolean> =>
      partition !== undefined && isDone(await messages.requestIn(topic, partition, verb, { delayName }))
    const ofKey = key == null ? undefined : keyPartition(Buffer.from(key), topic.partitions.length)

    const reported = match !== undefined && await messages.isMatch(topic, sent.partition, match, verb === 'release')
    const isSettled = match !== undefined && match !== Match.unknown && !mayHaveOvertaken
    const likely = isSettled ? undefined : topicName === sent.topic ? sent.partition : ofKey
    const { retriedChanges } = messages
    let isCertain = reported !== undefined
    // The search reports any error that lasts.
    const isFound = await tryIn(likely).catch(() => (isCertain = false)) || reported ||
      isDone(await messages.anywhere(topic, verb, delayName))
    return isFound || (isCertain && messages.retriedChanges === retriedChanges ? false : undefined)
  }
}
