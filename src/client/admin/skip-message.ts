/**
 * Skips one message of a share group, after making it a dead letter. See docs/internals/share-groups.md.
 *
 * A client that takes over must be able to read the dead letters, because it searches them before it writes one.
 */
import { systemClock } from '../../base/clock.ts'
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { skipHoldMs, type SkipStep } from '../../protocol/domain/share-skip.ts'
import type { ResponseToRead } from '../../protocol/api.ts'
import { skipShareRecord } from '../../protocol/apis/skip-share-record.ts'
import type { RawMessage } from '../arguments.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'
import { retrying } from '../deadlines.ts'
import { BrokerError, check, checkTopic, isDenial, lookupFailure } from '../errors/broker-error.ts'
import { RingMQError, shown } from '../errors/error.ts'
import type { OpenClient } from '../open-client.ts'
import { messageOf as consumedOf } from '../reader/message-feed.ts'
import { brokerDateOf } from '../retries/broker-date.ts'
import { DeadLetterBox } from '../retries/dead-letter-box.ts'
import { messageOf, originalOf } from '../retries/failed-message.ts'
import { fenced } from '../retries/letter-fence.ts'
import { type RetryNames, retryNames } from '../retries/retry-names.ts'
import { failureSettings, openRetryTopics, raiseSizeLimitFor } from '../retries/retry-topics.ts'
import { sleep } from '../timers.ts'
import { readMessage } from './blocked-keys.ts'

/** The message for `admin.skipMessage`. An entry of `admin.listBlockedKeys` has these fields. */
export interface MessagePosition {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** The options of `admin.skipMessage`. */
export interface SkipMessageOptions {
  /** Whether the message becomes a dead letter; true by default. */
  readonly deadLetter?: boolean | undefined
}

/** The result of `admin.skipMessage`. */
export interface SkippedMessage extends MessagePosition {
  /** The topic that has the message's dead letter, or null if it has none. */
  readonly deadLetterTopic: string | null
}

type Response = ResponseToRead<typeof skipShareRecord>

const feature = 'skipping of messages'

export async function skipMessage (
  client: OpenClient,
  group: string,
  position: MessagePosition,
  { deadLetter = true }: SkipMessageOptions
): Promise<SkippedMessage> {
  const skip = new Skip(client, group, position)
  const held = await skip.step('hold')
  const deadLetterTopic = deadLetter && held.originalTopic !== null
    ? await skip.storeLetter(retryNames(held.originalTopic, group), held)
    : null
  await skip.step('finish')
  return { ...position, deadLetterTopic }
}

/** Returns where a skip would store the dead letter, or null if the group has none. It changes nothing. */
export async function deadLetterTopicOf (
  client: OpenClient,
  group: string,
  position: MessagePosition
): Promise<string | null> {
  const { originalTopic } = await new Skip(client, group, position).look()
  return originalTopic === null ? null : retryNames(originalTopic, group).deadLetters
}

class Skip {
  readonly #client: OpenClient
  readonly #cluster: Cluster
  readonly #group: string
  readonly #position: MessagePosition
  readonly #id = uuidHex(cryptoRandom).slice(-16)
  #isWriting = false

  constructor (client: OpenClient, group: string, position: MessagePosition) {
    this.#client = client
    this.#cluster = client.router.cluster
    this.#group = group
    this.#position = position
  }

  /** A skip that holds nothing has nothing to cancel, but gets the leader's response. */
  async look (): Promise<Response> {
    return await this.#request('cancel')
  }

  /** Waits long enough for the hold of a skip whose client has died. */
  async step (step: SkipStep): Promise<Response> {
    let isBusy = false
    return await retrying(skipHoldMs + this.#cluster.timeoutMs, async () => {
      isBusy = false
      const response = await this.#request(step)
      const { errorCode, errorMessage, refusal } = response
      // The message was unfinished when this skip held it, so an earlier response may have been lost.
      if (errorCode === ErrorCode.NONE || (step === 'finish' && refusal === 'finished')) return response
      isBusy = refusal === 'busy'
      throw new BrokerError(errorCode, this.#notSkipped(errorMessage!), isBusy)
    }, () => isBusy)
  }

