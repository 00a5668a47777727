/** Carries out a program with the SDK's public calls, and records its history. It judges nothing. */
import type {
  ConsumedMessage,
  DeadLetter,
  Isolation,
  RingMQ,
  RingMQError,
  Transaction as Open
} from '../../../src/client/index.ts'
import { beginningMs } from '../../sim/broker-clock.ts'
import type { Entry, History, Send, Topic, Transaction } from './history.ts'
import type { Host } from './host.ts'
import { idOf, Members, receiptTopic } from './members.ts'
import { type Message, type Program, reads, shown, type Step, type TopicName, topicNames } from './program.ts'
import { lettersSoFar } from '../../support/dead-letters.ts'

const membersMax = 2
/** No consumer waits this long for anything: not for a back-off, nor to notice a topic or a partition. */
const quietMsMax = 400_000
const lookMs = 3000

export const newHistory = ({ groups }: Program, warnings: readonly string[]): History => ({
  topics: [],
  sends: [],
  groups: groups.map(group => ({ group, members: [], events: [], letters: [] })),
  warnings,
  disturbances: [],
  lines: []
})

export class Execution {
  readonly #host: Host
  readonly #program: Program
  readonly #history: History
  /** The producers do not share the operator's client, so they must find out about changed topics by themselves. */
  readonly #shop: RingMQ
  readonly #operator: RingMQ
  readonly #groups: readonly Members[]
  #open: { record: Transaction, transaction: Open, end: (commits: boolean) => Promise<Error | undefined> } | undefined

  constructor (host: Host, program: Program, history: History) {
    this.#host = host
    this.#program = program
    this.#history = history
    this.#shop = host.connect()
    this.#operator = host.connect()
    this.#groups = program.groups.map((_, index) => new Members(host, history, index))
  }

