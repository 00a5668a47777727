/**
 * What the users of the ageing test do. Each round uses every feature that leaves state behind, with names that are
 * never used again: producers, groups, transactional ids, tubes, keys, schedules and topics.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { jobsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { addPartitionsToTxn } from '../../../src/protocol/apis/add-partitions-to-txn.ts'
import { createTopics } from '../../../src/protocol/apis/create-topics.ts'
import { delayedProduce } from '../../../src/protocol/apis/delayed-produce.ts'
import { deleteTopics } from '../../../src/protocol/apis/delete-topics.ts'
import { endTxn } from '../../../src/protocol/apis/end-txn.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { halfCommit } from '../../../src/protocol/apis/half-commit.ts'
import { halfPrepare } from '../../../src/protocol/apis/half-prepare.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { jobFinish, jobLimits, jobPut, jobReserve } from '../../../src/protocol/apis/jobs.ts'
import { joinGroup } from '../../../src/protocol/apis/join-group.ts'
import { leaveGroup } from '../../../src/protocol/apis/leave-group.ts'
import { listOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { scheduleDelete } from '../../../src/protocol/apis/schedule-delete.ts'
import { scheduleSet } from '../../../src/protocol/apis/schedule-set.ts'
import { syncGroup } from '../../../src/protocol/apis/sync-group.ts'
import { batchBytesOf, nextOffsetOf } from '../../../src/protocol/record/record-batch.ts'
import { type BatchInput, buildBatch, type RecordInput } from '../../../src/protocol/record/records.ts'
import { recordsIn } from '../../broker/requests.ts'
import { CoordinatorKey } from '../../sim/clients/coordinator.ts'
import { BlockingClient } from './client.ts'
import { Groups } from './groups.ts'
import type { Machines } from './machines.ts'

export const dayMs = 86_400_000
export const weekMs = 7 * dayMs
const valueBytes = 1000
const batchRecords = 20
const waitingCount = 3
const transactionalAttribute = 0x10
const nightly = {
  cron: '30 2 * * *',
  timeZone: 'Europe/Berlin',
  everyMs: 0,
  offsetMs: 0,
  windowMs: 60_000,
  missed: 'once',
  overlap: 'allow'
}

const topics = {
  events: {},
  payments: { 'ringmq.dedup': 'content' },
  reminders: { 'ringmq.delay.max': String(60 * weekMs) },
  reports: {},
  orders: {},
  transfers: {}
}
/** Those of the users, of the job queue, of the two kinds of coordinators, and the metadata log. */
export const partitionCount = Object.keys(topics).length + 1 + 16 + 16 + 1

export class Workload {
  readonly #machines: Machines
  readonly #client: BlockingClient
  readonly #groups: Groups
  /** When each batch of messages became visible to consumers. */
  readonly #stored: Array<{ readonly atMs: number, readonly bytes: number }> = []
  readonly #positions = new Map<string, number>()
  readonly #unread = new Set<string>()
  #serial = 0

  constructor (machines: Machines) {
    this.#machines = machines
    this.#client = new BlockingClient(machines)
    for (const [name, config] of Object.entries(topics)) this.#createTopic(name, config)
    this.#schedule('nightly')
    this.#groups = new Groups(machines, this.#client)
  }

  /** The bytes of messages and results within their retention of a week, of delayed ones, and of what waits all along. */
  get aliveBytes (): number {
    const retained = this.#stored.filter(({ atMs }) => atMs > this.#machines.wallMs - weekMs)
    return retained.reduce((sum, { bytes }) => sum + bytes, 3 * waitingCount * valueBytes)
  }

