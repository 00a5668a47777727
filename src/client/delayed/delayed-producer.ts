/** The public API for delayed messages. It validates arguments, and the first call loads the implementation. */
import { delayLevels } from '../../protocol/domain/delay-levels.ts'
import { scheduleNameProblem } from '../../protocol/domain/schedules/timing.ts'
import { copyArgument } from '../../base/copy-argument.ts'
import {
  allowedDuration,
  allowedMoment,
  type Bytes,
  type CallOptions,
  type Duration,
  durationMs,
  momentMs,
  optionsProblem,
  type PointInTime,
  type ProduceMessage,
  type RawMessage,
  requireKnownOptions,
  requireMoment,
  requireObject,
  requireTopic,
  topicProblem,
  unlessAborted
} from '../arguments.ts'
import { checkedDelay, conditionNames, type Delay, type DelayConditions, keyProblem } from './delay-conditions.ts'
import type { DelayedMessage, DelayedStats, NamedDelay, OutcomeListener, SentDelayed } from './delayed-message.ts'
import type { DelayedReports } from './delayed-list.ts'
import type { DelayedMessages } from './delayed-messages.ts'
import type { DelayedWriter } from './delayed-writer.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import type { LazyParts } from '../producer/lazy-parts.ts'
import { nameFieldsProblem } from './immediate-condition.ts'
import { parseMessageId } from './message-id.ts'
import type { OutcomePoller } from './outcome-poller.ts'
import { delivery, messageToSendProblem, produceFields } from '../producer/message-to-send.ts'
import { checkedMessage, type OutgoingMessage } from '../producer/outgoing-message.ts'
import { type AnySerializers, checkSerializers, serialized, type SerializerOptions } from '../producer/serializers.ts'
import { type ScheduleTiming, timingOf } from '../schedule-timing.ts'
import type { MessageSchedules } from '../schedules/message-schedules.ts'
import type { Schedule, ScheduleName, ScheduleWithMessage } from '../schedules/schedule.ts'
import { copyMessage } from '../producer/copy-message.ts'

/** One of the predefined delays, given by its duration or by its level from 1 to 18. */
export type DelayLevel =
  typeof delayLevels[number] |
  1 |
  2 |
  3 |
  4 |
  5 |
  6 |
  7 |
  8 |
  9 |
  10 |
  11 |
  12 |
  13 |
  14 |
  15 |
  16 |
  17 |
  18

/** Options of `client.delayedProducer`. */
export interface DelayedProducerOptions<Key = Bytes, Value = Bytes> extends SerializerOptions<Key, Value> {
  /**
   * Called once for each message that this producer has sent, when it is delivered or ends otherwise, for example by
   * being cancelled. The client tracks these messages only in memory, so the calls stop when it is closed. Work that
   * must not be missed belongs in a consumer.
   */
  readonly onOutcome?: OutcomeListener | undefined
}

/** Options of the calls that take a message and its delay as separate arguments. */
export interface DelayOptions extends DelayConditions, CallOptions {}

/** Options of `delayedProducer.query`. */
export interface QueryOptions extends CallOptions {
  /** Whether to return the key, value and headers, which the broker reads from its disk; true by default. */
  readonly content?: boolean | undefined
}

/** Options of `delayedProducer.list`. */
export interface ListOptions extends CallOptions {
  readonly topic: string
  /** Lists only messages that are due at or after this time. */
  readonly from?: PointInTime | undefined
  /** Lists only messages that are due before this time. */
  readonly until?: PointInTime | undefined
}

/** Options of `delayedProducer.stats`. */
export interface DelayedStatsOptions extends CallOptions {
  /** The topic to count; all topics by default. */
  readonly topic?: string | undefined
}

/** Options of `delayedProducer.listSchedules`. */
export interface ListSchedulesOptions extends CallOptions {
  /** The topic to list; by default all topics that the client may read. */
  readonly topic?: string | undefined
}

/** The lazily loaded implementation of a {@link DelayedProducer}. */
export interface DelayedParts {
  readonly writer: DelayedWriter
  readonly messages: DelayedMessages
  readonly reports: DelayedReports
  readonly schedules: MessageSchedules
  readonly outcomes: OutcomePoller
}

/** Manages delayed messages, and schedules that send a message repeatedly. Every failure is a `RingMQError`. */
export class DelayedProducer<Key = Bytes, Value = Bytes> {
  readonly #parts: LazyParts<DelayedParts>
  readonly #serializers: AnySerializers | undefined
  readonly #onOutcome: OutcomeListener | undefined