  /** Returns the letter's topic, or null if the message has been deleted. */
  async storeLetter (names: RetryNames, held: Response): Promise<string | null> {
    try {
      return await this.#whileHeld(this.#store(names, held))
    } catch (error) {
      // A write that may yet succeed keeps the hold, so that the next skip finds its letter.
      if (!this.#isWriting || isDenial(error)) await this.#request('cancel').catch(() => {})
      if (error instanceof RingMQError && error.code !== 'INVALID_RECORD_STATE') {
        error.message = this.#notSkipped(`it must first be stored in ${names.deadLetters}, but: ${error.message}`)
      }
      throw error
    }
  }

  async #store (names: RetryNames, { attempts, hasLapsed, lastError }: Response): Promise<string | null> {
    const position = this.#position
    const record = await this.#cluster.askLeaders(position.topic, topic => readMessage(this.#cluster, topic, position))
    if (record === undefined) return null
    const read = consumedOf(position, record)
    const original = read.topic === names.topic ? read : originalOf(read, names)
    const message = { ...original, attempt: attempts, firstFailure: null }
    const error = `skipped by an operator${lastError === null ? '' : `; the last error was ${lastError}`}`
    const failure = { message, names, error, atMs: systemClock.wallMs() }
    const letter = await this.#prepare(messageOf(failure, await brokerDateOf(this.#cluster)), read, names)
    const hasLetter = await this.#hasLetter(names, original).catch((error: unknown) => {
      if (hasLapsed || !isDenial(error)) throw error
      return false
    })
    if (hasLetter) return names.deadLetters
    // Another skip may have taken over while this client was cut off.
    await this.step('hold')
    this.#isWriting = true
    await this.#client.produce(failureSettings).writer.messages.send(letter)
    return names.deadLetters
  }

  async #hasLetter (names: RetryNames, { partition, offset, timestamp }: ConsumedMessage): Promise<boolean> {
    for await (const letter of new DeadLetterBox(this.#client, names).letters()) {
      if (letter.partition === partition && letter.offset === offset && letter.timestamp === timestamp) return true
    }
    return false
  }

  /** Prepares the letter's topic, and fences the letter against those that the search will not find. */
  async #prepare (letter: RawMessage, read: ConsumedMessage, names: RetryNames): Promise<RawMessage> {
    const { router } = this.#client
    const existing = await this.#cluster.existingTopics([letter.topic]).catch(error => {
      throw lookupFailure(error, letter.topic, 'Write', this.#cluster.username)
    })
    if (existing.length === 0) await openRetryTopics(router, [names])
    await raiseSizeLimitFor(router, letter)
    return await fenced(this.#cluster, letter, read)
  }

  /** Renews the hold until the work ends. No renewal is left in flight, because it could undo a cancellation. */
  async #whileHeld<T> (work: Promise<T>): Promise<T> {
    const ended = new AbortController()
    Promise.allSettled([work]).then(() => ended.abort())
    for (;;) {
      await sleep(skipHoldMs / 4, ended.signal)
      if (ended.signal.aborted) return await work
      await this.#request('hold').catch(() => {})
    }
  }

  /** Returns a success, or a refusal that the broker has explained. */
  async #request (step: SkipStep): Promise<Response> {
    const { topic: name, partition, offset } = this.#position
    const request = { groupId: this.#group, name, partition, offset, step, skipId: this.#id }
    return await this.#cluster.askLeaders(name, async ({ partitions }) => {
      const leader = partitions[partition]?.leader
      if (leader === undefined) {
        const reason = `the topic's last partition is ${partitions.length - 1}`
        throw new BrokerError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, this.#notSkipped(reason), false)
      }
      const response = await requestExtension(await this.#cluster.to(leader), skipShareRecord, request, feature)
      const { errorCode, errorMessage, refusal } = response
      if (refusal !== null || errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return response
      if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) checkTopic(name, errorCode, errorMessage, 'Read')
      check(errorCode, errorMessage, { group: ['Read', this.#group] })
      return response
    })
  }

  #notSkipped (reason: string): string {
    const { topic, partition, offset } = this.#position
    return `offset ${offset} of ${topic}/${partition} was not skipped for group ${shown(this.#group)}: ${reason}`
  }
}
