/** One copy of everything that a broker can store, written through the release's own SDK wherever that can do it. */
import { assignmentBytes, subscriptionBytes } from '../../../src/client/consumer/assignment.ts'
import { addOffsetsToTxn } from '../../../src/protocol/apis/add-offsets-to-txn.ts'
import { addPartitionsToTxn } from '../../../src/protocol/apis/add-partitions-to-txn.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { jobTubes } from '../../../src/protocol/apis/jobs.ts'
import { joinGroup } from '../../../src/protocol/apis/join-group.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { syncGroup } from '../../../src/protocol/apis/sync-group.ts'
import { txnOffsetCommit } from '../../../src/protocol/apis/txn-offset-commit.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { until } from '../../support/until.ts'
import type { Prefix } from '../kit/copies.ts'
import { type Clients, keyOption } from '../kit/installation.ts'
import { firstPartition, isAccepted } from '../kit/offsets.ts'
import type { Handles, ProducerIdentity } from './contents.ts'
import { dayMs, storeJobs } from './jobs.ts'

/** The longest that early releases allow. Transactions must last for the rest of the writing, and for the test. */
export const timeouts = { transactionTimeoutMs: 15 * 60_000 }
const sessionTimeoutMs = 30 * 60_000
const inADay = { 'ringmq-delay-ms': String(dayMs) }

export const retryPolicy = { maxRetries: 1, initialDelay: '1d', maxDelay: '1d' } as const

/** Creates a topic with a replica on every broker. @returns its name */
export async function createTopic (
  { sdk, options }: Clients, name: string, config: Record<string, string> = {}, partitions = 1
): Promise<string> {
  await sdk.admin().createTopic({ name, partitions, replicas: options.brokers.length, config })
  return name
}

/** Sends a batch of an idempotent producer to `PREFIX-orders`. @returns its offset */
export async function sendInSequence (
  { raw }: Clients, prefix: Prefix, producer: ProducerIdentity & { readonly timestamp: number }, baseSequence: number
): Promise<number> {
  const records = buildBatch({ records: [{ value: `sequence ${baseSequence}` }], ...producer, baseSequence })
  const topics = [{ name: `${prefix}-orders`, partitions: [{ index: 0, records }] }]
  return (await raw.ask(produce, 9, { acks: -1, timeoutMs: 10_000, topics }, firstPartition)).baseOffset
}

export class Store {
  readonly #clients: Clients
  readonly #prefix: Prefix

  constructor (clients: Clients, prefix: Prefix) {
    this.#clients = clients
    this.#prefix = prefix
  }

