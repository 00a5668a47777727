/** Stores failed messages in the retry or dead-letter topic, for consumers other than `RetryingConsumer`. */
import { systemClock } from '../../base/clock.ts'
import { isError } from '../../base/host/realms.ts'
import { cryptoRandom } from '../../base/prng.ts'
import { type RawMessage, requireKnownOptions, requireMoment } from '../arguments.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import { waitMsAfter } from '../attempts/retry-rules.ts'
import { invalidArgument } from '../errors/error.ts'
import { messageOf as consumedOf } from '../reader/message-feed.ts'
import type { MessageWriter } from '../producer/message-writer.ts'
import type { OpenClient } from '../open-client.ts'
import type { Transaction } from '../transactions/transaction.ts'
import { brokerDateOf } from './broker-date.ts'
import {
  type FailedMessage,
  type Failure,
  type FailureInfo,
  ifStorable,
  messageOf,
  originalOf,
  type RetriedMessage,
  publishFailure
} from './failed-message.ts'
import { fenced } from './letter-fence.ts'
import type { RetryNames } from './retry-names.ts'
import type { CheckedPolicy } from './retry-policy.ts'
import { failureSettings, raiseSizeLimitFor, openRetryTopics } from './retry-topics.ts'

export class FailureHandler {
  readonly #client: OpenClient
  readonly #names: RetryNames
  #writer: MessageWriter | undefined
  #topics: Promise<void> | undefined

  constructor (client: OpenClient, names: RetryNames) {
    this.#client = client
    this.#names = names
  }

  /** Stores a failed message, and returns the time of its next attempt, or null if it became a dead letter. */
  async handle (
    message: FailedMessage,
    failure: Error | FailureInfo,
    policy: CheckedPolicy,
    transaction: Transaction | undefined
  ): Promise<{ readonly due: Date | null }> {
    const original = this.#original(message)
    const { error, atMs } = described(failure)
    const waitMs = ifStorable(original, waitMsAfter(policy, original.attempt, error, cryptoRandom))
    const failed = { message: original, names: this.#names, error, atMs, waitMs }
    const stored = messageOf(failed, await brokerDateOf(this.#client.router.cluster))
    await this.#withTopics(stored, async () => await (transaction ?? this.#messages).send(stored))
    publishFailure(failed)
    return { due: waitMs === undefined ? null : new Date(atMs + waitMs) }
  }

  /**
   * Stores the dead letter of a share group's message, unless another writer has come first.
   * @param holdsLock  asks the leader whether the consumer still has the message. If not, the result is false
   */
  async storeLetter (failed: Failure, read: ConsumedMessage, holdsLock: () => Promise<boolean>): Promise<boolean> {
    const letter = messageOf(failed, await brokerDateOf(this.#client.router.cluster))
    return await this.#withTopics(letter, async () => {
      const once = await fenced(this.#client.router.cluster, letter, read)
      if (!await holdsLock()) return false
      await this.#messages.send(once)
      publishFailure(failed)
      return true
    })
  }

  get #messages (): MessageWriter {
    this.#writer ??= this.#client.produce(failureSettings).writer.messages
    return this.#writer
  }

  async #withTopics<T> (stored: RawMessage, write: () => Promise<T>): Promise<T> {
    try {
      await (this.#topics ??= openRetryTopics(this.#client.router, [this.#names]))
      await raiseSizeLimitFor(this.#client.router, stored)
      return await write()
    } catch (error) {
      this.#topics = undefined // the topics may have been deleted, or their size limit may be too low
      throw error
    }
  }

  #original (
    { topic, partition, offset, timestamp = systemClock.wallMs(), key = null, value, headers, repeatedHeaders }:
      FailedMessage
  ): RetriedMessage {
    const { topic: origin, retries } = this.#names
    if (topic !== origin && topic !== retries) {
      throw invalidArgument('topic', topic, `${origin}, or ${retries} for a retried message`)
    }
    const list = Object.entries({ ...headers, ...repeatedHeaders })
      .flatMap(([name, values]) => [values].flat().map(each => ({ key: name, value: asBuffer(each) })))
    const read = consumedOf(
      { topic, partition },
      { offset: Number(offset), timestamp, key: asBuffer(key), value: asBuffer(value), headers: list }
    )
    return topic === retries ? originalOf(read, this.#names) : { ...read, attempt: 1, firstFailure: null }
  }
}

const asBuffer = (value: string | Uint8Array | null): Buffer | null => value === null ? null : Buffer.from(value)

function described (failure: Error | FailureInfo): Pick<Failure, 'error' | 'atMs'> {
  if (isError(failure)) return { error: failure, atMs: systemClock.wallMs() }
  const { errorMessage, failureTime = systemClock.wallMs() } = failure ?? {}
  if (typeof errorMessage !== 'string') {
    throw invalidArgument('failure', failure, "an Error, or an object such as { errorMessage: 'no connection' }")
  }
  requireKnownOptions(failure, ['errorMessage', 'failureTime'])
  return { error: errorMessage, atMs: requireMoment('failureTime', failureTime) }
}
