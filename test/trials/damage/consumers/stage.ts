/** Real brokers, and what they have acknowledged: messages in each partition, jobs, a group's offset, and topics. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { metadataGroupKey } from '../../../../src/actors/controller/options.ts'
import { RingMQ } from '../../../../src/index.ts'
import { groupPartition } from '../../../../src/protocol/domain/group-partition.ts'
import { groupsTopic, jobsTopic } from '../../../../src/protocol/domain/internal-topics.ts'
import type { Cluster } from '../../../support/cluster.ts'
import { hang } from '../../../support/until.ts'
import { collect, readers, type Reading } from './readers.ts'

/** A number stands for a partition of the topic. */
export type Log = number | 'jobs' | 'coordinator' | 'metadata'

export interface Read extends Reading {
  readonly log: Log
  readonly reader: string
  readonly expected: readonly string[]
}

const [topic, group, tube] = ['orders', 'billing', 'mail']
export const topicsWithLogs = [topic, jobsTopic.name, groupsTopic.name]
/** Six batches of this size are enough for `sendfile` and for the indexes. */
const [batchMessages, messageBytes] = [3, 4000]

export class Stage {
  readonly cluster: Cluster
  readonly #messages: string[][]
  readonly #jobs: string[] = []
  /** Only the metadata knows anything of these. */
  readonly #topics: string[] = []
  #offset = 0
  #entries = 0

  constructor (cluster: Cluster, partitions: number) {
    this.cluster = cluster
    this.#messages = Array.from({ length: partitions }, () => [])
  }

  connect (timeout = hang.ms): RingMQ {
    return new RingMQ({ brokers: this.cluster.addresses, timeout })
  }

  async create (): Promise<void> {
    await using client = this.connect()
    await client.admin().createTopic({ name: topic, partitions: this.#messages.length })
  }

  /** The writes follow each other. Simultaneous ones would go through a journal, whose replay undoes a flipped bit. */
  async write (batches: number): Promise<void> {
    await using client = this.connect()
    const [admin, queue] = [client.admin(), client.jobs()]
    for (let batch = 0; batch < batches; batch++) {
      for (const [partition, acknowledged] of this.#messages.entries()) {
        const timestamp = Date.now()
        const values = Array.from({ length: batchMessages }, () => this.#entry().padEnd(messageBytes, '.'))
        const sent = await client.producer().sendBatch(values.map(value => ({ topic, partition, timestamp, value })))
        acknowledged.push(...sent.map(({ offset }, index) => `${offset} ${timestamp} ${values[index]}`))
      }
      this.#jobs.push(this.#entry())
      await queue.put(tube, this.#jobs.at(-1)!)
      this.#offset = (await admin.resetOffsets(group, { topic, partitions: [0], to: 'latest' }))[0]!.after
    }
    this.#topics.push(`topic-${this.#topics.length}`)
    await admin.createTopic({ name: this.#topics.at(-1)!, replicas: this.cluster.running.length })
  }

  #entry (): string {
    return `<entry ${this.#entries++}>`
  }

  /** Returns the name of each log's folder, and the broker that leads it. */
  async locate (logs: readonly Log[]): Promise<Array<{ folder: string, leader: number }>> {
    const { topics, brokers, controllerId } = await this.cluster.check(topicsWithLogs)
    const indexOf = (id: number): number =>
      this.cluster.nodes.findIndex(({ place }) => place.clientPort === brokers.find(one => one.nodeId === id)?.port)
    return logs.map(log => {
      if (log === 'metadata') return { folder: join('topics', metadataGroupKey), leader: indexOf(controllerId) }
      const [name, index] = partitionOf(log)
      const { topicId, partitions } = topics.find(one => one.name === name)!
      const leader = indexOf(partitions.find(one => one.index === index)!.leaderId)
      return { folder: join('topics', `${topicId}-${index}`), leader }
    })
  }

  /** Starts the brokers that are down. One with damaged metadata may refuse to start, or never become ready. */
  async start (): Promise<void> {
    const down = this.cluster.nodes.filter(({ state }) => state === 'down')
    const starts = Promise.allSettled(down.map(async ({ index }) => await this.cluster.start(index)))
    await Promise.race([starts, sleep(20_000, undefined, { ref: false })])
  }

  /** Starts to read everything. The results grow until the signal ends that, or the client is closed. */
  async read (client: RingMQ, signal: AbortSignal): Promise<Read[]> {
    const reads: Read[] = []
    const add = (log: Log, reader: string, expected: readonly string[]): Read =>
      reads[reads.push({ log, reader, expected, found: [] }) - 1]!
    const source = { client, brokers: this.cluster.addresses.join(), topic, signal }
    for (const [reader, start] of Object.entries(readers)) {
      await start(source, this.#messages.map((expected, partition) => add(partition, reader, expected)))
    }
    const [admin, queue, count, topics] = [client.admin(), client.jobs(), this.#jobs.length, this.#topics]
    collect(add('jobs', 'SDK', this.#jobs), async function* () {
      const jobs = await queue.reserveBatch(tube, count, { timeout: 0 })
      // A job whose body cannot be read stays in its tube until the repair.
      while (jobs.length > 0 && jobs.length < count) {
        const more = await queue.reserveBatch(tube, count, { timeout: '10s' })
        if (more.length === 0) break
        jobs.push(...more)
      }
      yield* jobs.toSorted((a, b) => a.id - b.id).map(({ body }) => String(body))
      const { ready } = await queue.stats(tube)
      for (const job of jobs) await queue.release(job)
      if (jobs.length < count && ready > 0) throw new Error('the tube keeps jobs that it cannot hand out')
    })
    collect(add('coordinator', 'SDK', [String(this.#offset)]), async function* () {
      yield* (await admin.getGroupInfo(group))?.offsets.map(({ offset }) => String(offset)) ?? []
    })
    collect(add('metadata', 'SDK', topics), async function* () {
      for (const name of topics) yield (await admin.getTopicInfo(name)).name
    })
    return reads
  }
}

export function partitionOf (log: Exclude<Log, 'metadata'>): [topic: string, index: number] {
  if (log === 'jobs') return [jobsTopic.name, 0]
  return log === 'coordinator' ? [groupsTopic.name, groupPartition(group, groupsTopic.partitions)] : [topic, log]
}