  async everything (): Promise<Handles> {
    const idempotent = await this.#messages()
    const member = await this.#groups()
    const transactions = await this.#transactions()
    const pending = { ...await this.#delayedMessages(), ...await this.#halfMessages() }
    await this.#failedMessages()
    const slots = await this.#orderedMessages()
    const firstCopies = { id: await this.#deduplicated('id'), content: await this.#deduplicated('content') }
    return { idempotent, member, transactions, pending, slots, firstCopies, jobs: await this.#jobs() }
  }

  #name (name: string): string {
    return `${this.#prefix}-${name}`
  }

  async #topic (shortName: string, config: Record<string, string> = {}, partitions = 1): Promise<string> {
    return await createTopic(this.#clients, this.#name(shortName), config, partitions)
  }

  /** Every codec, several segments, and a log whose start was deleted. */
  async #messages (): Promise<Handles['idempotent']> {
    const { sdk, raw } = this.#clients
    const topic = await this.#topic('orders', { 'retention.ms': String(30 * dayMs) }, 2)
    for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const) {
      const producer = sdk.producer({ compression, compressionThreshold: 0 })
      await producer.sendBatch([0, 1].flatMap(partition => [
        { topic, partition, key: compression, value: 'order '.repeat(20), headers: { trace: 'ü', empty: null } },
        { topic, partition, value: null }
      ]))
    }
    await sdk.admin().deleteRecords(topic, { 1: 4 })
    const { producerId, producerEpoch } =
      await raw.ask(initProducerId, 4, { transactionalId: null, transactionTimeoutMs: 0 }, isAccepted)
    const producer = { producerId, producerEpoch, timestamp: Date.now() }
    return { ...producer, offset: await sendInSequence(this.#clients, this.#prefix, producer, 0) }
  }

  /** A group without members, a deleted one, and one with a member. */
  async #groups (): Promise<Handles['member']> {
    const { sdk, raw } = this.#clients
    const topic = this.#name('orders')
    for (const group of [this.#name('billing'), this.#name('deleted')]) {
      await using consumer = sdk.consumer({ group, topics: [topic], start: 'earliest', commit: 'manual' })
      await until(async () => (await consumer.poll('1s')).length > 0)
      await consumer.commitOffset(topic, 0, 8)
      await consumer.commitOffset(topic, 1, 8)
    }
    await sdk.admin().deleteGroup(this.#name('deleted'))

    const group = { groupId: this.#name('shipping'), groupInstanceId: 'instance-1' }
    const protocols = [{ name: 'range', metadata: subscriptionBytes([topic]) }]
    const join = async (): Promise<Handles['member']> => {
      const { memberId, generationId } = await raw.ask(joinGroup, 5, {
        ...group, memberId: '', sessionTimeoutMs, rebalanceTimeoutMs: 60_000, protocolType: 'consumer', protocols
      }, isAccepted)
      const assignments = [{ memberId, assignment: assignmentBytes([{ topic, partitions: [0, 1] }]) }]
      await raw.ask(syncGroup, 3, { ...group, memberId, generationId, assignments }, isAccepted, 5000)
      return { memberId, generationId }
    }
    // A change of the coordinator between the two requests begins a new rebalance.
    const { memberId, generationId } = await join().catch(join)
    const topics = [{ name: topic, partitions: [{ index: 0, committedOffset: 3, committedMetadata: 'a note' }] }]
    const member = { ...group, memberId, generationIdOrMemberEpoch: generationId }
    await raw.ask(offsetCommit, 7, { ...member, topics }, firstPartition)
    return { memberId, generationId }
  }

  /** Each transaction has a message, a delayed message, and an offset of a group of its own. */
  async #transactions (): Promise<Handles['transactions']> {
    const topic = await this.#topic('ledger', { 'ringmq.delay': 'true' })
    // No transaction stays open in this topic, so its aborted range goes into a file.
    const refunds = await this.#topic('refunds')
    const producer = this.#clients.sdk.producer({ transactionalId: this.#name('finished') })
    const abort = new Error('abort')
    for (const value of ['aborted', 'committed']) {
      await producer.transaction(async transaction => {
        await transaction.send({ topic, value })
        await transaction.send({ topic: refunds, value })
        await transaction.send({ topic, value: `${value}, delayed`, headers: inADay })
        await transaction.sendOffsets(this.#name(value), [{ topic: this.#name('orders'), partition: 0, offset: 5 }])
        if (value === 'aborted') throw abort
      }).catch((error: unknown) => { if (error !== abort) throw error })
    }
    return { open: await this.#openTransaction('open', 2), abandoned: await this.#openTransaction('abandoned', 1) }
  }

  /** @param protocol  Kafka's version of transactions; in version 1 the client adds partitions and groups itself */
  async #openTransaction (value: string, protocol: 1 | 2): Promise<ProducerIdentity> {
    const { raw } = this.#clients
    const [transactionalId, groupId, name] = [this.#name(value), this.#name(value), this.#name('ledger')]
    const { producerId, producerEpoch } =
      await raw.ask(initProducerId, 4, { transactionalId, ...timeouts }, isAccepted)
    const identity = { transactionalId, producerId, producerEpoch }
    if (protocol === 1) {
      await raw.ask(addPartitionsToTxn, 3, { ...identity, topics: [{ name, partitions: [0] }] }, firstPartition)
      await raw.ask(addOffsetsToTxn, 3, { ...identity, groupId }, isAccepted)
    }
    const headers = Object.entries(inADay).map(([key, value]) => ({ key, value }))
    for (const [baseSequence, record] of [{ value }, { value: `${value}, delayed`, headers }].entries()) {
      const batch = { records: [record], attributes: 0x10, timestamp: Date.now(), baseSequence }
      const topics = [{ name, partitions: [{ index: 0, records: buildBatch({ ...batch, ...identity }) }] }]
      const request = { transactionalId, acks: -1, timeoutMs: 10_000, topics }
      await raw.ask(produce, protocol === 1 ? 9 : 12, request, firstPartition)
    }
    const topics = [{ name: this.#name('orders'), partitions: [{ index: 0, committedOffset: 5 }] }]
    await raw.ask(txnOffsetCommit, protocol === 1 ? 3 : 5, { ...identity, groupId, topics }, firstPartition)
    return { producerId, producerEpoch }
  }

  async #delayedMessages (): Promise<Handles['pending']> {
    const topic = await this.#topic('reminders')
    const delayed = this.#clients.sdk.delayedProducer()
    const delays = { delivered: 1, waiting: '1d', far: '30d', rescheduled: '30d', cancelled: '1d' } as const
    const ids: Record<string, string> = {}
    for (const [value, delay] of Object.entries(delays)) {
      const message = { topic, key: 'key', value, headers: { trace: value } }
      ids[value] = (await delayed.produceDelayedAfter(message, delay, keyOption(this.#clients.sdk, `own-${value}`))).id
    }
    await delayed.reschedule(ids['rescheduled']!, Date.now() + 1.5 * dayMs)
    await delayed.cancel(ids['cancelled']!)
    await until(async () => (await delayed.query(ids['delivered']!)).state === 'delivered')
    return ids
  }

  async #halfMessages (): Promise<Handles['pending']> {
    const { sdk } = this.#clients
    const topic = await this.#topic('halves', { 'ringmq.half.check.max': '1', 'ringmq.half.check.interval.ms': '1000' })
    const decisions = { commit: 'commit', rollback: 'rollback', prepared: 'unknown', doubted: 'unknown' } as const
    const producer = sdk.transactionProducer({
      group: 'shop',
      topics: [topic],
      listener: {
        executeLocalTransaction: id => decisions[id as keyof typeof decisions],
        checkLocalTransaction: () => 'unknown'
      }
    })
    const ids: Record<string, string> = {}
    for (const value of Object.keys(decisions)) {
      const options = { transactionId: value, checkAfter: value === 'doubted' ? 1 : dayMs }
      ids[value] = (await producer.sendTransactional({ topic, value }, options)).messageId
    }
    await until(async () => (await sdk.delayedProducer().query(ids['doubted']!)).state === 'inDoubt')
    return ids
  }

  /** A message that waits for its retry, a dead letter, and a dropped one. */
  async #failedMessages (): Promise<void> {
    const { sdk } = this.#clients
    const [topic, group] = [await this.#topic('invoices'), this.#name('printing')]
    for (const [offset, value] of ['retried', 'dead', 'dropped'].entries()) {
      const letters = sdk.deadLetters({ group, topic, retry: value === 'retried' ? retryPolicy : { maxRetries: 0 } })
      await letters.handleFailedMessage({ topic, partition: 0, offset, key: value, value }, new Error('no paper'))
    }
    await sdk.deadLetters({ group, topic }).drop({ key: 'dropped' })
  }

  /** The topic grows afterwards: without the stored slots, groups would be spread over all four partitions. */
  async #orderedMessages (): Promise<Handles['slots']> {
    const { sdk } = this.#clients
    const topic = await this.#topic('events', {}, 2)
    const messages = [...'abcdefgh'].map(messageGroup => ({ messageGroup, value: 'created' }))
    const sent = await sdk.orderedProducer().sendOrderedMessages(topic, messages)
    await sdk.admin().addPartitions(topic, 4, { force: true })
    return Object.fromEntries(messages.map(({ messageGroup }, index) => [messageGroup, sent[index]!.partition]))
  }

  /** The second batch repeats the first one's message, which leaves a gap in the offsets. */
  async #deduplicated (mode: 'id' | 'content'): Promise<number> {
    const topic = await this.#topic(`dedup-${mode}`, { 'ringmq.dedup': mode })
    const producer = this.#clients.sdk.producer()
    const message = (value: string) => ({ topic, key: 'key', value, headers: { 'ringmq-id': value } })
    const { offset } = await producer.send(message('paid'))
    await producer.sendBatch([message('paid'), message('shipped')])
    return offset
  }

  async #jobs (): Promise<Handles['jobs']> {
    const [storage, tube] = [this.#clients.jobs, this.#name('paused')]
    await storage.put([{ topic: tube, body: Buffer.from('waits'), priority: 0, delayMs: 0, ttrMs: 60_000 }])
    await this.#clients.raw.ask(jobTubes, 0, { tube, pauseMs: dayMs }, isAccepted)
    return await storeJobs(storage, this.#name('mail'))
  }
}
