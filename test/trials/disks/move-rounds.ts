/**
 * Rounds in which the power fails while synced partitions move between two threads that both use a journal.
 *
 * With replicas, only two of three brokers run, so each acknowledged record must be on the disks of both. After the
 * power loss, the third takes the place of one of them. So the other one cannot hide a loss behind its peer's copy.
 */
import { globSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { wholeTopic } from '../../support/replicated-topics.ts'
import { ownerOf, dirtyMarkersOf } from '../../../src/storage/log/journal/journal-format.ts'
import { journalTuning } from '../../../src/storage/log/journal/thread-journals.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { batchOf, readAll, type ReadRecord } from '../../broker/requests.ts'
import { ClusterClient } from '../../support/cluster-client.ts'
import { type BrokerNode, Cluster } from '../../support/cluster.ts'
import { forcedMovesEnv, forcedMovesOf, forceMoves } from '../../support/forced-moves.ts'
import { openNetwork } from '../../support/network.ts'
import { RawClient } from '../../support/raw-client.ts'
import { until } from '../../support/until.ts'
import { Ledger } from './ledger.ts'
import { LoopDisk } from './loop-disk.ts'
import { witnessEnv } from './subject.ts'

const topic = 'trial'
/** Even after random moves, and with half of the leaders elsewhere, each thread has the logs that a journal needs. */
const partitions = 12
const settings = { 'segment.bytes': String(128 * 1024), 'retention.ms': '-1' }
const valueBytesMax = 4000
const moves = { topic, count: 3, atOnce: 3, pauseMs: 0 }
/** After this many requests, a log that has moved uses the journal of its new thread. */
const writesToJoin = 3 * journalTuning.groupsBeforeMarker

export interface MoveRoundsOptions {
  readonly replicas: 1 | 3
  readonly root: string
  /** Returns a random integer from 0 up to `end`, exclusive. */
  readonly below: (end: number) => number
}

/** The name under which a round is counted if the power failed during a move, with a journal on both threads. */
export const lossDuringMove = (replicas: number): string =>
  `power losses during moves with ${replicas === 1 ? 'one replica' : 'three replicas'}`

export class MoveRounds implements AsyncDisposable {
  readonly #disk = new LoopDisk(512 << 20)
  readonly #env = witnessEnv(this.#disk)
  readonly #ledgers = Array.from({ length: partitions }, () => new Ledger())
  readonly #options: MoveRoundsOptions
  readonly #count: (what: string, count: number) => void
  #cluster: Cluster | undefined
  #client!: ClusterClient
  #topicId = ''
  #writes = 0

  constructor (options: MoveRoundsOptions, count: (what: string, count: number) => void) {
    this.#options = options
    this.#count = count
  }

  /** What the brokers have logged in all rounds. */
  get log (): string {
    return this.#cluster?.nodes.flatMap(node => [node.name, ...node.logs, node.process?.errors]).join('\n') ?? ''
  }

  /** @returns the faults that the round has found. After one, further rounds would prove nothing. */
  async run (): Promise<string[]> {
    return await this.#run().catch((error: Error) => [error.message])
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.#client?.close()
    await this.#cluster?.close()
    this.#disk[Symbol.dispose]()
  }

  async #run (): Promise<string[]> {
    const { replicas, below } = this.#options
    const cluster = this.#cluster ?? await this.#found()
    const survivor = cluster.running[below(cluster.running.length)]!
    const spare = cluster.nodes.filter(({ state }) => state === 'down')
    const process = survivor.process!
    const cut = new AbortController()
    const writing = Promise.all(Array.from({ length: 2 }, async () => {
      const acknowledged: Acknowledged[] = []
      while (!cut.signal.aborted) acknowledged.push(...await this.#write())
      return acknowledged
    }))
    await this.#cutDuringMoves(cluster, survivor).finally(() => cut.abort())
    this.#note((await writing).flat())
    await this.#disk.remount()
    if (forcedMovesOf(process).runningCount === 0) this.#count('power losses just after moves', 1)
    else this.#count(this.#hasTwoJournals(survivor) ? lossDuringMove(replicas) : 'power losses without two journals', 1)
    this.#count('forced moves', forcedMovesOf(process).tookMs.length)
    // A volume can also lose its cache while the machine keeps running.
    if (below(4) > 0) this.#changeBootId()
    await Promise.all([survivor, ...spare].map(async ({ index }) => await cluster.start(index)))
    return await this.#compare()
  }

  async #found (): Promise<Cluster> {
    const { replicas, root } = this.#options
    await this.#disk.format()
    this.#changeBootId()
    const env = { ...this.#env, ...forcedMovesEnv(moves, this.#env.NODE_OPTIONS) }
    const cluster = this.#cluster = await Cluster.start({
      network: await openNetwork('plain', replicas),
      folder: this.#disk.folder,
      root,
      flags: ['--threads', '2', '--jobs-port', '0', '--http-console', 'off'],
      each: () => ({ env })
    })
    this.#client = new ClusterClient({ addresses: cluster.addresses, answerMs: 30_000 })
    await this.#client.createTopic(topic, partitions, replicas, settings)
    if (replicas > 1) await wholeTopic(this.#client, cluster.addresses, topic, partitions)
    this.#topicId = (await this.#client.metadata([topic])).topics[0]!.topicId.replaceAll('-', '')
    if (replicas > 1) await cluster.stop(0)
    return cluster
  }

  #changeBootId (): void {
    writeFileSync(this.#env.WITNESS_BOOT_ID, `${crypto.randomUUID()}\n`)
  }

  async #cutDuringMoves (cluster: Cluster, survivor: BrokerNode): Promise<void> {
    const { below } = this.#options
    await until(() => this.#hasTwoJournals(survivor), 'both threads use a journal')
    const moved = () => forcedMovesOf(survivor.process!)
    const move = (): void => cluster.running.forEach(({ process }) => forceMoves(process!))
    for (let done = 1, last = 1 + below(3); done <= last; done++) {
      move()
      await until(() => moved().tookMs.length === done * moves.count, 'partitions move')
      const end = this.#writes + below(2 * writesToJoin)
      await until(() => this.#writes >= end, 'writes go on')
    }
    if (below(3) > 0) {
      // The kernel may write any part of a segment at any time, and so leave holes.
      for (const path of this.#files(survivor, '*.log').filter(() => below(2) === 0)) {
        const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0
        this.#disk.writeBack(path, below(size), below(2) * below(size))
      }
      await this.#disk.commit()
    }
    const { tookMs } = moved()
    move()
    // `until` would ask too seldom.
    for (let left = 10_000; left > 0 && moved().runningCount + moved().tookMs.length === tookMs.length; left--) {
      await sleep(1)
    }
    // The first moves of a process are the slowest, so a longer wait would often miss these.
    await sleep(below(0.75 * Math.min(...tookMs)))
    const kills = cluster.running.map(async ({ index }) => await cluster.kill(index))
    this.#disk.cutPower()
    await Promise.all(kills)
  }

  /** Whether the dirty markers of the topic's logs name journals of both threads. */
  #hasTwoJournals (node: BrokerNode): boolean {
    const markers = dirtyMarkersOf(this.#files(node, '*.ticket').map(path => basename(path)))
    return new Set(markers.map(({ journalId }) => ownerOf(journalId).thread)).size === 2
  }

  #files ({ dataDir }: BrokerNode, pattern: string): string[] {
    return globSync(join(dataDir, 'topics', `${this.#topicId}-*`, pattern))
  }

  /** Sends one record to each partition that has a leader, without a retry. */
  async #write (): Promise<Acknowledged[]> {
    const [client, { below }] = [this.#client, this.#options]
    this.#writes++
    const leaders = await Array.fromAsync(this.#ledgers.keys(), async index => await client.leaderOf(topic, index))
    const acknowledged: Acknowledged[] = []
    await Promise.all(Array.from(Map.groupBy(leaders.keys(), index => leaders[index]), async ([address, indexes]) => {
      if (address === undefined) return
      const values = new Map(indexes.map(index => [index, this.#ledgers[index]!.newValue(20 + below(valueBytesMax))]))
      const response = await client.call(address, apis.produce, 9, {
        acks: -1,
        timeoutMs: 5000,
        topics: [{ name: topic, partitions: indexes.map(index => ({ index, records: batchOf([values.get(index)!]) })) }]
      }).catch(() => undefined)
      for (const index of indexes) {
        const own = response?.topics[0]!.partitions.find(one => one.index === index)
        if (own?.errorCode === 0) acknowledged.push({ index, offset: own.baseOffset, value: values.get(index)! })
        else client.forget(topic, index, address)
      }
    }))
    if (acknowledged.length < partitions) await sleep(200)
    return acknowledged
  }

  #note (acknowledged: readonly Acknowledged[]): void {
    for (const { index, offset, value } of acknowledged.toSorted((a, b) => a.offset - b.offset)) {
      this.#ledgers[index]!.acknowledge(offset, value)
    }
    this.#count('records acknowledged', acknowledged.length)
  }

  async #compare (): Promise<string[]> {
    // A leader that has acknowledged a record serves all earlier ones.
    await until(async () => {
      const acknowledged = await this.#write()
      this.#note(acknowledged)
      return acknowledged.length === partitions
    }, 'all partitions accept writes')
    const verdicts = await Promise.all(
      this.#ledgers.map(async (ledger, index) => ledger.compare(await this.#read(index)))
    )
    for (const { lostCount } of verdicts) this.#count('records lost', lostCount)
    return verdicts.flatMap(({ faults }, index) => faults.map(fault => `partition ${index}: ${fault}`))
  }

  async #read (partition: number): Promise<ReadRecord[]> {
    let records: ReadRecord[] | undefined
    await until(async () => {
      const leader = await this.#client.leaderOf(topic, partition)
      if (leader === undefined) return false
      const client = await RawClient.connect(leader)
      records = await readAll(client, topic, partition).catch(() => undefined).finally(() => client.close())
      if (records === undefined) this.#client.forget(topic, partition, leader)
      return records !== undefined
    }, `partition ${partition} is readable`)
    return records!
  }
}

interface Acknowledged extends ReadRecord {
  readonly index: number
}
