/** Long turns of the Java client and franz-go, with messages of 1 KiB and the clients' default batching. */
import { RingMQ } from '../../src/client/index.ts'
import { settleDisk } from '../harness.ts'
import { Client } from '../../test/support/wire/client.ts'
import { type ClientRun, type Driver, javaConsumer, javaProducer } from '../peers/clients.ts'
import { fill, newGroup, randomKeys } from '../share/backlog.ts'
import { readShared } from '../share/cpu.ts'
import { untilIdle, watchUsage } from '../usage.ts'
import { cpuOf } from './cpu.ts'
import type { BenchCase, Target, Turn } from './case.ts'

const partitions = 8
const valueBytes = 1024
/** Compilers count calls, not bytes, so small requests warm a server up much sooner. */
const smallBatches = ['batch.size=2400', 'max.request.size=7000']
const smallFetches = ['--fetch-size', '32768']
let topics = 0

/** Runs a client on a topic, which must then hold the run's messages. A run that names none gets a temporary topic. */
async function turnOf (
  { port, addresses, pids, root }: Target,
  driver: Driver,
  run: Pick<ClientRun, 'messages' | 'args'> & { readonly topic?: string }
): Promise<Turn> {
  const { topic = `bulk-${topics++}`, messages } = run
  const client = await Client.connect(port)
  await client.createTopic(topic, partitions)
  const used = watchUsage(pids)
  const { bytes, seconds } = await driver({ ...run, addresses, topic, valueBytes, isWarm: true })
  const usage = used()
  const held = (await client.offsets(topic, partitions, -1)).reduce((sum, offset) => sum + offset)
  if (held !== messages) throw new Error(`${topic} holds ${held} messages, not ${messages}`)
  if (run.topic === undefined) await client.deleteTopic(topic)
  client.close()
  await untilIdle(pids)
  const details = {
    'wake-ups per MB': usage.wakeUps / (bytes / 1e6),
    'MB read from disk': usage.diskReadBytes / 1e6,
    ...root !== undefined && { "% of CPU in V8's helper threads": 100 * usage.helperSeconds / usage.ranSeconds }
  }
  const compilingShare = root === undefined ? usage.compilingSeconds / usage.ranSeconds : undefined
  return { count: bytes / 1e6, seconds, ranSeconds: usage.ranSeconds, compilingShare, details }
}

const warmed = new WeakSet<Target>()

export function batchesCase (name: string, driver: Driver, messages: number): BenchCase {
  return {
    name,
    bytes: messages * valueBytes,
    open: async target => {
      if (!warmed.has(target)) await turnOf(target, javaProducer, { messages, args: smallBatches })
      warmed.add(target)
      return { turn: async () => await turnOf(target, driver, { messages }) }
    }
  }
}

const filled = new WeakSet<Target>()

/** All of these cases read one topic, which the first of them writes. */
export function fetchesCase (name: string, driver: Driver, messages: number): BenchCase {
  const run = { topic: 'fetched', messages }
  return {
    name,
    open: async target => {
      if (!filled.has(target)) {
        await turnOf(target, javaProducer, run)
        await turnOf(target, javaConsumer, { ...run, args: smallFetches })
        settleDisk()
      }
      filled.add(target)
      return { turn: async () => await turnOf(target, driver, run) }
    }
  }
}

/** The load is that of `share/cpu.ts`: in each turn, a new share group reads the same backlog. */
export function shareCase (topic: string, records: number): BenchCase {
  return {
    name: topic,
    countsMessages: true,
    open: async target => {
      const client = new RingMQ({ brokers: [...target.addresses] })
      await fill(client, { topic, records, valueBytes, keyOf: randomKeys(10_000) })
      let groups = 0
      return {
        turn: async () => {
          const group = await newGroup(client, false, groups++)
          const [used, start] = [watchUsage(target.pids), performance.now()]
          await readShared(target.port, group, topic, records)
          return { count: records, seconds: (performance.now() - start) / 1000, ...cpuOf(target, used()) }
        },
        close: async () => await client.close()
      }
    }
  }
}
