/** Appends messages to the batches of their partitions, in the order of the calls. */
import { systemClock } from '../../base/clock.ts'
import { attachedConditionsMax } from '../../protocol/domain/conditions.ts'
import { isError } from '../../base/host/realms.ts'
import type { Admission } from '../admission.ts'
import type { BatchBuilder } from './batch-builder.ts'
import { ConditionChecks } from '../delayed/condition-checks.ts'
import type { ImmediateCondition } from '../delayed/immediate-condition.ts'
import { tooLargeFor } from '../errors/message-too-large.ts'
import { HeaderBlock } from './header-block.ts'
import type { Accumulator, QueuedBatch } from './accumulator.ts'
import {
  condition,
  type RawSend,
  namedPartition,
  namedTimestamp,
  noSuchPartition,
  SendBatchError,
  type SentMessage
} from './message-to-send.ts'
import { duplicatesProblem, explainMissingTopic, hasDelayHeader } from './message-ids.ts'
import type { BatchResponse } from './open-batch.ts'
import { groupTurn } from '../ordered/group-turns.ts'
import { PartitionChoice } from './partitioner.ts'
import type { BatchSettings } from './producer-options.ts'
import type { KnownTopic, TopicRouter } from '../cluster/topic-router.ts'
import { traceSend, tracesSends } from '../tracing/tracing.ts'
import { copyMessage } from './copy-message.ts'

type MessageAccumulator = Accumulator<BatchBuilder, BatchResponse>

/** A message in a batch that has not been acknowledged yet. */
interface Placed {
  readonly queued: QueuedBatch<BatchBuilder, BatchResponse>
  /** The result for the caller. Until the batch is acknowledged, `offset` holds the message's index in the batch. */
  readonly sent: { readonly topic: string, readonly partition: number, offset: number }
}

export interface MessageWriterOptions {
  readonly settings: BatchSettings
  readonly accumulatorOf: (topic: KnownTopic, partition: number) => MessageAccumulator
  /** Whether sends are part of a larger call, and so are allowed during `close`; see {@link Admission.enter}. */
  readonly isPart: boolean
  /** @param after  must resolve before the message is sent */
  readonly sendDelayed: (message: RawSend, isPart: boolean, after?: Promise<unknown>) => Promise<SentMessage>
  /** Carries out what is left of a message's condition, once the message is stored. */
  readonly complete: (condition: ImmediateCondition, stored: Promise<SentMessage>) => Promise<SentMessage>
}

export class MessageWriter {
  readonly #router: TopicRouter
  readonly #admission: Admission
  readonly #options: MessageWriterOptions
  readonly #choice: PartitionChoice
  readonly #checks: ConditionChecks
  readonly #headers = new HeaderBlock()
  /** For each topic, the latest call that waits for its metadata. Later messages must queue behind that call. */
  readonly #waiting = new Map<string, Promise<Placed[]>>()

  constructor (router: TopicRouter, admission: Admission, options: MessageWriterOptions) {
    this.#router = router
    this.#admission = admission
    this.#options = options
    this.#checks = new ConditionChecks(router, admission)
    this.#choice = new PartitionChoice(options.settings.partitioner)
  }

  /**
   * Resolves when the message is stored. The message is appended to its batch synchronously, unless it or an earlier
   * message must wait for the topic's metadata. Very many calls may be waiting, so each keeps as little state as
   * possible.
   */
  send (message: RawSend, isPart = this.#options.isPart): Promise<SentMessage> {
    if (!tracesSends()) return this.sendUntraced(message, isPart)
    return traceSend(
      this.#router.cluster,
      [message],
      false,
      async ([message]) => await this.sendUntraced(message!, isPart)
    )
  }

  /** Like {@link send}, for a caller that has its own tracing span. */
  sendUntraced (message: RawSend, isPart: boolean): Promise<SentMessage> {
    if (message.delay !== undefined) return this.#options.sendDelayed(message, isPart)
    const stored = this.#send(message, isPart)
    return message[condition] === undefined ? stored : this.#options.complete(message[condition], stored)
  }

