/**
 * Flips a header field or removes a kind of file in running, stopped or killed brokers, and reads everything back.
 *
 * Damage to one replica of three must cost nothing, even if another broker then fails. Nor may a flipped field in two
 * of them. A file that two have lost, or damage to a single broker, may keep clients waiting, but only with an alert or
 * a refused start. No response may ever lack, change or renumber what was acknowledged.
 */
import { dirname } from 'node:path'
import { metadataGroupKey } from '../../../src/actors/controller/options.ts'
import { replayLimits } from '../../../src/actors/partition/pending/log-replay.ts'
import { crc32c } from '../../../src/base/encoding/crc32c.ts'
import { createTopics } from '../../../src/protocol/apis/create-topics.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { jobPut, jobReserve } from '../../../src/protocol/apis/jobs.ts'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { offsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { groupsTopic, jobsTopic } from '../../../src/protocol/domain/internal-topics.ts'
import { metrics } from '../../../src/runtime/metrics/metrics.ts'
import { MemoryStore } from '../../backup/memory-store.ts'
import type { Caller } from '../../sim/clients/caller.ts'
import { fromLoop } from '../../sim/microtasks.ts'
import { dataDir, type SimBroker } from '../../sim/sim-broker.ts'
import { adjust, undoAll } from '../../sim/undo.ts'
import { World } from '../../sim/world.ts'
import { batchesIn } from './batches.ts'
import { Cluster } from './cluster.ts'
import { fields, files } from './harms.ts'

const brokerFiles = ['meta/hard-state', 'meta/identity'] as const
export const logs = ['orders', jobsTopic.name, groupsTopic.name, 'metadata'] as const
/** In the last, all brokers are killed before a checkpoint covers their last write. */
export const moments = ['running', 'stopped', 'killed', 'killed without rest'] as const
export const victims = ['one of three', 'two of three', 'the only broker'] as const

export interface Case {
  readonly log: typeof logs[number]
  readonly harm: keyof typeof fields | typeof files[number] | '.rows' | typeof brokerFiles[number]
  readonly moment: typeof moments[number]
  readonly victims: typeof victims[number]
}

export const harmsOf = (log: Case['log']): Array<Case['harm']> => [
  ...Object.keys(fields) as Array<keyof typeof fields>,
  ...files,
  ...log === jobsTopic.name ? ['.rows' as const] : [],
  ...log === 'metadata' ? brokerFiles : []
]

/** The time in which the brokers elect leaders and save their checkpoints. */
const restMs = 3000
/** It covers a repair, and the wait of voters with log loss. */
const patienceMs = 20_000
const [groupId, tube, maxBytes] = ['billing', 'mail', 1 << 20]

/** Returns what has gone wrong. */
export async function faultsOf (one: Case, seed: number): Promise<string[]> {
  const undo = undoAll(adjust(groupsTopic, { partitions: 1 }), adjust(replayLimits, { unsavedBytesMax: 1 }))
  return await fromLoop(() => new Run(one, seed).play()).finally(undo)
}

class Run {
  readonly #case: Case
  readonly #cluster: Cluster
  readonly #messages: string[] = []
  readonly #jobs: string[] = []
  readonly #topics: string[] = []
  readonly #faults: string[] = []
  #reads = 0
  #hadAlert = false

  constructor (one: Case, seed: number) {
    this.#case = one
    const size = one.victims === 'the only broker' ? 1 : 3
    const config = { logIndexIntervalBytes: 64, defaultReplicationFactor: size }
    this.#cluster = new Cluster(new World(seed), size, config, new MemoryStore(() => 0))
  }

