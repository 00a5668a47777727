/**
 * One small task of each kind of work, from its first request to its visible result. An acknowledgement alone proves
 * too little: a leader with a stalled disk acknowledges messages and delivers none.
 */
import { jobsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { endTxn } from '../../../src/protocol/apis/end-txn.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { jobFinish, jobPut, jobReserve } from '../../../src/protocol/apis/jobs.ts'
import { listOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { offsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { buildBatch, type RecordInput } from '../../../src/protocol/record/records.ts'
import { beginningMs } from '../broker-clock.ts'
import type { Server } from '../client-network.ts'
import type { Caller } from '../clients/caller.ts'
import { readTexts } from '../clients/fetched.ts'
import { transactional } from '../clients/transaction-batches.ts'
import { transactionTimeoutMsOf } from '../workflow-shape.ts'
import { type Cluster, connect, createTopic } from './cluster.ts'

/** Retries until it has succeeded. `number` differs in each call. */
export type Errand = (number: number) => Promise<unknown>

const topic = 'errands'
const indexes = [0, 1, 2]
const maxBytes = 1 << 20
const maxWaitMs = 500

/** Creates their topic, and returns the errands by name. Each keeps its clients, with all that these have cached. */
export async function prepareErrands (cluster: Cluster): Promise<Map<string, Errand>> {
  const caller = (name: string, of = topic): Caller => connect(cluster, `errand-${name}`, of)
  const reader = (name: string, isolationLevel = 0): Reader => new Reader(caller(`${name}-reader`), isolationLevel)
  await createTopic(cluster, caller('admin'), indexes.length, { 'ringmq.delay': true })
  // After a blackout, two brokers that meet first cannot know whose clock is wrong. A delay that counts from the later
  // one is rightly late, so the errand then names its date.
  const namesDate = cluster.shape.endless?.clocks?.faults.includes('blackout') === true
  const delay = (): RecordInput['headers'] => [
    namesDate
      ? { key: 'ringmq-deliver-at', value: String(beginningMs + Math.floor(cluster.world.nowMs) + 300) }
      : { key: 'ringmq-delay-ms', value: '300' }
  ]
  const errands = new Map<string, Errand>([
    ...indexes.map(index =>
      [`send-${index}`, send(caller(`send-${index}`), reader(`send-${index}`), [index])] as const
    ),
    ['delay', send(caller('delay'), reader('delay'), indexes, delay)],
    ['commit', commit(caller('commit'))],
    ['transaction', transact(caller('transaction'), reader('transaction', 1), transactionTimeoutMsOf(cluster.shape))]
  ])
  // The general shape's workers account for every job in the queue.
  if (cluster.shape.jobs === undefined) errands.set('job', runJob(caller('job', jobsTopic.name)))
  return errands
}

/** Creates a topic, and sends a message through it, with a client that asks `first` before any other broker. */
export async function useNewTopic (cluster: Cluster, first: Server): Promise<void> {
  const caller = connect(cluster, 'errand-topic', 'newcomer')
  caller.client.contact!.server = first
  await createTopic(cluster, caller, 1)
  await send(caller, new Reader(caller, 0), [0])(0)
}

function send (
  caller: Caller,
  reader: Reader,
  among: readonly number[],
  headers = (): RecordInput['headers'] => []
): Errand {
  return async number => {
    const [index, text] = [caller.client.pick(...among), `${caller.name} ${number}`]
    await Promise.all([caller.write(index, text, headers()), reader.awaitText(index, text)])
  }
}

function commit (caller: Caller): Errand {
  const groupId = caller.name
  return async () => {
    const ends = await caller.insist(0, listOffsets, 7, {
      topics: [{ name: topic, partitions: [{ index: 0, timestamp: -1 }] }]
    })
    const partitions = [{ index: 0, committedOffset: ends.topics[0]!.partitions[0]!.offset }]
    await caller.insist('group', offsetCommit, 9, { groupId, memberId: '', topics: [{ name: topic, partitions }] })
    await caller.insist('group', offsetFetch, 9, { groups: [{ groupId, topics: null }] })
  }
}

function transact (caller: Caller, reader: Reader, transactionTimeoutMs: number): Errand {
  const transactionalId = caller.name
  const attempt = async (index: number, value: string): Promise<unknown> => {
    // A new epoch aborts what the last attempt has left open.
    const producer = await caller.insist('transaction', initProducerId, 5, { transactionalId, transactionTimeoutMs })
    const timestamp = beginningMs + Math.floor(caller.nowMs)
    const batch = { ...producer, records: [{ value }], baseSequence: 0, attributes: transactional, timestamp }
    const topics = [{ name: topic, partitions: [{ index, records: buildBatch(batch) }] }]
    return await caller.attempt(index, produce, 12, { transactionalId, acks: -1, timeoutMs: 2000, topics }) &&
      await caller.attempt('transaction', endTxn, 5, { ...producer, transactionalId, committed: true })
  }
  const insist = async (index: number, text: string): Promise<void> => {
    while (await attempt(index, text) === undefined);
  }
  return async number => {
    const [index, text] = [caller.client.pick(...indexes), `${caller.name} ${number}`]
    await Promise.all([insist(index, text), reader.awaitText(index, text)])
  }
}

function runJob (caller: Caller): Errand {
  const tube = 'errands'
  let token = 0
  return async number => {
    await caller.insist(0, jobPut, 0, { jobs: [{ tube, priority: 0, ttrMs: 1000, body: Buffer.from(`${number}`) }] })
    for (;;) {
      const { jobs } = await caller.insist(0, jobReserve, 0, { tubes: [tube], token: ++token, limit: 100, maxWaitMs })
      if (jobs.length === 0) continue
      await caller.attempt(0, jobFinish, 0, { jobs: jobs.map(({ id }) => ({ id, token, to: 'deleted' as const })) })
      if (jobs.some(({ body }) => Buffer.from(body).toString() === `${number}`)) return
    }
  }
}

/** A consumer, which stays with its broker for as long as that reports no error. */
class Reader {
  readonly #caller: Caller
  readonly #isolationLevel: number
  readonly #positions = indexes.map(() => 0)

  constructor (caller: Caller, isolationLevel: number) {
    this.#caller = caller
    this.#isolationLevel = isolationLevel
  }

  async awaitText (index: number, text: string): Promise<void> {
    const { client } = this.#caller
    for (;;) {
      const fetchOffset = this.#positions[index]!
      const topics = [{ name: client.topic, partitions: [{ index, fetchOffset, partitionMaxBytes: maxBytes }] }]
      const request = { maxWaitMs, minBytes: 1, maxBytes, isolationLevel: this.#isolationLevel, topics }
      const reply = (await this.#caller.attempt(index, fetch, 12, request))?.topics[0]!.partitions[0]
      if (reply === undefined) continue
      const { texts, next } = readTexts(client, index, fetchOffset, reply, () => {})
      this.#positions[index] = next
      if (texts.includes(text)) return
    }
  }
}
