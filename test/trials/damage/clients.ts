/** The clients of a scene. They send one request at a time, and record what they did and where it was stored. */
import assert from 'node:assert/strict'
import type { RandomSource } from '../../../src/base/prng.ts'
import type { AnyApi, RequestToWrite } from '../../../src/protocol/api.ts'
import { addPartitionsToTxn } from '../../../src/protocol/apis/add-partitions-to-txn.ts'
import { createTopics } from '../../../src/protocol/apis/create-topics.ts'
import { deleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { endTxn } from '../../../src/protocol/apis/end-txn.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { jobFinish, jobPut, jobReserve } from '../../../src/protocol/apis/jobs.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { beginningMs } from '../../sim/broker-clock.ts'
import type { Caller, Target } from '../../sim/clients/caller.ts'
import { transactional } from '../../sim/clients/transaction-batches.ts'
import { batchesIn } from './batches.ts'
import type { Cluster } from './cluster.ts'
import { type Entry, groupId, type Log, purgedTopic, recoveryMs, type Transaction, tube } from './scene.ts'

interface Producer {
  readonly transactionalId: string
  readonly protocol: 1 | 2
  readonly producerId: number
  producerEpoch: number
  /** The next sequence number for each log's folder. */
  sequences: Record<string, number>
  open?: Transaction | undefined
}

/** Everything that a rollback undoes. */
interface Ledger {
  readonly logs: Log[]
  readonly transactions: Transaction[]
  readonly producers: Producer[]
  progress: number
}

const delays = { 'ringmq.delay': 'true' }
const compacted = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0' }
const versions = { 1: { init: 4, produce: 11, end: 4 }, 2: { init: 5, produce: 12, end: 5 } }
/** The time in which all replicas get a batch, and all partitions their markers. */
const settleMs = 10

export class Clients {
  ledger: Ledger = { logs: [], transactions: [], producers: [], progress: 0 }
  readonly #cluster: Cluster
  readonly #random: RandomSource
  #entries = 0

  constructor (cluster: Cluster) {
    this.#cluster = cluster
    this.#random = cluster.world.random('clients')
    // Broker 3 is lost, so only the backups have the partitions that it holds alone.
    this.createTopic('payments', [[3]], delays)
    this.createTopic('orders', [[2, 1, 3]], delays)
    this.createTopic('events', [[1, 2, 3]], delays)
    this.createTopic('profiles', [[1]], compacted)
    this.createTopic(purgedTopic, [[1, 2, 3]], { ...compacted, 'delete.retention.ms': '0' })
    for (const [transactionalId, protocol] of [['anna', 1], ['ben', 2]] as const) {
      const caller = cluster.caller('orders', transactionalId)
      const request = { transactionalId, transactionTimeoutMs: 900_000 }
      const identity = this.#ask(caller, 'transaction', initProducerId, versions[protocol].init, request)
      this.ledger.producers.push({ ...identity, transactionalId, protocol, sequences: {} })
    }
  }

  /** @param replicas  the brokers of each partition */
  createTopic (name: string, replicas: number[][], config: Record<string, string> = {}): void {
    const assignments = replicas.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds }))
    const configs = Object.entries(config).map(([name, value]) => ({ name, value }))
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }]
    this.#ask(this.#cluster.caller(name), 'any', createTopics, 7, { topics })
    for (const partition of replicas.keys()) this.#write(this.#log(name, partition), {})
  }

  /** Uses every feature, and leaves a transaction of each producer open. */
  playRound (): void {
    const [orders, events] = [[this.#log('orders'), this.#log('payments')], this.#log('events')]
    const tables = [this.#log('profiles'), this.#log(purgedTopic)]
    for (let turn = 0; turn < 2; turn++) {
      for (const producer of this.ledger.producers) {
        if (producer.open !== undefined && this.#pick(true, false)) this.#write(this.#pick(...orders), {}, producer)
        this.#endTransaction(producer)
        for (const log of this.#pick(orders, orders, [orders[0]!, events], [orders[1]!])) this.#write(log, {}, producer)
        // A transaction that stayed open would keep these topics from being compacted.
        if (turn === 0) this.#write(this.#pick(...tables), { key: this.#key() }, producer)
      }
      for (const log of [...orders, events, events]) this.#write(log, {})
      this.#write(this.#pick(...orders, events), { isDelayed: true })
      for (const log of tables) {
        for (let count = 0; count < 3; count++) this.#write(log, { key: this.#key() })
        this.#write(log, { key: this.#pick(...log.entries).key!, isTombstone: true })
      }
      this.#putJob()
      this.#putJob()
      this.#finishJob()
    }
    const partitions = [{ index: 0, committedOffset: 1, committedMetadata: String(++this.ledger.progress) }]
    const commit = { groupId, memberId: '', topics: [{ name: 'orders', partitions }] }
    this.#ask(this.#cluster.caller('orders', groupId), 'group', offsetCommit, 9, commit)
  }

  /** Deletes all but the last events, so that their log no longer begins at 0. */
  deleteEvents (): void {
    const { topic, batches, entries } = this.#log('events')
    const offset = batches.filter(({ kind }) => kind === 'plain').at(-2)!.start
    const topics = [{ name: topic, partitions: [{ index: 0, offset }] }]
    this.#ask(this.#cluster.caller(topic), 0, deleteRecords, 2, { topics, timeoutMs: 2000 })
    const names = batches.filter(({ kind, start }) => kind !== 'hidden' && start < offset).flatMap(({ names }) => names)
    for (const entry of entries) if (names.includes(entry.name)) entry.removedAt = batches.at(-1)!.start
  }

  /** Lets time pass, and records the new batches before compaction can change them. */
  settle (ms = settleMs): void {
    this.#cluster.pass(ms)
    for (const { disk } of this.#cluster.brokers.filter(({ runs }) => runs)) {
      const segments = [...disk.sizes.keys()].filter(path => path.endsWith('.log')).sort()
      for (const { folder, batches } of this.ledger.logs) {
        for (const path of segments.filter(path => path.includes(folder)).slice(-2)) {
          const end = batches.at(-1)?.end ?? 0
          batches.push(...batchesIn(Buffer.from(disk.peek(path).buffer)).filter(({ start }) => start >= end))
        }
      }
    }
  }

  #write (log: Log, traits: Omit<Entry, 'name'>, producer?: Producer): void {
    const { topic, partition: index, folder } = log
    const name = `<entry ${++this.#entries}>`
    const key = traits.key ?? `key ${this.#entries}`
    log.entries.push({ name, key, ...traits, ...producer && { transaction: this.#join(producer, log) } })
    const delay = { key: 'ringmq-delay-ms', value: String(this.#pick(500, 6000, recoveryMs / 2)) }
    const headers = [{ key: 'name', value: name }, ...traits.isDelayed === true ? [delay] : []]
    const records = buildBatch({
      ...producer && { ...producer, attributes: transactional, baseSequence: producer.sequences[folder]!++ },
      records: [{ key, value: traits.isTombstone === true ? null : 'x'.repeat(20), headers }],
      timestamp: beginningMs + Math.floor(this.#cluster.world.nowMs)
    })
    const request = {
      ...producer,
      acks: -1,
      timeoutMs: 2000,
      topics: [{ name: topic, partitions: [{ index, records }] }]
    }
    this.#ask(this.#cluster.caller(topic), index, produce, versions[producer?.protocol ?? 1].produce, request)
    assert.equal(log.batches.filter(({ names }) => names.includes(name)).length, 1, `${name} is stored once`)
  }

  #join (producer: Producer, { topic, partition, folder }: Log): Transaction {
    const { producerId, protocol, transactionalId } = producer
    if (producer.open === undefined) {
      producer.open = { producerId, protocol, begunMs: this.#cluster.world.nowMs, endedMs: Infinity, isCommit: false }
      this.ledger.transactions.push(producer.open)
    }
    producer.sequences[folder] ??= 0
    if (protocol === 1) {
      const request = { ...producer, topics: [{ name: topic, partitions: [partition] }] }
      this.#ask(this.#cluster.caller(topic, transactionalId), 'transaction', addPartitionsToTxn, 3, request)
    }
    return producer.open
  }

  #endTransaction (producer: Producer): void {
    const { open, protocol, transactionalId } = producer
    if (open === undefined) return
    const caller = this.#cluster.caller('orders', transactionalId)
    const request = { ...producer, committed: this.#random.next() < 0.6 }
    const { producerEpoch } = this.#ask(caller, 'transaction', endTxn, versions[protocol].end, request)
    Object.assign(open, { isCommit: request.committed, endedMs: caller.nowMs })
    Object.assign(producer, { open: undefined }, protocol === 2 && { producerEpoch, sequences: {} })
  }

  #putJob (): void {
    const name = `<entry ${++this.#entries}>`
    const jobs = [{ tube, priority: this.#pick(0, 1), ttrMs: 1000, body: Buffer.from(name) }]
    this.#ask(this.#cluster.caller('__jobs'), 0, jobPut, 0, { jobs })
    this.#log('__jobs').entries.push({ name })
  }

  #finishJob (): void {
    const [queue, token, { entries, batches }] = [this.#cluster.caller('__jobs'), this.#entries, this.#log('__jobs')]
    const { id, body } = this.#ask(queue, 0, jobReserve, 0, { tubes: [tube], token, limit: 1 }).jobs[0]!
    const entry = entries.find(({ name }) => name === Buffer.from(body).toString())!
    this.#ask(queue, 0, jobFinish, 0, { jobs: [{ id, token, to: 'deleted' as const }] })
    // The queue may have relocated other jobs since.
    entry.removedAt = batches.findLast(({ names }) => names.length === 0)!.start
  }

  #log (topic: string, partition = 0): Log {
    const { logs } = this.ledger
    const known = logs.find(log => log.topic === topic && log.partition === partition)
    if (known !== undefined) return known
    const caller = this.#cluster.caller(topic)
    this.#cluster.complete(`${topic} exists`, async () => {
      while (caller.client.topicId === '') await caller.refresh()
    })
    logs.push({ topic, partition, folder: `${caller.client.topicId}-${partition}`, entries: [], batches: [] })
    return logs.at(-1)!
  }

  #ask<A extends AnyApi> (caller: Caller, target: Target, api: A, version: number, request: RequestToWrite<A>) {
    const response = this.#cluster.complete(`${api.name} succeeds`, () => caller.insist(target, api, version, request))
    this.settle()
    return response
  }

  /** Half of the keys are written only once. */
  #key (): string {
    return this.#pick(this.#pick('a', 'b', 'c'), `key ${this.#entries + 1}`)
  }

  #pick<Item> (...items: readonly Item[]): Item {
    return items[Math.floor(this.#random.next() * items.length)]!
  }
}