  /** Get an instance from `client.delayedProducer()`. @internal */
  constructor (parts: LazyParts<DelayedParts>, serializers?: AnySerializers, onOutcome?: OutcomeListener) {
    this.#parts = parts
    this.#serializers = serializers
    this.#onOutcome = onOutcome
  }

  /** Returns a producer with these options that shares this producer's batches. @internal */
  withOptions<K, V> (options: DelayedProducerOptions<K, V> | undefined): DelayedProducer<K, V> {
    const { serializers, onOutcome } = options ?? {}
    if (onOutcome !== undefined && typeof onOutcome !== 'function') {
      throw invalidArgument('onOutcome', onOutcome, 'a function')
    }
    if (serializers === undefined && onOutcome === undefined) {
      return this as DelayedProducer<never, never> as DelayedProducer<K, V>
    }
    return new DelayedProducer(
      this.#parts,
      serializers === undefined ? undefined : checkSerializers(serializers),
      onOutcome
    )
  }

  /**
   * Sends a delayed message as `producer.send` does, and reports how it ends to this producer's `onOutcome`.
   *
   * @example const { id } = await delayed.send({ topic: 'orders', value: 'check payment', delay: '30m' })
   */
  async send (message: OutgoingMessage<Key, Value>): Promise<SentDelayed> {
    const checked = checkedMessage(serialized(message, this.#serializers), 'key')
    const delay = checked[delivery]
    if (delay === undefined) throw invalidArgument('delay', delay, `a Date, or ${allowedDuration}`)
    return await this.#sendOnceLoaded(checked, delay)
  }

  /** Takes one of the predefined delays. @prefer Producer.send */
  produceDelayed (
    message: ProduceMessage<Key, Value>,
    level: DelayLevel,
    options?: DelayOptions
  ): Promise<SentDelayed> {
    const number = typeof level === 'number' ? level : delayLevels.indexOf(level) + 1
    if (delayLevels[number - 1] === undefined) {
      const allowed = `1 to 18, or one of ${delayLevels.join(', ')}; producer.send takes any other delay`
      return Promise.reject(invalidArgument('level', level, allowed))
    }
    return this.#put(message, 'ringmq-delay-level', number, options)
  }

  /** @prefer Producer.send */
  produceDelayedAt (
    message: ProduceMessage<Key, Value>,
    at: PointInTime,
    options?: DelayOptions
  ): Promise<SentDelayed> {
    const atMs = momentMs(at)
    if (atMs === undefined) return Promise.reject(invalidArgument('at', at, allowedMoment))
    return this.#put(message, 'ringmq-deliver-at', atMs, options)
  }

  /** @prefer Producer.send */
  produceDelayedAfter (
    message: ProduceMessage<Key, Value>,
    delay: Duration,
    options?: DelayOptions
  ): Promise<SentDelayed> {
    const delayMs = durationMs(delay)
    if (delayMs === undefined) return Promise.reject(invalidArgument('delay', delay, allowedDuration))
    return this.#put(message, 'ringmq-delay-ms', delayMs, options)
  }

  /** @prefer Producer.send */
  sendDelayed (
    message: ProduceMessage<Key, Value>,
    deliveryTime: PointInTime,
    options?: DelayOptions
  ): Promise<SentDelayed> {
    return this.produceDelayedAt(message, deliveryTime, options)
  }

  /**
   * Returns the current state of a message. While the message is pending, a client that may read the topic also gets
   * its key, value and headers.
   *
   * @example const { state, due, value } = await delayed.query(id)
   */
  query (id: string, options?: QueryOptions): Promise<DelayedMessage> {
    return this.queryNamed(id, options)
  }

  /**
   * Cancels a message. The returned state is `cancelled` on success, and otherwise says how the message had already
   * ended.
   *
   * @example const { state } = await delayed.cancel(id)
   */
  cancel (id: string, options?: CallOptions): Promise<DelayedMessage> {
    return this.cancelNamed(id, options)
  }

  /**
   * Changes a message's delivery time. The returned state is `waiting` on success, and otherwise says how the message
   * had already ended. A message that was sent with `hold` and is not yet released stays unchanged. As in a send,
   * a past time delivers the message at once.
   *
   * @example await delayed.reschedule(id, Date.now() + 60_000)
   */
  reschedule (id: string, at: PointInTime, options?: CallOptions): Promise<DelayedMessage> {
    return this.rescheduleNamed(id, at, options)
  }

  /**
   * Releases a message that was sent with `hold`, so that its delay starts now. The returned state is `waiting` on
   * success, even if the message was released before, and otherwise says how it had already ended.
   * @throws RingMQError  INVALID_ARGUMENT if the message waits, but was never held
   *
   * @example const { state, due } = await delayed.release(id)
   */
  release (id: string, options?: CallOptions): Promise<DelayedMessage> {
    return this.releaseNamed(id, options)
  }

  /**
   * Like `query`, but also takes a topic and a `delayName`.
   * @example const { state, due, value } = await delayed.queryNamed({ topic: 'orders', delayName: 'expiry-17' })
   */
  queryNamed (message: NamedDelay | string, options?: QueryOptions): Promise<DelayedMessage> {
    const { content = true } = options ?? {}
    if (typeof content !== 'boolean') return Promise.reject(invalidArgument('content', content, 'true or false'))
    return this.#request(content ? 'read' : 'query', message, undefined, options, queryOptionNames)
  }

  /**
   * Like `cancel`, but also takes a topic and a `delayName`. It waits for an open transaction that uses the name.
   * @throws RingMQError  OUTCOME_UNKNOWN if a response was lost, and the broker has forgotten how the message ended
   * @example const { state } = await delayed.cancelNamed({ topic: 'orders', delayName: 'expiry-17' })
   */
  cancelNamed (message: NamedDelay | string, options?: CallOptions): Promise<DelayedMessage> {
    return this.#request('cancel', message, undefined, options)
  }

  /**
   * Like `reschedule`, but also takes a topic and a `delayName`.
   * @example await delayed.rescheduleNamed({ topic: 'orders', delayName: 'expiry-17' }, Date.now() + 60_000)
   */
  rescheduleNamed (message: NamedDelay | string, at: PointInTime, options?: CallOptions): Promise<DelayedMessage> {
    const atMs = momentMs(at)
    if (atMs === undefined) return Promise.reject(invalidArgument('at', at, allowedMoment))
    return this.#request('reschedule', message, atMs, options)
  }

  /**
   * Like `release`, but also takes a topic and a `delayName`.
   * @example await delayed.releaseNamed({ topic: 'orders', delayName: 'expiry-17' })
   */
  releaseNamed (message: NamedDelay | string, options?: CallOptions): Promise<DelayedMessage> {
    return this.#request('release', message, undefined, options)
  }

  /**
   * Lists the waiting and held messages of a topic in order of their due time.
   *
   * @example for await (const { id, due } of delayed.list({ topic: 'orders' })) console.log(id, due)
   */
  async *list (options: ListOptions): AsyncGenerator<DelayedMessage, void, undefined> {
    const { topic, from, until, signal } = options ?? {}
    requireTopic(topic)
    requireKnownOptions(options, listOptionNames)
    const range = {
      fromMs: from === undefined ? 0 : requireMoment('from', from),
      untilMs: until === undefined ? -1 : requireMoment('until', until)
    }
    const messages = await this.#use(signal, async ({ reports }) => reports.list(topic, range))
    for (;;) {
      const { done, value } = await unlessAborted(signal, () => messages.next())
      if (done === true) return
      yield value
    }
  }

  /**
   * Counts the delayed messages of a topic, or of all topics.
   *
   * @example const { pending, nextDue } = await delayed.stats({ topic: 'orders' })
   */
  async stats (options: DelayedStatsOptions = {}): Promise<DelayedStats> {
    const { topic, signal } = checkedTopicOptions(options)
    return await this.#use(signal, ({ reports }) => reports.stats(topic))
  }

  /**
   * Creates or replaces a schedule, which delivers the message once in each run, with the headers `ringmq-schedule`
   * (the name) and `ringmq-tick` (the run's time in milliseconds since 1970). If its timing is unchanged, no run is
   * lost or repeated, so every instance of a program may call this when it starts.
   *
   * Unless the message names a `partition`, an existing schedule stays in its partition. A new one goes to that of the
   * message's key, or without a key to partition 0.
   *
   * @param name  1 to 200 bytes. It names one schedule of the topic, whatever the key is
   *
   * @example
   * const timing = { cron: '0 9 * * *', timeZone: 'Europe/Berlin' }
   * await delayed.setSchedule('report', { topic: 'reports', value: 'go' }, timing)
   */
  async setSchedule (
    name: string,
    message: Omit<ProduceMessage<Key, Value>, 'timestamp'>,
    timing: ScheduleTiming,
    options?: CallOptions
  ): Promise<Schedule> {
    const raw: RawMessage = serialized(message, this.#serializers)
    const problem = nameProblem(name) ?? messageToSendProblem(raw, 'key', scheduleFields) ??
      optionsProblem(options, callOptionNames)
    if (problem !== undefined) throw problem
    const checked = timingOf(timing, 'messages')
    const copy = copyMessage(raw)
    return await this.#use(options?.signal, ({ schedules }) => schedules.set(name, copy, checked))
  }

  /**
   * Deletes a schedule. It does not run after the call has returned.
   * @returns false if there is no such schedule
   *
   * @example await delayed.deleteSchedule({ topic: 'reports', name: 'report' })
   */
  async deleteSchedule (schedule: ScheduleName, options?: CallOptions): Promise<boolean> {
    return await this.#withSchedule(schedule, options, (all, name) => all.delete(name))
  }

  /**
   * Returns a schedule with its message, or undefined if there is none.
   *
   * @example console.log(String((await delayed.getSchedule({ topic: 'reports', name: 'report' }))?.value))
   */
  async getSchedule (schedule: ScheduleName, options?: CallOptions): Promise<ScheduleWithMessage | undefined> {
    return await this.#withSchedule(schedule, options, (all, name) => all.find(name))
  }

  /**
   * Pauses a schedule. Runs that fall due during the pause are skipped. Calling `setSchedule` does not resume it.
   * @throws RingMQError  NOT_FOUND
   *
   * @example await delayed.pauseSchedule({ topic: 'reports', name: 'report' })
   */
  async pauseSchedule (schedule: ScheduleName, options?: CallOptions): Promise<void> {
    await this.#setPaused(schedule, true, options)
  }

  /**
   * Lets a paused schedule go on with its next run.
   * @throws RingMQError  NOT_FOUND
   *
   * @example await delayed.resumeSchedule({ topic: 'reports', name: 'report' })
   */
  async resumeSchedule (schedule: ScheduleName, options?: CallOptions): Promise<void> {
    await this.#setPaused(schedule, false, options)
  }

  /**
   * Sends a schedule's message now, even if the schedule is paused. The time of its next run does not change.
   * @returns the message's offset in each partition that has the schedule
   * @throws RingMQError  NOT_FOUND
   *
   * @example await delayed.triggerSchedule({ topic: 'reports', name: 'report' })
   */
  async triggerSchedule (
    schedule: ScheduleName,
    options?: CallOptions
  ): Promise<Array<{ partition: number, offset: number }>> {
    const sent = await this.#withSchedule(schedule, options, (all, name) => all.trigger(name))
    if (sent.length === 0) throw noSchedule(schedule)
    return sent
  }

  /**
   * Lists schedules by topic, partition and name.
   *
   * @example for (const { name, nextRuns } of await delayed.listSchedules()) console.log(name, nextRuns[0]?.localTime)
   */
  async listSchedules (options: ListSchedulesOptions = {}): Promise<Schedule[]> {
    const { topic, signal } = checkedTopicOptions(options)
    return await this.#use(signal, ({ schedules }) => schedules.list(topic))
  }

  async #setPaused (schedule: ScheduleName, isPaused: boolean, options: CallOptions | undefined): Promise<void> {
    await this.#withSchedule(schedule, options, async (all, name) => {
      if (!await all.setPaused(name, isPaused)) throw noSchedule(name)
    })
  }