  /** Sends one message. It uses promise callbacks, because an async function would cost more for each message. */
  #send (message: RawSend, isPart: boolean): Promise<SentMessage> {
    const bytes = sizeOf(message)
    try {
      this.#admission.enter(bytes, isPart)
    } catch (error) {
      return Promise.reject(error)
    }
    try {
      const placed = this.#placeAtOnce(message)
      return placed === undefined
        ? this.#sendLater(message, bytes)
        : this.#whenStored(placed.queued.response, placed.sent, bytes)
    } catch (error) {
      this.#admission.leave(bytes)
      return Promise.reject(error)
    }
  }

  #sendLater (message: RawSend, bytes: number): Promise<SentMessage> {
    return this.#placeLater([message]).then(
      ([placed]) => this.#whenStored(placed!.queued.response, placed!.sent, bytes),
      error => this.#fail(error, bytes)
    )
  }

  /** Sets the message's offset once its batch is stored, and releases its bytes from the client's memory limit. */
  #whenStored (stored: Promise<BatchResponse>, sent: Placed['sent'], bytes: number): Promise<SentMessage> {
    return stored.then(response => {
      if (typeof response !== 'number') {
        return this.#whenStored(offsetIn(response, sent.offset), { ...sent, offset: 0 }, bytes)
      }
      sent.offset = offsetFrom(response, sent.offset)
      this.#admission.leave(bytes)
      return sent
    }, error => this.#fail(error, bytes))
  }

  #fail (error: unknown, bytes: number): never {
    this.#admission.leave(bytes)
    throw error
  }

  /** Like {@link send}, for several messages. @throws SendBatchError  if some of them may not be stored */
  async sendBatch (messages: readonly RawSend[], isPart = this.#options.isPart): Promise<SentMessage[]> {
    if (!tracesSends()) return await this.#sendBatch(messages, isPart)
    return await traceSend(
      this.#router.cluster,
      messages,
      true,
      async messages => await this.#sendBatch(messages, isPart)
    )
  }

  async #sendBatch (messages: readonly RawSend[], isPart: boolean): Promise<SentMessage[]> {
    let bytes = 0
    let isMixed = false
    for (const message of messages) {
      // Leave delayed messages out of the sum, because their own writer counts them against the memory limit.
      if (message.delay === undefined) bytes += sizeOf(message) + placedBytes
      isMixed ||= message.delay !== undefined || message[condition] !== undefined
    }
    this.#admission.enter(bytes, isPart)
    try {
      if (isMixed) return allSent(await this.#sendMixed(messages))
      const { results, hasFailed } = await locate(await this.#place(messages))
      return hasFailed ? allSent(results) : results as SentMessage[]
    } finally {
      this.#admission.leave(bytes)
    }
  }

  async #sendMixed (messages: readonly RawSend[]): Promise<Array<SentMessage | Error>> {
    const placing = this.#place(messages.filter(({ delay }) => delay === undefined))
    const after = Array.isArray(placing) ? undefined : placing
    const located = (async () => await locate(await placing))()
    let count = 0
    // These calls are made at once, because calls about one name take effect in their order.
    const sending = messages.map(message => {
      if (message.delay !== undefined) return this.#options.sendDelayed(message, true, after).catch(asError)
      const index = count++
      if (message[condition] === undefined) return index
      const stored = located.then(({ results }) => allSent([results[index]!])[0]!)
      return this.#options.complete(message[condition], stored).catch(asError)
    })
    const [{ results }, sent] = await Promise.all([located, Promise.all(sending)])
    return sent.map(result => typeof result === 'number' ? results[result]! : result)
  }

  /** Resolves when all messages sent so far have been appended to batches. */
  async gathered (): Promise<void> {
    await Promise.allSettled(this.#waiting.values())
  }

  /**
   * Appends one message to its batch, without the arrays that `#place` allocates. It returns undefined, and appends
   * nothing, if the message must wait for metadata.
   */
  #placeAtOnce (message: RawSend): Placed | undefined {
    const topic = this.#waiting.size > 0 && this.#waiting.has(message.topic)
      ? undefined
      : this.#router.get(message.topic)
    if (topic === undefined || this.#needsLookup(message, topic)) return undefined
    this.#check(message, topic)
    return this.#append(message, topic, this.#choice.chosenByProgram(topic, message), systemClock.wallMs())
  }

  #place (messages: readonly RawSend[]): Placed[] | Promise<Placed[]> {
    const isBehind = this.#waiting.size > 0 && messages.some(({ topic }) => this.#waiting.has(topic))
    const topics = isBehind ? undefined : this.#topicsOf(messages)
    return topics === undefined ? this.#placeLater(messages) : this.#put(messages, topics)
  }

  async #placeLater (given: readonly RawSend[]): Promise<Placed[]> {
    const messages = given.map(copyMessage)
    const names = new Set(messages.map(({ topic }) => topic))
    const before = Promise.allSettled(Array.from(names, name => this.#waiting.get(name)))
    // Look up the topics now, without waiting for earlier sends, so that concurrent sends share one metadata request.
    const found = this.#find(messages)
    found.catch(() => {}) // `placed` reports the error, in call order
    const placed = before.then(async () => await found).then(topics => this.#put(messages, topics))
    for (const name of names) this.#waiting.set(name, placed)
    try {
      return await placed
    } finally {
      for (const name of names) if (this.#waiting.get(name) === placed) this.#waiting.delete(name)
    }
  }

  /** Returns each message's cached topic, or undefined if a topic is not cached or lacks a requested partition. */
  #topicsOf (messages: readonly RawSend[]): KnownTopic[] | undefined {
    const topics: KnownTopic[] = []
    let topic: KnownTopic | undefined
    for (const message of messages) {
      if (topic?.name !== message.topic) topic = this.#router.get(message.topic)
      if (topic === undefined || this.#needsLookup(message, topic)) return undefined
      topics.push(topic)
    }
    return topics
  }

  async #find (messages: readonly RawSend[]): Promise<KnownTopic[]> {
    const known = this.#topicsOf(messages)
    if (known !== undefined) return known
    const names = new Set(messages.map(({ topic }) => topic))
    const keyed = new Set(
      messages.filter(({ idempotencyKey }) => idempotencyKey !== undefined).map(({ topic }) => topic)
    )
    const find = async (name: string): Promise<KnownTopic> =>
      keyed.has(name)
        ? await this.#router.findFor('Write', name, false).catch(error => explainMissingTopic(name, error))
        : await this.#router.findFor('Write', name, true)
    const topics = new Map(await Promise.all(Array.from(names, async name => [name, await find(name)] as const)))
    for (const message of messages) {
      const problem = this.#duplicatesProblem(message, topics.get(message.topic)!)
      if (problem !== undefined) throw problem
    }
    await Promise.all(messages.filter(one => this.#checks.isNeeded(one)).map(one => this.#checks.check(one)))
    const beyond = messages.find(message => this.#isBeyond(message, topics.get(message.topic)!))
    if (beyond !== undefined) throw noSuchPartition(beyond, topics.get(beyond.topic)!.partitions.length)
    return messages.map(({ topic }) => topics.get(topic)!)
  }

  #needsLookup (message: RawSend, topic: KnownTopic): boolean {
    return this.#isBeyond(message, topic) || this.#duplicatesProblem(message, topic) !== undefined ||
      (message[condition] !== undefined && this.#checks.isNeeded(message))
  }

  #duplicatesProblem (message: RawSend, topic: KnownTopic): Error | undefined {
    if (message.idempotencyKey === undefined) return undefined
    return duplicatesProblem(topic, namedTimestamp(message, this.#options.settings.partitioner))
  }

  /** Whether the message names a partition that the topic does not have. */
  #isBeyond (message: RawSend, { partitions }: KnownTopic): boolean {
    return message.partition !== undefined &&
      (namedPartition(message, this.#options.settings.partitioner) ?? 0) >= partitions.length
  }

  /** Appends all the messages, or none if one of them is too large or the partitioner fails. */
  #put (messages: readonly RawSend[], topics: readonly KnownTopic[]): Placed[] {
    for (let i = 0; i < messages.length; i++) this.#check(messages[i]!, topics[i]!)
    const partitions = messages.map((message, i) => this.#choice.chosenByProgram(topics[i]!, message))
    const nowMs = systemClock.wallMs()
    return messages.map((message, i) => this.#append(message, topics[i]!, partitions[i], nowMs))
  }

  #check (message: RawSend, topic: KnownTopic): void {
    const { bytesMax } = topic
    // Skip measuring the exact size if the message fits even at the UTF-8 worst case of three bytes per code unit. Also
    // skip it with compression, which may make an oversized message fit.
    if (sizeOf(message) * 3 <= bytesMax || this.#options.settings.compression !== 'none') return
    const bytes = Buffer.byteLength(message.key ?? '') + Buffer.byteLength(message.value ?? '')
    if (bytes <= bytesMax) return
    message[groupTurn]?.fail() // the next call may fill a batch and send it, before this one rejects
    throw tooLargeFor(topic, bytes)
  }

  #append (message: RawSend, topic: KnownTopic, partition: number | undefined, nowMs: number): Placed {
    const { value, headers } = message
    const { partitioner } = this.#options.settings
    const key = typeof message.key === 'string' ? Buffer.from(message.key) : message.key ?? null
    const chosen = partition ?? this.#choice.choose(topic, key)
    const timestampMs = namedTimestamp(message, partitioner) ?? nowMs
    const block = headers === undefined ? undefined : this.#headers.fill(message)
    const accumulator = this.#options.accumulatorOf(topic, chosen)
    const delays = block !== undefined && (topic.idTtlMs ?? 0) > 0 && hasDelayHeader(message)
    let queued = accumulator.filling
    if (
      (queued.batch.hasDelayHeaders !== delays && queued.batch.count > 0) ||
      queued.batch.signals?.length === attachedConditionsMax || !queued.batch.append(key, value, timestampMs, block)
    ) {
      queued = accumulator.next()
      queued.batch.append(key, value, timestampMs, block)
    }
    queued.batch.hasDelayHeaders = delays
    // A condition travels with its message only if it may act in that partition, as the message is stored.
    const own = message[condition]
    if (own?.topic === topic.name && own.waits !== true) queued.batch.attach(own)
    if (message[groupTurn] !== undefined) (queued.batch.turns ??= []).push(message[groupTurn])
    return { queued, sent: { topic: topic.name, partition: chosen, offset: queued.batch.count - 1 } }
  }
}

/** The estimated bytes of memory per message of a waiting `sendBatch` call, excluding its key and value. */
const placedBytes = 100
export const sizeOf = ({ key, value }: RawSend): number => (key?.length ?? 0) + (value?.length ?? 0)

/** Waits for the responses to the messages' batches, and returns each message's offset or error. */
async function locate (
  placed: readonly Placed[]
): Promise<{ results: Array<SentMessage | Error>, hasFailed: boolean }> {
  const results: Array<SentMessage | Error> = []
  let hasFailed = false
  let last: Placed['queued'] | undefined
  let response: BatchResponse | Error = -1
  for (const { queued, sent } of placed) {
    if (queued !== last) response = queued.result ?? await queued.response.catch(asError)
    last = queued
    const offset = typeof response === 'number'
      ? offsetFrom(response, sent.offset)
      : isError(response)
      ? response
      : await offsetIn(response, sent.offset).catch(asError)
    if (typeof offset === 'number') sent.offset = offset
    else hasFailed = true
    results.push(typeof offset === 'number' ? sent : offset)
  }
  return { results, hasFailed }
}

/**
 * Returns the results if all succeeded.
 * @throws SendBatchError  if one of several messages failed; a single message's error is thrown as it is
 */
export function allSent (results: ReadonlyArray<SentMessage | Error>): SentMessage[] {
  if (results.some(result => isError(result))) {
    throw results.length === 1 ? results[0] : new SendBatchError(results)
  }
  return results as SentMessage[]
}

export const asError = (error: Error): Error => error
const offsetFrom = (baseOffset: number, index: number): number => baseOffset < 0 ? -1 : baseOffset + index

/** Returns the offset of a message in a batch that may have been split. */
async function offsetIn (response: BatchResponse, index: number): Promise<number> {
  if (typeof response === 'number') return offsetFrom(response, index)
  const { first, count, second, places } = response
  index = places?.[index] ?? index
  return index < count ? await offsetIn(await first, index) : await offsetIn(await second, index - count)
}
