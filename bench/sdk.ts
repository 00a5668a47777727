/**
 * `npm run bench sdk`: what a message costs the process of a program that sends or reads it with our SDK,
 * @platformatic/kafka and kafkajs. All of them wait for all replicas, and use one broker, whose own cost does not
 * count. The case `keyed` spreads each call over 64 partitions, one call at a time, which makes the smallest batches.
 * In `keyed-16`, sixteen callers share the producer.
 */
import { RingMQ } from '../src/index.ts'
import {
  benchOptions,
  Checksum,
  figuresOf,
  printResults,
  type Result,
  Results,
  settleDisk,
  summary,
  values,
  wants
} from './harness.ts'
import type { SdkCost, SdkLoad } from './loads/sdk-client.ts'
import { recordRound } from './published/rounds.ts'
import { startRingmq } from '../test/support/programs/subjects.ts'
import { startTurns, type TurnProcess } from './turn-process.ts'

const options = benchOptions()
const sdkClients = ['ringmq', 'platformatic', 'kafkajs'] as const satisfies ReadonlyArray<SdkLoad['client']>
const keyedPartitions = 64

/** The topics that consumers read. */
async function fill (load: Omit<SdkLoad, 'client' | 'work'>): Promise<void> {
  const { port, topic, messages, warmupMessages, valueBytes, batch } = load
  await using client = new RingMQ({ brokers: `127.0.0.1:${port}` })
  const value = Buffer.alloc(valueBytes, 'ringmq ')
  for (const [name, count] of [[topic, messages], [`${topic}-warm`, warmupMessages]] as const) {
    for (let left = count; left > 0; left -= batch) {
      await client.producer().sendBatch(Array.from({ length: Math.min(batch, left) }, () => ({ topic: name, value })))
    }
  }
}

const results = new Results('sdk', options)
const medians: Result[] = []

/** The clients take turns in each round, so that whatever else the machine does concerns all of them. */
async function compare (load: Omit<SdkLoad, 'client'>, more: Result['settings'] = {}): Promise<void> {
  const { work, valueBytes, batch, messages } = load
  const lines: Result[] = []
  // The keyed case needs a long warm-up, so each client keeps its process for all rounds.
  const kept = new Map<string, TurnProcess<SdkCost>>()
  for (let round = 0; round < options.rounds; round++) {
    for (const client of sdkClients) {
      const topic = work === 'produce' ? `${load.topic}-${client}-${round}` : load.topic
      lines.push(
        await results.measure(work, { client, valueBytes, batch, messages, ...more }, async () => {
          const child = kept.get(client) ?? await startTurns<SdkCost>('sdk-client.ts', { ...load, client, topic })
          if (!options.smoke) settleDisk()
          const { seconds, user, system, bytes } = await child.turn()
          if (work === 'keyed') kept.set(client, child)
          else child.stop()
          return { messages, bytes, seconds, cpu: { user, system }, checksum: new Checksum().add(bytes).toString() }
        }, round)
      )
      recordRound(`${load.topic} ${more.flush ?? 'os'}`, client, figuresOf(lines.at(-1)!))
    }
  }
  for (const child of kept.values()) child.stop()
  for (const client of sdkClients) medians.push(summary(lines.filter(({ settings }) => settings.client === client)))
}

const sized = (messages: number): number => options.smoke ? 500 : messages

async function onePartition (port: number, work: 'produce' | 'consume'): Promise<void> {
  for (const [valueBytes, count] of values(options, [[100, 200_000], [1024, 100_000]] as const)) {
    const load = {
      port,
      work,
      topic: `${work}-${valueBytes}`,
      messages: sized(count),
      warmupMessages: sized(count) / 5,
      valueBytes,
      batch: 100,
      callers: 4
    }
    if (work === 'consume') await fill(load)
    await compare(load)
  }
}

async function keyed (port: number, flush: string, topic: string, callers: number): Promise<void> {
  await using client = new RingMQ({ brokers: `127.0.0.1:${port}` })
  await client.admin().createTopic({ name: topic, partitions: keyedPartitions })
  // Code that runs once for each request needs many calls before V8 has compiled it.
  const counts = { warmupMessages: sized(200_000), messages: sized(30_000) }
  await compare(
    { port, work: 'keyed', topic, ...counts, valueBytes: 100, batch: 100, callers },
    { partitions: keyedPartitions, flush, callers }
  )
}

for (const flush of values(options, ['always', 'os'] as const)) {
  const { port, stop } = await startRingmq({ flush })
  try {
    for (const [benchCase, callers] of values(options, [['keyed', 1], ['keyed-16', 16]] as const)) {
      if (wants(options.rows, benchCase)) await keyed(port, flush, benchCase, callers)
    }
    for (const work of ['produce', 'consume'] as const) {
      if (flush === 'os' && wants(options.rows, work)) await onePartition(port, work)
    }
  } finally {
    await stop()
  }
}
printResults(medians)
process.exit(0)