  async #withSchedule<T> (
    schedule: ScheduleName,
    options: CallOptions | undefined,
    call: (schedules: MessageSchedules, name: ScheduleName) => Promise<T>
  ): Promise<T> {
    requireObject('schedule', schedule, "{ topic: 'reports', name: 'report' }")
    const problem = topicProblem(schedule.topic) ?? nameProblem(schedule.name) ??
      // A listed schedule may stand for its name.
      ('timing' in schedule ? undefined : optionsProblem(schedule, ['topic', 'name', 'partition'])) ??
      optionsProblem(options, callOptionNames)
    if (problem !== undefined) throw problem
    const name = copyArgument(schedule)
    return await this.#use(options?.signal, ({ schedules }) => call(schedules, name))
  }

  /** Validates and sends a message. It is not async, to save a promise on a path run up to 100,000 times a second. */
  #put (
    given: ProduceMessage<Key, Value>,
    header: Delay['header'],
    value: number,
    options: DelayOptions | undefined
  ): Promise<SentDelayed> {
    let message: RawMessage
    let delay: Delay = { header, value }
    try {
      message = serialized(given, this.#serializers)
      const problem = messageToSendProblem(message, 'key', produceFields) ?? optionsProblem(options, delayOptionNames)
      if (problem !== undefined) throw problem
      if (options !== undefined) delay = checkedDelay(message, delay, options, 'key')
    } catch (problem) {
      return Promise.reject(problem)
    }
    const { loaded } = this.#parts
    if (loaded !== undefined && options?.signal === undefined) return this.#send(loaded, message, delay)
    return unlessAborted(options?.signal, () => this.#sendOnceLoaded(message, delay))
  }

  #sendOnceLoaded (given: RawMessage, delay: Delay): Promise<SentDelayed> {
    const message = this.#parts.loaded === undefined ? copyMessage(given) : given
    return this.#parts.use(parts => this.#send(parts, message, delay))
  }

  #send ({ writer, outcomes }: DelayedParts, message: RawMessage, delay: Delay): Promise<SentDelayed> {
    return this.#onOutcome === undefined
      ? writer.put(message, delay)
      : outcomes.follow(writer, message, delay, this.#onOutcome)
  }

  #request (
    action: 'query' | 'read' | 'cancel' | 'reschedule' | 'release',
    name: NamedDelay | string,
    dueMs: number | undefined,
    options: CallOptions | undefined,
    optionNames: readonly string[] = callOptionNames
  ): Promise<DelayedMessage> {
    const place = typeof name === 'string' ? parseMessageId(name) : { topic: name?.topic, delayName: name?.delayName }
    if (place === undefined) return Promise.reject(invalidArgument('id', name, allowedId))
    const problem = ('topic' in place ? delayNameProblem(place) ?? nameFieldsProblem(name as NamedDelay) : undefined) ??
      optionsProblem(options, optionNames)
    if (problem !== undefined) return Promise.reject(problem)
    const { loaded } = this.#parts
    if (loaded !== undefined && options?.signal === undefined) return loaded.messages.request(action, place, dueMs)
    return this.#use(options?.signal, ({ messages }) => messages.request(action, place, dueMs))
  }

  #use<T> (signal: AbortSignal | undefined, call: (parts: DelayedParts) => Promise<T>): Promise<T> {
    return unlessAborted(signal, () => this.#parts.use(call))
  }
}