  /**
   * Stores the delayed messages, half messages and jobs that wait for so long. Returns a function that collects them.
   */
  leaveWaiting (waitMs: number): () => { readonly stored: string[], readonly found: string[] } {
    const [delayed, halves, jobs] = [this.#values(waitingCount), this.#values(waitingCount), this.#values(waitingCount)]
    this.#delay(delayed, waitMs)
    const decide = this.#prepare(halves)
    this.#put('forgotten', jobs)
    return () => {
      decide()
      const found = [...this.#read('reminders'), ...this.#read('orders'), ...this.#work('forgotten')]
      const stored = [...delayed, ...halves, ...jobs]
      return { stored, found: found.filter(value => stored.includes(value)) }
    }
  }

  /** @param batches  for each feature */
  round (batches: number): void {
    const name = `n${this.#serial++}`
    const producer = this.#identity(null)
    const events = Array.from({ length: batches }, () => this.#values())
    for (let i = 0; i < batches; i++) {
      this.#produce('events', events[i]!, { ...producer, baseSequence: i * batchRecords })
      this.#produce('payments', this.#values())
      this.#delay(this.#values(), dayMs)
      this.#prepare(this.#values())()
      this.#transact(i % 2 === 0 ? name : 'billing', i % 3 !== 2)
      this.#put(name, this.#values())
      this.#consumeAs(i % 2 === 0 ? name : 'mails')
      this.#putFlow(name)
      this.#signal()
    }
    const leader = this.#client.leader(jobsTopic.name)
    this.#client.call(leader, jobLimits, 0, { tube: name, keyConcurrency: batchRecords })
    this.#work(name)
    this.#client.call(leader, jobLimits, 0, { tube: name })
    this.#schedule(name)
    for (const topic of ['reports', '']) {
      this.#client.call(this.#client.leader(topic || jobsTopic.name), scheduleDelete, 0, { topic, name })
    }
    this.#createTopic(name, {})
    this.#produce(name, [name])
    this.#groups.share(name, [name])
    this.#groups.share('events', events.flat())
    this.#groups.visit(name, 'events')
    this.#client.call(this.#client.anyBroker, deleteTopics, 6, { topics: [{ name }], timeoutMs: 10_000 })
  }

  /**
   * Reads all topics to their ends. Returns how many messages were stored for consumers and have not arrived, plus the
   * schedules that have not run since the last call.
   */
  catchUp (): number {
    const silent = [this.#read('reports'), this.#work('nightly')].filter(runs => runs.length === 0)
    for (const name of Object.keys(topics)) this.#read(name)
    return this.#unread.size + silent.length + this.#groups.missing
  }

  /** Returns how many batches the coordinators append while members poll an idle topic. */
  pollIdly (): number {
    return this.#groups.idle('events')
  }

  #values (count = batchRecords): string[] {
    return Array.from({ length: count }, () => String(this.#serial++).padEnd(valueBytes, '.'))
  }

  #expect (values: readonly string[], afterMs = 0): void {
    this.#stored.push({ atMs: this.#machines.wallMs + afterMs, bytes: values.length * valueBytes })
    for (const value of values) this.#unread.add(serialOf(value))
  }

  #batch (name: string, records: readonly RecordInput[], more: Partial<BatchInput> = {}) {
    const batch = buildBatch({ records, timestamp: this.#machines.wallMs, ...more })
    return { timeoutMs: 10_000, topics: [{ name, partitions: [{ index: 0, records: batch }] }] }
  }

  #createTopic (name: string, config: Readonly<Record<string, string>>): void {
    const configs = Object.entries(config).map(([name, value]) => ({ name, value }))
    const topic = { name, numPartitions: 1, replicationFactor: this.#machines.brokers.length, configs }
    this.#client.call(this.#client.anyBroker, createTopics, 7, { topics: [topic], timeoutMs: 10_000 })
  }

  #produce (
    name: string,
    values: readonly string[],
    more: Partial<BatchInput> = {},
    transactionalId: string | null = null
  ): void {
    // Two messages share each key.
    const batch = this.#batch(name, values.map((value, at) => ({ key: serialOf(values[at & ~1]!), value })), more)
    this.#client.call(this.#client.leader(name), produce, 9, { acks: -1, transactionalId, ...batch })
    if (name in topics) this.#expect(values)
  }

  #delay (values: readonly string[], delayMs: number): void {
    const headers = [{ key: 'ringmq-delay-ms', value: String(delayMs) }]
    const batch = this.#batch('reminders', values.map(value => ({ value, headers })))
    this.#client.call(this.#client.leader('reminders'), delayedProduce, 0, batch)
    if (delayMs < weekMs) this.#expect(values, delayMs)
  }

  /** Sets a schedule of messages, and one of jobs whose results are kept. */
  #schedule (name: string): void {
    const client = this.#client
    const schedule = { name, timing: nightly, value: Buffer.from(name) }
    client.call(client.leader('reports'), scheduleSet, 0, { ...schedule, topic: 'reports' })
    client.call(client.leader(jobsTopic.name), scheduleSet, 0, {
      ...schedule,
      tube: name,
      ttrMs: 60_000,
      keepMs: weekMs
    })
  }

  /** Holds three messages, of which one is replaced, one released and one expires. */
  #signal (): void {
    const [replaced, released, expired, replacement] = this.#values(4) as [string, string, string, string]
    const send = (value: string | null, headers: Record<string, string | number>): void => {
      const record = {
        value,
        headers: Object.entries(headers).map(([key, text]) => ({ key: `ringmq-delay-${key}`, value: String(text) }))
      }
      this.#client.call(this.#client.leader('reminders'), delayedProduce, 0, this.#batch('reminders', [record]))
    }
    for (const value of [replaced, released, expired]) send(value, { id: serialOf(value), 'hold-ms': dayMs })
    send(replacement, { replace: serialOf(replaced), ms: dayMs })
    send(null, { release: serialOf(released) })
    this.#expect([replacement, released], dayMs)
  }

  /** Stores half messages. Returns a function that commits them. */
  #prepare (values: readonly string[]): () => void {
    const ownIds = values.map(value => `shop/${serialOf(value)}`)
    const records = values.map((value, i) => ({ value, headers: [{ key: 'ringmq-transaction', value: ownIds[i]! }] }))
    const leader = this.#client.leader('orders')
    this.#client.call(leader, halfPrepare, 0, this.#batch('orders', records))
    return () => {
      const partitions = [{ index: 0, messages: ownIds.map(ownId => ({ ownId })) }]
      this.#client.call(leader, halfCommit, 0, { topics: [{ name: 'orders', partitions }] })
      this.#expect(values)
    }
  }