  /** @param hasWork  whether the groups still owe a call of a handler, by the history so far */
  async run (hasWork: () => boolean): Promise<void> {
    const [host, history] = [this.#host, this.#history]
    const hasReceipts = this.#program.groups.some(({ kind }) => kind === 'transactional')
    if (hasReceipts) await this.#operator.admin().createTopic({ name: receiptTopic })
    for (const step of this.#program.steps) await this.#take(step)
    await this.#take({ do: 'commit' })
    for (const [group, members] of this.#groups.entries()) {
      await this.#take({ do: members.count === 0 ? 'start' : 'resume', group })
    }
    const dueMs = history.sends.map(({ message: { delay = 0, hold = 0 }, endedMs }) => endedMs + hold + delay)
    await host.sleep(Math.max(host.nowMs, ...dueMs) + lookMs - host.nowMs)
    for (const topic of history.topics) if (topic.endedMs === Infinity) topic.entries = await this.#entriesOf(topic)
    const eventCount = (): number => history.groups.flatMap(({ events }) => events).length
    for (let quietMs = 0, isBusy = true; isBusy && quietMs < quietMsMax;) {
      const count = eventCount()
      await host.sleep(lookMs)
      if (hasReceipts) await this.#readReceipts()
      quietMs = eventCount() > count ? 0 : quietMs + lookMs
      isBusy = quietMs === 0 || hasWork()
    }
    for (const members of this.#groups) {
      while (members.count > 0) await members.stop()
      for (const topic of topicNames) {
        const letters = await this.#lettersOf(members, topic)
        members.history.letters.push(...letters.map(letter => ({ id: idOf(letter), attempts: letter.attempts })))
      }
    }
    if (hasReceipts) await this.#readReceipts()
    await Promise.all([this.#shop.close(), this.#operator.close()])
  }

  async #take (step: Step): Promise<void> {
    const [host, { sends, disturbances }] = [this.#host, this.#history]
    const [sendCount, warningCount] = [sends.length, host.warnings.length]
    this.#note(shown(step))
    if (step.do !== 'send' && step.do !== 'sleep') disturbances.push(host.nowMs)
    host.forgetWarnings()
    await this.#carryOut(step)
    const warnings = host.warnings.slice(warningCount)
    for (const warning of warnings) this.#note(`  warning: ${warning}`)
    for (const send of sends.slice(sendCount)) send.warnings = warnings
    if (step.do === 'grow') this.#find(step.topic)?.warnings.push(...warnings)
  }

  /** A step does nothing if its topic, transaction or member is missing, so that any step can be left out. */
  async #carryOut (step: Step): Promise<unknown> {
    const host = this.#host
    const admin = this.#operator.admin()
    const topic = 'topic' in step ? this.#find(step.topic) : undefined
    const members = this.#groups['group' in step ? step.group : 0]!
    switch (step.do) {
      case 'send': {
        const { do: _, ...message } = step
        return await this.#send(await this.#ensure(step.topic), message)
      }
      case 'crowd':
        for (const message of step.messages) await this.#ensure(message.topic)
        return await Promise.all(Array.from({ length: step.customers }, async (_, customer) => {
          await host.sleep(1 + customer * 0.7)
          for (const message of step.messages) {
            await this.#send(this.#find(message.topic)!, ofCustomer(message, customer))
          }
        }))
      case 'cancel': {
        if (topic === undefined) return
        const [{ delayName }, beganMs] = [step, host.nowMs]
        const { state } = await this.#shop.delayedProducer().cancelNamed({ topic: topic.name, delayName })
        return topic.calls.push({ is: 'cancel', delayName, state, beganMs, endedMs: host.nowMs })
      }
      case 'commit': {
        const error = await this.#open?.end(true)
        if (error !== undefined) throw error
        return
      }
      case 'abort':
        return await this.#open?.end(false)
      case 'sleep':
        return await host.sleep(step.ms)
      case 'grow':
        topic?.sizes.push(topic.sizes.at(-1)! + 1)
        return topic && await admin.addPartitions(topic.name, topic.sizes.at(-1)!, { force: true })
      case 'delete':
        if (topic === undefined) return
        topic.endedMs = host.nowMs
        topic.entries = await this.#entriesOf(topic)
        return await admin.deleteTopic(topic.name)
      case 'start':
        if (members.count === membersMax) return
        for (const name of members.history.group.topics) if (name !== 'pattern') await this.#ensure(name)
        return members.start()
      case 'stop':
        return await members.stop()
      case 'pause':
      case 'resume':
        if (step.topic !== undefined && !reads(members.history.group, step.topic)) return
        return members.setPaused(step.do === 'pause', step.topic, step.partition)
      case 'seek': {
        if (topic === undefined || !reads(members.history.group, topic.name)) return
        const { partition, index } = step
        const entries = (await this.#entriesOf(topic)).filter(entry => entry.partition === partition)
        const offset = entries[index]?.offset ?? (entries.at(-1)?.offset ?? -1) + 1
        if (!await members.seek(topic.name, partition, offset)) return
        this.#note(`  has moved to offset ${offset}`)
        return members.history.events.push({ is: 'seek', topic, partition, offset })
      }
      case 'reset': {
        const { group, events } = members.history
        if (topic === undefined || !reads(group, topic.name) || members.count > 0 || events.length === 0) return
        await admin.resetOffsets(members.name, { topic: topic.name, to: 'earliest' })
        for (let partition = 0; partition < topic.sizes.at(-1)!; partition++) {
          events.push({ is: 'seek', topic, partition, offset: 0 })
        }
        return
      }
      case 'redrive': {
        const letters = await this.#lettersOf(members, step.topic)
        if (letters.length === 0) return
        for (const letter of letters) members.history.events.push({ is: 'redrive', id: idOf(letter) })
        const ids = letters.map(({ id }) => id)
        return await this.#operator.deadLetters({ group: members.name, topic: step.topic }).redrive({ ids })
      }
    }
  }

  #find (name: TopicName | undefined): Topic | undefined {
    return this.#history.topics.find(topic => topic.name === name && topic.endedMs === Infinity)
  }

  async #ensure (name: TopicName): Promise<Topic> {
    const found = this.#find(name)
    if (found !== undefined) return found
    const settings = this.#program.topics[name] ?? {}
    const { partitions = 1, dedup, hasDelayHeaders } = settings
    const config = {
      ...dedup && { 'ringmq.dedup': dedup },
      ...hasDelayHeaders === false && { 'ringmq.delay': 'false' }
    }
    const beganMs = this.#host.nowMs
    // A consumer that is starting creates the topics that it names.
    const admin = this.#operator.admin()
    const isCreated = await admin.ensureTopic({ name, partitions, config })
    const topic: Topic = {
      name,
      settings: isCreated ? settings : {},
      sizes: [isCreated ? partitions : 1],
      former: this.#history.topics.findLast(topic => topic.name === name),
      beganMs,
      endedMs: Infinity,
      warnings: [],
      calls: [],
      entries: []
    }
    this.#history.topics.push(topic)
    this.#history.disturbances.push(beganMs)
    return topic
  }

  async #send (topic: Topic, message: Message): Promise<void> {
    const { via, reactions: _, ...fields } = message
    const open = via === 'transaction' ? this.#open ??= await this.#beginTransaction() : undefined
    const id = this.#history.sends.length
    const beganMs = this.#host.nowMs
    const send: Send = { is: 'send', id, message, transaction: open?.record, warnings: [], beganMs, endedMs: Infinity }
    this.#history.sends.push(send)
    topic.calls.push(send)
    const outgoing = { value: `message ${id}`, ...fields, headers: { id: String(id) } }
    try {
      const sent = via === 'ordered'
        ? this.#shop.orderedProducer().send({ ...outgoing, messageGroup: message.key ?? 'anna' })
        : (open?.transaction ?? this.#shop.producer()).send(outgoing as never)
      send.partition = (await sent).partition
    } catch (error) {
      // A failed send fails its transaction, whose error is the one that the manual describes.
      const { code, message } = (await open?.end(true) ?? error) as RingMQError
      send.error = { code, message }
    }
    send.endedMs = this.#host.nowMs
    this.#note(`  #${id} ${send.error?.message ?? `went to partition ${send.partition}`}`)
  }

  async #beginTransaction () {
    const record = { beganMs: this.#host.nowMs, decidedMs: Infinity, endedMs: Infinity, isCommitted: false }
    const [begun, decided] = [Promise.withResolvers<Open>(), Promise.withResolvers<boolean>()]
    const abort = new Error('the program aborts')
    const ended = this.#shop.producer({ transactionalId: 'shop', timeout: '1h' }).transaction(async transaction => {
      begun.resolve(transaction)
      if (!await decided.promise) throw abort
    }).then(() => undefined, (error: RingMQError) => error)
    const end = async (commits: boolean): Promise<Error | undefined> => {
      this.#open = undefined
      record.decidedMs = this.#host.nowMs
      decided.resolve(commits)
      const error = await ended
      Object.assign(record, { endedMs: this.#host.nowMs, isCommitted: error === undefined })
      return error
    }
    return { record, end, transaction: await begun.promise }
  }

  async #read (topic: string, partitions: number, isolation: Isolation): Promise<ConsumedMessage[]> {
    await using reader = this.#operator.reader({ topic, isolation })
    const all: ConsumedMessage[] = []
    for (let partition = 0, offset = 0; partition < partitions;) {
      const { messages, nextOffset } = await reader.fetch({ partition, offset })
      all.push(...messages)
      if (nextOffset === offset) partition++
      offset = nextOffset === offset ? 0 : nextOffset
    }
    return all
  }

  async #entriesOf ({ name, sizes }: Topic): Promise<Entry[]> {
    return (await this.#read(name, sizes.at(-1)!, 'read-uncommitted')).map(message => {
      const { partition, offset, key, timestamp } = message
      return { id: idOf(message), partition, offset, key: key && String(key), atMs: timestamp - beginningMs }
    })
  }

  /** A call of a transactional consumer has taken effect if, and only if, its receipt is committed. */
  async #readReceipts (): Promise<void> {
    const receipts = await this.#read(receiptTopic, 1, 'read-committed')
    for (const { name, history: { group, events } } of this.#groups) {
      if (group.kind !== 'transactional') continue
      const committed = new Set(receipts.filter(({ key }) => String(key) === name).map(({ value }) => Number(value)))
      for (const [i, event] of events.entries()) {
        if (event.is === 'handling') event.outcome = committed.has(i) ? 'done' : 'undone'
      }
    }
  }

  async #lettersOf ({ name, history: { group, events } }: Members, topic: TopicName): Promise<DeadLetter[]> {
    const hasHandled = events.some(event => event.is === 'handling' && event.place.startsWith(topic))
    if ((group.kind !== 'retrying' && group.kind !== 'share') || !reads(group, topic) || !hasHandled) return []
    return await lettersSoFar(this.#operator, name, topic)
  }

  #note (text: string): void {
    this.#history.lines.push(`${this.#host.nowMs.toFixed(1)} ${text}`)
  }
}

function ofCustomer (message: Message, customer: number): Message {
  const names = ['key', 'value', 'delayName', 'idempotencyKey', 'cancel', 'release'] as const
  const own = names.filter(name => name in message).map(name => [name, `${message[name]}-${customer}`])
  return { ...message, ...Object.fromEntries(own) }
}