  get #isSudden (): boolean {
    return this.#case.moment === 'killed without rest'
  }

  play (): string[] {
    const [cluster, { moment, victims }] = [this.#cluster, this.#case]
    const harmed = cluster.brokers.slice(0, victims === 'two of three' ? 2 : 1)
    cluster.start()
    cluster.pass(restMs)
    this.#write(restMs)
    // A clean stop leaves each kind of file, and the next term.
    this.#stop(cluster.brokers)
    cluster.start()
    const folder = `${dataDir}/topics/${this.#folderName()}`
    const isSudden = this.#isSudden
    const ended = isSudden ? cluster.brokers : harmed
    this.#write(isSudden ? 0 : restMs)
    if (moment === 'stopped') this.#stop(ended)
    else if (moment !== 'running') { for (const broker of ended) broker.kill() }
    if (moment !== 'running' && !isSudden && victims === 'one of three') this.#write(restMs)
    for (const broker of harmed) this.#harm(broker, folder)
    if (moment === 'running') {
      this.#read('while it runs')
      for (const broker of harmed) broker.kill()
    }
    for (const broker of ended) broker.start()
    cluster.pass(restMs)
    this.#read('after the start')
    if (victims === 'one of three' && this.#case.harm !== 'meta/identity') {
      cluster.pass(patienceMs)
      cluster.brokers[1]!.switchOff()
      this.#read('without another broker')
    }
    return this.#faults
  }

  #stop (brokers: readonly SimBroker[]): void {
    for (const broker of brokers) {
      this.#cluster.complete('a stop', () => new Promise<void>(resolve => broker.stop(resolve)))
    }
  }

  #write (pauseMs: number): void {
    const cluster = this.#cluster
    const [orders, queue] = [cluster.caller('orders', groupId), cluster.caller(jobsTopic.name)]
    cluster.complete('everything is acknowledged', async () => {
      const name = this.#topics.length === 0 ? 'orders' : `topic-${this.#topics.length}`
      const [creator, topics] = [cluster.caller(name), [{ name, numPartitions: 1, replicationFactor: -1 }]]
      while (creator.client.topicId === '') {
        await creator.attempt('any', createTopics, 7, { topics, timeoutMs: 2000 })
        await creator.refresh()
      }
      this.#topics.push(name)
      for (let count = 0; count < 3; count++) {
        const entry = `<entry ${this.#messages.length}>`
        this.#messages.push(`${await orders.write(0, entry)} ${entry}`)
        const jobs = [{ tube, priority: 0, ttrMs: 1000, body: Buffer.from(entry) }]
        await queue.insist(0, jobPut, 0, { jobs })
        this.#jobs.push(entry)
        const partitions = [{ index: 0, committedOffset: this.#messages.length }]
        await orders.insist('group', offsetCommit, 9, {
          groupId,
          memberId: '',
          topics: [{ name: 'orders', partitions }]
        })
      }
    })
    cluster.pass(pauseMs)
  }

  #folderName (): string {
    if (this.#case.log === 'metadata') return metadataGroupKey
    const caller = this.#cluster.caller(this.#case.log)
    this.#cluster.complete('the id is known', async () => {
      while (caller.client.topicId === '') await caller.refresh()
    })
    return `${caller.client.topicId}-0`
  }

  #harm ({ disk }: SimBroker, folder: string): void {
    const { harm } = this.#case
    const paths = [...disk.sizes.keys()].sort()
    if (harm in fields) {
      const path = paths.findLast(path => dirname(path) === folder && path.endsWith('.log'))!
      const { position } = batchesIn(Buffer.from(disk.peek(path))).at(-1)!
      return disk.decay(path, position + fields[harm as keyof typeof fields], 64)
    }
    const gone = paths.filter(path => path === `${dataDir}/${harm}` || dirname(path) === folder && path.endsWith(harm))
    if (gone.length === 0 && harm !== 'folder') this.#faults.push(`there is no file ${harm}`)
    this.#cluster.complete('the removal', async () => {
      for (const path of gone) await disk.remove(path)
      if (harm === 'folder') await disk.removeFolder(folder)
    })
  }

  #read (when: string): void {
    const { world, brokers } = this.#cluster
    const endMs = world.nowMs + patienceMs
    const readers = {
      messages: [this.#messages.join(), readMessages],
      jobs: [this.#jobs.join(), readJobs],
      offset: [String(this.#messages.length), readOffset],
      topics: [this.#topics.join(), readTopics]
    } as const
    const waiting = new Set(Object.keys(readers))
    this.#reads++
    for (const [name, [expected, read]] of Object.entries(readers)) {
      const topic = name === 'jobs' ? jobsTopic.name : 'orders'
      const caller = this.#cluster.caller(topic, `${name}-${this.#reads}`)
      world.spawn(async () => {
        for (; world.nowMs < endMs; await caller.pause(200)) {
          const found = await read(name === 'offset' ? this.#cluster.caller(topic, groupId) : caller, this.#reads)
          if (found === undefined) continue
          // A broker that was killed without a rest learns from the next controller that the newest topic is committed.
          if (name === 'topics' && this.#isSudden && found === this.#topics.slice(0, -1).join()) continue
          if (found !== expected) this.#faults.push(`${when}, the ${name} are "${found}"`)
          return waiting.delete(name)
        }
        return false
      })
    }
    world.run(endMs, () => waiting.size === 0)
    this.#hadAlert ||= brokers.some(broker =>
      world.noted('start-failed', broker.number) + broker.metric(metrics.quarantinedPartitions) +
        broker.metric(metrics.damagedSegments) > 0
    )
    const { victims, harm } = this.#case
    const mayWait = this.#hadAlert &&
      (victims === 'the only broker' || (victims === 'two of three' && !(harm in fields)))
    if (waiting.size > 0 && !mayWait) this.#faults.push(`${when}, nobody serves the ${[...waiting].join(', ')}`)
    // The jobs return to their tube.
    this.#cluster.pass(restMs)
  }
}

// Each of these returns undefined after an error.

async function readMessages (caller: Caller): Promise<string | undefined> {
  const found: string[] = []
  for (let fetchOffset = 0;;) {
    const topics = [{ name: 'orders', partitions: [{ index: 0, fetchOffset, partitionMaxBytes: maxBytes }] }]
    const response = await caller.attempt(0, fetch, 12, { maxWaitMs: 100, minBytes: 1, maxBytes, topics })
    const { records, highWatermark = Infinity } = response?.topics[0]!.partitions[0] ?? {}
    const batches = batchesIn(Buffer.from(records ?? []))
    if (!batches.every(({ bytes, term }) => crc32c(bytes.subarray(21)) >>> 0 === bytes.readUInt32BE(17) && term < 64)) {
      return 'a changed batch'
    }
    found.push(...batches.flatMap(({ start, names }) => names.map(name => `${start} ${name}`)))
    fetchOffset = batches.at(-1)?.end ?? fetchOffset
    if (fetchOffset >= highWatermark) return found.join()
    if (batches.length === 0) return undefined
  }
}

async function readJobs (caller: Caller, token: number): Promise<string | undefined> {
  const response = await caller.attempt(0, jobReserve, 0, { tubes: [tube], token, limit: 100, maxWaitMs: 0 })
  // A job whose body cannot be read stays in its tube.
  return response?.jobs.map(({ body }) => Buffer.from(body).toString()).sort().join() || undefined
}

async function readOffset (caller: Caller): Promise<string | undefined> {
  const groups = [{ groupId, topics: [{ name: 'orders', partitionIndexes: [0] }] }]
  const response = await caller.attempt('group', offsetFetch, 9, { groups })
  return response && String(response.groups[0]!.topics[0]!.partitions[0]!.committedOffset)
}

async function readTopics (caller: Caller): Promise<string | undefined> {
  const response = await caller.send('any', metadata, 12, { topics: null, allowAutoTopicCreation: false })
  return response?.topics.filter(({ isInternal }) => !isInternal).map(({ name }) => name).sort().join()
}
