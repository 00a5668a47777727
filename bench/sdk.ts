/**
 * `npm run bench -- sdk`: what a message costs the process of a program that sends or reads it with our SDK,
 * @platformatic/kafka and kafkajs. All of them wait for all replicas, and use one broker, whose own cost does not
 * count.
 */
import { join } from 'node:path'
import { RingMQ } from '../src/index.ts'
import {
  benchOptions,
  Checksum,
  printResults,
  type Result,
  Results,
  settleDisk,
  summary,
  values,
  wants
} from './harness.ts'
import type { SdkCost, SdkLoad } from './loads/sdk-client.ts'
import { runProgram } from './process-stats.ts'
import { startRingmq } from './subjects.ts'

const options = benchOptions()
const sdkClients = ['ringmq', 'platformatic', 'kafkajs'] as const satisfies ReadonlyArray<SdkLoad['client']>
const withinMs = 300_000
const program = join(import.meta.dirname, 'loads', 'sdk-client.ts')

async function costOf (load: SdkLoad): Promise<SdkCost> {
  const { stdout } = await runProgram(process.execPath, [program, JSON.stringify(load)], { withinMs })
  return JSON.parse(stdout) as SdkCost
}

/** The topics that consumers read. */
async function fill ({ port, topic, messages, valueBytes, batch }: Omit<SdkLoad, 'client' | 'work'>): Promise<void> {
  await using client = new RingMQ({ brokers: `127.0.0.1:${port}` })
  const value = Buffer.alloc(valueBytes, 'ringmq ')
  for (const [name, count] of [[topic, messages], [`${topic}-warm`, messages * 0.2]] as const) {
    for (let left = count; left > 0; left -= batch) {
      await client.producer().sendBatch(Array.from({ length: Math.min(batch, left) }, () => ({ topic: name, value })))
    }
  }
}

const results = new Results('sdk', options)
const medians: Result[] = []
const { port, stop } = await startRingmq({ flush: 'os' })
try {
  for (const work of ['produce', 'consume'] as const) {
    if (!wants(options.rows, work)) continue
    for (const [valueBytes, batch, count] of values(options, [[100, 100, 200_000], [1024, 100, 100_000]] as const)) {
      const messages = options.smoke ? 500 : count
      const load = { port, messages, valueBytes, batch }
      if (work === 'consume') await fill({ ...load, topic: `read-${valueBytes}` })
      const lines: Result[] = []
      // One client after the other in each round: what else the machine does concerns all of them.
      for (let round = 0; round < options.rounds; round++) {
        for (const client of sdkClients) {
          const topic = work === 'consume' ? `read-${valueBytes}` : `${client}-${valueBytes}-${round}`
          lines.push(
            await results.measure(work, { client, valueBytes, batch, messages }, async () => {
              if (!options.smoke) settleDisk()
              const { seconds, user, system, bytes } = await costOf({ ...load, client, work, topic })
              return { messages, bytes, seconds, cpu: { user, system }, checksum: new Checksum().add(bytes).toString() }
            }, round)
          )
        }
      }
      for (const client of sdkClients) medians.push(summary(lines.filter(({ settings }) => settings.client === client)))
    }
  }
} finally {
  await stop()
}
printResults(medians)
process.exit(0)