const byName = 'pass { topic, delayName } to queryNamed, cancelNamed, rescheduleNamed or releaseNamed'
const allowedId = `the id of a delayed message, such as 4f1c22ab-0-17; for a name, ${byName}`
const callOptionNames = ['signal'] as const satisfies ReadonlyArray<keyof CallOptions>
const queryOptionNames = ['content', 'signal'] as const satisfies ReadonlyArray<keyof QueryOptions>
const delayOptionNames = [...conditionNames, 'signal']
const listOptionNames = ['topic', 'from', 'until', 'signal'] as const satisfies ReadonlyArray<keyof ListOptions>
const scheduleFields = produceFields.filter(name => name !== 'timestamp')

function checkedTopicOptions (options: DelayedStatsOptions): DelayedStatsOptions {
  requireObject('options', options, "{ topic: 'orders' }")
  requireKnownOptions(options, ['topic', 'signal'])
  if (options.topic !== undefined) requireTopic(options.topic)
  return options
}

function nameProblem (name: unknown): RingMQError | undefined {
  const isGood = typeof name === 'string' && scheduleNameProblem(name) === undefined
  return isGood ? undefined : invalidArgument('name', name, 'a text of 1 to 200 bytes')
}

function delayNameProblem ({ topic, delayName }: NamedDelay): RingMQError | undefined {
  return delayName === undefined
    ? new RingMQError('INVALID_ARGUMENT', `a delayed message is found only by its id or its delayName: ${byName}`)
    : topicProblem(topic) ?? keyProblem('delayName', delayName)
}

const noSchedule = ({ topic, name }: ScheduleName): RingMQError =>
  new RingMQError('NOT_FOUND', `topic ${topic} has no schedule ${JSON.stringify(name)}`)
