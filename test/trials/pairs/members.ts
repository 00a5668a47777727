/** The consumers of one group of a program. Their handlers react as the messages say, and record each call. */
import type {
  ConsumedMessage,
  Consumer,
  MessageContext,
  RingMQ,
  RingMQError,
  WorkContext
} from '../../../src/client/index.ts'
import type { GroupHistory, Handling, History, Member } from './history.ts'
import type { Host } from './host.ts'
import { pattern, postponeMs, type Reaction, type TopicName } from './program.ts'

/** A transactional consumer sends the index of each of its calls to this topic, with its group as the key. */
export const receiptTopic = 'receipts'
export const idOf = ({ headers }: ConsumedMessage): number => Number(headers.id)

type Controls = Pick<Consumer, 'pause' | 'resume' | 'seek'>
type Context = (WorkContext & { readonly postpone?: undefined }) | MessageContext

interface Running {
  readonly member: Member
  readonly client: RingMQ
  /** Share consumers have none. */
  controls?: Controls
}

const quickMs = 5
const slowMs = 1500
const pauseMs = 2000
/** Plain and transactional consumers stop after their last retry, which no message of a program reaches. */
const retries = 1000

export class Members {
  readonly name: string
  readonly history: GroupHistory
  readonly #host: Host
  readonly #all: History
  readonly #running: Running[] = []
  readonly #callCounts = new Map<number, number>()

  constructor (host: Host, all: History, index: number) {
    this.#host = host
    this.#all = all
    this.history = all.groups[index]!
    this.name = `group-${index}`
  }

  get count (): number {
    return this.#running.length
  }

  start (): void {
    const member: Member = { beganMs: this.#host.nowMs, endedMs: Infinity, pauses: [] }
    const running = { member, client: this.#host.connect() }
    this.history.members.push(member)
    this.#running.push(running)
    this.#consume(running).catch(({ code, message, stack }: RingMQError) => {
      member.error = { code, message }
      this.#note(`has stopped: ${stack}`)
    })
  }

  async stop (): Promise<void> {
    const oldest = this.#running.shift()
    if (oldest === undefined) return
    await oldest.client.close()
    oldest.member.endedMs = this.#host.nowMs
  }

  setPaused (isPaused: boolean, topic?: string, partition?: number, among = this.#running): void {
    for (const { member, controls } of among) {
      if (controls === undefined) continue
      member.pauses.push({ atMs: this.#host.nowMs, isPaused, topic, partition })
      controls[isPaused ? 'pause' : 'resume'](topic, partition)
    }
  }

  /** Returns whether a member has the partition. */
  async seek (topic: TopicName, partition: number, offset: number): Promise<boolean> {
    for (const { controls } of this.#running) {
      const isAssigned = await controls?.seek(topic, partition, offset).then(() => true, (error: RingMQError) => {
        if (error.code !== 'NOT_ASSIGNED') throw error
      })
      if (isAssigned === true) return true
    }
    return false
  }

  async #consume (running: Running): Promise<void> {
    const { client } = running
    const { group } = this.history
    const { kind, start, groupProtocol, concurrency, orderBy, mode, initialDelay, maxDelay, maxRetries } = group
    const onError = (error: unknown): void => this.#note(`onError: ${error}`)
    const common = { group: this.name, start, onError }
    const options = {
      ...common,
      groupProtocol,
      maxMessages: group.maxMessages,
      topics: group.topics.map(one => one === 'pattern' ? pattern : one)
    }
    const { timeout, backOff: ms } = group
    const policy = given({
      retries: group.retries,
      timeout,
      backOff: group.isBackOffFixed === true && ms !== undefined ? () => ms : ms
    })
    const handle = async (message: ConsumedMessage, context: Context): Promise<void> =>
      await this.#react(running, [message], this.#begin(running, [message]), context)
    if (kind === 'share') {
      const topics = group.topics as TopicName[]
      return await client.shareConsumer({ ...common, ...policy, topics, orderBy }).run(handle, { concurrency })
    }
    if (kind === 'retrying') {
      const retry = given({ mode, initialDelay, maxDelay, maxRetries })
      const consumer = running.controls = client.retryingConsumer({ ...options, ...policy, retry })
      return await consumer.forEach(handle, { concurrency })
    }
    if (kind === 'transactional') {
      const consumer = running.controls = client.transactionalConsumer({ ...options, retries })
      return await consumer.run(async (messages, transaction, context) => {
        const calls = this.#begin(running, messages)
        for (const call of calls) {
          transaction.send({ topic: receiptTopic, key: this.name, value: String(this.history.events.indexOf(call)) })
        }
        await this.#react(running, messages, calls, context)
      })
    }
    const consumer = running.controls = client.consumer({ ...options, retries })
    if (kind === 'each') return await consumer.forEach(handle, { concurrency, orderBy })
    await consumer.run(async (messages, context) =>
      await this.#react(running, messages, this.#begin(running, messages), context)
    )
  }

  #begin ({ member }: Running, messages: ReadonlyArray<ConsumedMessage & { readonly attempt?: number }>): Handling[] {
    const calls = messages.map((message): Handling => ({
      is: 'handling',
      id: idOf(message),
      member,
      place: `${message.topic}/${message.partition}/${message.offset}`,
      attempt: message.attempt,
      beganMs: this.#host.nowMs,
      endedMs: Infinity,
      outcome: 'undone'
    }))
    this.history.events.push(...calls)
    return calls
  }