  #identity (transactionalId: string | null): { readonly producerId: number, readonly producerEpoch: number } {
    const client = this.#client
    const route = transactionalId === null
      ? client.anyBroker
      : client.coordinator(CoordinatorKey.transaction, transactionalId)
    const { producerId, producerEpoch } = client.call(route, initProducerId, 4, {
      transactionalId,
      transactionTimeoutMs: 60_000
    })
    return { producerId, producerEpoch }
  }

  #transact (transactionalId: string, committed: boolean): void {
    const route = this.#client.coordinator(CoordinatorKey.transaction, transactionalId)
    const identity = this.#identity(transactionalId)
    this.#client.call(route, addPartitionsToTxn, 3, {
      transactionalId,
      ...identity,
      topics: [{ name: 'transfers', partitions: [0] }]
    })
    this.#produce(
      'transfers',
      this.#values(),
      { ...identity, baseSequence: 0, attributes: transactionalAttribute },
      transactionalId
    )
    this.#client.call(route, endTxn, 3, { transactionalId, ...identity, committed })
  }

  #consumeAs (groupId: string): void {
    const client = this.#client
    const coordinators = new Set<object>()
    const route = () => {
      const server = client.coordinator(CoordinatorKey.group, groupId)()
      if (server !== undefined) coordinators.add(server)
      return server
    }
    const protocols = [{ name: 'range', metadata: new Uint8Array(100) }]
    const joining = {
      groupId,
      memberId: '',
      sessionTimeoutMs: 30_000,
      rebalanceTimeoutMs: 1000,
      protocolType: 'ageing',
      protocols
    }
    const { memberId, generationId } = client.call(route, joinGroup, 3, joining)
    const synced = client.call(route, syncGroup, 3, {
      groupId,
      memberId,
      generationId,
      assignments: [{ memberId, assignment: new Uint8Array(100) }]
    }, ({ errorCode }) => errorCode === ErrorCode.UNKNOWN_MEMBER_ID && coordinators.size > 1)
    // Leaders move back after a restart, and a new coordinator begins an unfinished rebalance again.
    if (synced.errorCode !== ErrorCode.NONE) return this.#consumeAs(groupId)
    for (let i = 0; i < batchRecords; i++) {
      const offsets = [{ name: 'events', partitions: [{ index: 0, committedOffset: this.#serial++ }] }]
      client.call(route, offsetCommit, 8, {
        groupId,
        memberId,
        generationIdOrMemberEpoch: generationId,
        topics: offsets
      })
    }
    client.call(route, leaveGroup, 2, { groupId, memberId })
  }

  #put (tube: string, values: readonly string[]): void {
    const jobs = values.map(value => ({
      tube,
      priority: 0,
      ttrMs: 60_000,
      ownId: serialOf(value),
      body: Buffer.from(value)
    }))
    this.#client.call(this.#client.leader(jobsTopic.name), jobPut, 0, { jobs })
  }

  /** Puts a parent with its children. Each has a key of its own, and keeps its result for a week. */
  #putFlow (tube: string): void {
    const values = this.#values(4)
    const jobs = values.map((value, index) => ({
      tube,
      priority: 0,
      ttrMs: 60_000,
      body: Buffer.from(value),
      key: serialOf(value),
      keepMs: weekMs,
      parent: index === values.length - 1 ? -1 : values.length - 1
    }))
    this.#client.call(this.#client.leader(jobsTopic.name), jobPut, 1, { jobs })
    this.#stored.push({ atMs: this.#machines.wallMs, bytes: values.length * valueBytes })
  }

  /** Completes all jobs of a tube, with their bodies as their results. Returns the bodies. */
  #work (tube: string): string[] {
    const leader = this.#client.leader(jobsTopic.name)
    const bodies: string[] = []
    for (;;) {
      const token = ++this.#serial
      const { jobs } = this.#client.call(leader, jobReserve, 0, { tubes: [tube], limit: batchRecords, token })
      if (jobs.length === 0) return bodies
      bodies.push(...jobs.map(({ body }) => Buffer.from(body).toString()))
      this.#client.call(leader, jobFinish, 1, {
        jobs: jobs.map(({ id, body }) => ({ id, token, to: 'deleted' as const, value: body }))
      })
    }
  }

  /** Returns the values that are new since the last read. */
  #read (name: string): string[] {
    const client = this.#client
    const leader = client.leader(name)
    const earliest = client.call(leader, listOffsets, 5, {
      topics: [{ name, partitions: [{ index: 0, timestamp: -2 }] }]
    })
    let fetchOffset = Math.max(this.#positions.get(name) ?? 0, earliest.topics[0]!.partitions[0]!.offset)
    const values: string[] = []
    for (;;) {
      const partitions = [{ index: 0, fetchOffset, partitionMaxBytes: 2 ** 20 }]
      const response = client.call(leader, fetch, 11, { maxWaitMs: 0, minBytes: 0, topics: [{ name, partitions }] })
      const records = response.topics[0]!.partitions[0]!.records ?? new Uint8Array()
      if (records.length === 0) break
      values.push(...recordsIn(records).filter(({ offset }) => offset >= fetchOffset).map(({ value }) => value))
      for (
        let at = 0;
        at + 12 <= records.length && at + batchBytesOf(records, at) <= records.length;
        at += batchBytesOf(records, at)
      ) {
        fetchOffset = nextOffsetOf(records, at)
      }
    }
    this.#positions.set(name, fetchOffset)
    for (const value of values) this.#unread.delete(serialOf(value))
    return values
  }
}

const serialOf = (value: string): string => String(parseInt(value))
