/**
 * kill -9 in the middle of load, again and again on the same data: nothing acknowledged is lost, nothing is doubled,
 * the order of each producer is kept, offsets are dense, and no producer id is given twice.
 */
import { mkdtemp, readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { seededRandom } from '../../../src/base/prng.ts'
import { initProducerId } from '../../../src/protocol/apis/init-producer-id.ts'
import { RawClient } from '../../support/raw-client.ts'
import { createTopic, readAll, whenLed } from '../../broker/requests.ts'
import { BrokerProcess, type ProcessOptions } from '../../support/broker-process.ts'
import { History } from './history.ts'
import { LoadProducer, Progress } from './load.ts'

export interface KillOptions {
  readonly kills: number
  readonly seed: number
  readonly say: (line: string) => void
}

interface Campaign {
  readonly flush: 'always' | 'os'
  readonly partitions: number
  /** The starts use these numbers in turn. */
  readonly threads: readonly number[]
  /** Whether most kills wait until a partition uses a journal. */
  readonly awaitsJournal?: boolean
}

export const plainCampaigns: readonly Campaign[] = [
  { flush: 'always', partitions: 1, threads: [1] },
  { flush: 'os', partitions: 8, threads: [2] },
  { flush: 'always', partitions: 8, threads: [2] },
  { flush: 'os', partitions: 1, threads: [2] }
]

/** One busy partition among many threads. */
export const wideCampaigns = (threads: number): Campaign[] =>
  (['always', 'os'] as const).map(flush => ({ flush, partitions: 1, threads: [threads] }))

/** These are short, and check their records only at the end. */
export const journalCampaigns: readonly Campaign[] = [[2, 1], [1], [1, 1, 3], [1, 2], [1]].flatMap(threads =>
  [16, 24].map(partitions => ({ flush: 'always', partitions, threads, awaitsJournal: true }))
)

const topic = 'load'
/** Batches acknowledged between two kills, at most. */
const batchesMax = 300
/** A journal must be in use after this many batches. */
const journalBatchesMax = 100_000
/** Every so many kills all partitions are read and checked. */
const checkEvery = 4

/** @throws with the seed, what to run, and what is wrong */
export async function killAgainAndAgain (
  only: string,
  campaigns: readonly Campaign[],
  { kills, seed, say }: KillOptions
): Promise<void> {
  let left = kills
  for (const [i, campaign] of campaigns.entries()) {
    const share = Math.ceil(left / (campaigns.length - i))
    left -= share
    if (share === 0) continue
    const { flush, partitions, threads } = campaign
    const name = `${share} kills, flush ${flush}, ${partitions} partitions, ${threads.join('/')} threads`
    try {
      say(`${name}: ${await runCampaign(campaign, share, seed + i)}`)
    } catch (error) {
      throw new Error(
        `${name}: ${
          (error as Error).message
        }\nseed=${seed}; again: npm run trial crash -- --only ${only} --kills ${kills} --seed ${seed}`,
        { cause: error }
      )
    }
  }
}

async function runCampaign (
  { flush, partitions, threads, awaitsJournal = false }: Campaign,
  kills: number,
  seed: number
): Promise<string> {
  const random = seededRandom(seed)
  const below = (end: number): number => Math.floor(random.next() * end)
  const dataDir = await mkdtemp(join(tmpdir(), 'ringmq-kills-'))
  const segmentBytes = below(2) === 0 ? '1GiB' : '300KiB'
  let starts = 0
  const options = (count = threads[starts++ % threads.length]): ProcessOptions => ({
    dataDir,
    // Small segments, so that kills also meet a change of segment.
    flags: [
      '--log-flush',
      flush,
      '--threads',
      String(count),
      // Threads that wrote journals in one run may start late in the next, or not at all.
      '--min-threads',
      String(below(2) === 0 ? 1 : count),
      '--log-segment-bytes',
      segmentBytes,
      '--logging-level',
      'warn'
    ]
  })
  const filesLike = async (pattern: RegExp): Promise<string[]> =>
    (await readdir(dataDir, { recursive: true })).filter(name => pattern.test(name))
  const histories = Array.from({ length: partitions }, () => new History())
  const progress = new Progress()
  const producers = Array.from({ length: Math.max(4, partitions) }, (_, i) => new LoadProducer({
    name: `p${i}`,
    topic,
    partition: i % partitions,
    history: histories[i % partitions]!,
    progress,
    random: seededRandom(seed * 1000 + i),
    idempotent: i % 4 !== 3,
    isSerial: awaitsJournal && i > 0
  }))
  let broker = await BrokerProcess.start(options())
  let killedWithMarkers = 0
  let killedWhileStarting = 0
  const producerIds = new Set<number>()
  try {
    const first = await RawClient.connect(broker.address)
    // The records have old timestamps, so retention would remove them if a broker lived for half a minute.
    await createTopic(first, topic, partitions, { 'retention.ms': '-1' })
    first.close()
    for (let kill = 0; kill < kills; kill++) {
      await Promise.all(producers.map(async producer => await producer.start(broker.address)))
      if (awaitsJournal && kill % 8 !== 7) {
        const goal = progress.count + journalBatchesMax
        while ((await filesLike(/\.ticket$/)).length < 2) {
          if (progress.count > goal) throw new Error('the partitions take no dirty markers')
          await progress.reached(progress.count + 50)
        }
      }
      await progress.reached(progress.count + 1 + below(batchesMax))
      // In the middle of whatever that was: some turns of this loop later.
      for (let turns = below(20); turns > 0; turns--) await new Promise(resolve => setImmediate(resolve))
      await broker.kill()
      await Promise.all(producers.map(async producer => await producer.ended()))
      if ((await filesLike(/\.ticket$/)).length > 0) killedWithMarkers++
      if (below(4) === 0 && kill + 1 < kills) {
        kill++
        killedWhileStarting++
        broker = BrokerProcess.spawn(options())
        await new Promise(resolve => setTimeout(resolve, below(1500)))
        await broker.kill()
      }
      broker = await BrokerProcess.start(options())
      await checkProducerId(broker, producers, producerIds)
      if (!awaitsJournal && kill % checkEvery === checkEvery - 1) await checkAll(broker, histories, false)
    }
    await Promise.all(producers.map(async producer => await producer.start(broker.address)))
    await progress.reached(progress.count + 20)
    await Promise.all(producers.map(async producer => await producer.stop()))
    await progress.reached(0)
    const records = await checkAll(broker, histories, true)
    const exit = await broker.signal('SIGTERM')
    if (exit.code !== 0) {
      throw new Error(`the last broker ended with ${exit.code ?? exit.signal}: ${broker.output.slice(-2000)}`)
    }
    const left = await filesLike(/journal-|\.ticket$/)
    if (left.length > 0) throw new Error(`a clean stop has left ${left.join(', ')}`)
    return `${records} records, ${progress.count} batches acknowledged, ` +
      `${killedWhileStarting} of the kills while it started, ${killedWithMarkers} others with a journal in use`
  } finally {
    await broker.kill()
    await rm(dataDir, { recursive: true, force: true })
  }
}

async function checkProducerId (
  broker: BrokerProcess,
  producers: readonly LoadProducer[],
  given: Set<number>
): Promise<void> {
  const client = await RawClient.connect(broker.address)
  for (let tries = 0;; tries++) {
    const { errorCode, producerId } = await client.call(initProducerId, 4, {
      transactionalId: null,
      transactionTimeoutMs: 1000
    })
    if (errorCode === 0) {
      if (given.has(producerId) || producers.some(producer => producer.producerId === producerId)) {
        throw new Error(`producer id ${producerId} was given twice`)
      }
      given.add(producerId)
      break
    }
    if (tries === 1000) throw new Error(`no producer id: error ${errorCode}`)
    await new Promise(resolve => setTimeout(resolve, 10))
  }
  client.close()
}

/** Reads all partitions. @returns the number of records */
async function checkAll (broker: BrokerProcess, histories: readonly History[], finished: boolean): Promise<number> {
  const client = await RawClient.connect(broker.address)
  let count = 0
  try {
    await whenLed(client, topic)
    for (const [partition, history] of histories.entries()) {
      const stored = await readAll(client, topic, partition)
      count += stored.length
      const problems = history.problems(stored, finished)
      if (problems.length > 0) {
        throw new Error(
          `partition ${partition}, ${stored.length} records:\n${problems.join('\n')}\n${broker.errors.slice(-2000)}`
        )
      }
    }
  } finally {
    client.close()
  }
  return count
}