  /** A batch reacts as the first of its messages that has a reaction left. */
  async #react (
    running: Running,
    messages: readonly ConsumedMessage[],
    calls: Handling[],
    context: Context
  ): Promise<void> {
    const host = this.#host
    const { timeout } = this.history.group
    const reactionTo = (message: ConsumedMessage): Reaction | undefined =>
      this.#all.sends[idOf(message)]!.message.reactions?.[this.#callCounts.get(idOf(message)) ?? 0]
    const message = messages.find(reactionTo) ?? messages[0]!
    const reaction = reactionTo(message)
    this.#callCounts.set(idOf(message), (this.#callCounts.get(idOf(message)) ?? 0) + 1)
    const end = (outcome: Handling['outcome']): void => {
      const pauseCount = running.member.pauses.length
      for (const call of calls) Object.assign(call, { outcome, endedMs: host.nowMs, pauseCount })
      this.#note(outcome, calls)
    }
    this.#note(`member ${this.history.members.indexOf(running.member)} begins`, calls)
    if (reaction === 'permanent' && context.postpone !== undefined) {
      end('permanent')
      throw new host.sdk.PermanentError('bad data')
    }
    if (reaction === 'postpone' && context.postpone !== undefined) {
      end('postponed')
      return await context.postpone(postponeMs)
    }
    const hangs = reaction === 'hang' && timeout !== undefined
    const signal = !('cutoff' in (context as object))
      ? Reflect.get(context, 'signal') as AbortSignal
      : AbortSignal.any([context.cutoff, host.interruptionOf(message) ?? context.cutoff])
    if (hangs) await host.sleep(10 * timeout, signal)
    else await host.sleep(reaction === 'slow' || reaction === 'slow-throw' ? slowMs : quickMs)
    if (reaction === undefined || reaction === 'slow' || (hangs && !signal.aborted)) return end('done')
    const isLate = hangs && host.nowMs - calls[0]!.beganMs > timeout - 1
    const isUndone = calls.length > 1 || (signal.aborted && !isLate)
    if (reaction === 'pause') {
      this.setPaused(true, message.topic, message.partition, [running])
      host.sleep(pauseMs).then(() => this.setPaused(false, message.topic, message.partition, [running]))
    }
    end(isUndone ? 'undone' : 'failed')
    throw new Error('the handler has failed')
  }

  #note (text: string, calls: readonly Handling[] = []): void {
    const names = calls.map(({ id, place, attempt }) => ` #${id} at ${place}${attempt ? ` attempt ${attempt}` : ''}`)
    this.#all.lines.push(`${this.#host.nowMs.toFixed(1)}   ${this.name} ${text}${names.join()}`)
  }
}

/** Leaves out the options that are undefined, since earlier releases refuse some of their names. */
const given = <T extends object>(options: T): T =>
  Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as T
