/**
 * `npm run bench ordered`: what order and deduplication cost a message, in CPU time of client and broker together.
 * In each round, producers with and without it send the same messages to one broker, one after the other. And what many
 * message groups cost.
 */
import { mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { benchOptions, Checksum, figure, median, type Result, Results, settleDisk, total, wants } from './harness.ts'
import { Client } from '../test/support/wire/client.ts'
import type { GroupsCost, GroupsLoad } from './loads/ordered-groups.ts'
import type { ProducerCost, ProducerLoad } from './loads/own-producer.ts'
import { runProgram } from '../test/support/process-stats.ts'
import { dataFolder, startRingmq } from '../test/support/programs/subjects.ts'

interface Way extends Pick<ProducerLoad, 'by' | 'hasIds'> {
  readonly dedup?: string
}

interface BenchCase {
  readonly batch: number
  readonly messages: number
  /** The first one is what the others are compared with. */
  readonly ways: Readonly<Record<string, Way>>
}

const order = { 'by key': { by: 'key', hasIds: false }, ordered: { by: 'group', hasIds: false } } as const
const cases: Readonly<Record<string, BenchCase>> = {
  'order-singles': { batch: 1, messages: 100_000, ways: order },
  'order-batches': { batch: 100, messages: 200_000, ways: order },
  deduplication: {
    batch: 100,
    messages: 200_000,
    ways: {
      off: { by: 'key', hasIds: true },
      id: { by: 'key', hasIds: true, dedup: 'id' },
      content: { by: 'key', hasIds: true, dedup: 'content' }
    }
  }
}
const options = benchOptions()
const partitions = 4
const valueBytes = 100
const withinMs = 300_000
const probe = join(import.meta.dirname, 'loads', 'memory-probe.cjs')
/** The probe has looked several times by then. */
const restMs = options.smoke ? 10 : 10_000

async function runLoad<Cost> (name: string, load: ProducerLoad | GroupsLoad): Promise<Cost> {
  const { stdout } = await runProgram(process.execPath, [
    '--expose-gc',
    join(import.meta.dirname, 'loads', `${name}.ts`),
    JSON.stringify(load)
  ], { withinMs })
  return JSON.parse(stdout) as Cost
}

const results = new Results('ordered', options)
const table = ['| messages | CPU µs a message | messages/s | speed by CPU time ÷ the first |', '|---|---|---|---|']
const { port, server, stop } = await startRingmq({ flush: 'os' })
try {
  const client = await Client.connect(port)
  for (const [name, { batch, messages: usual, ways }] of Object.entries(cases)) {
    if (!wants(options.rows, name)) continue
    const messages = options.smoke ? 500 : usual
    const rounds: Result[][] = []
    for (let round = 0; round < options.rounds; round++) {
      const lines: Result[] = []
      for (const [way, { dedup, ...load }] of Object.entries(ways)) {
        lines.push(
          await results.measure(name, { way, batch, valueBytes, messages }, async () => {
            const topic = `${name}-${way.replace(' ', '-')}-${round}`
            await client.createTopic(topic, partitions, dedup === undefined ? {} : { 'ringmq.dedup': dedup })
            if (!options.smoke) settleDisk()
            const { seconds, client: own, broker, sent } = await runLoad<ProducerCost>('own-producer', {
              ...load,
              port,
              brokerPid: server.pid,
              topic,
              messages,
              batch,
              valueBytes
            })
            const stored = (await client.offsets(topic, partitions, -1)).reduce((sum, end) => sum + end, 0)
            if (stored !== sent) throw new Error(`${topic} has ${stored} of ${sent} messages`)
            return {
              messages,
              bytes: messages * valueBytes,
              seconds,
              cpu: { user: own.user + broker.user, system: own.system + broker.system },
              checksum: new Checksum().add(stored).toString()
            }
          }, round)
        )
      }
      rounds.push(lines)
    }
    for (const [i, way] of Object.keys(ways).entries()) {
      const cost = (round: readonly Result[], i: number): number => total(round[i]!.cpuPerMillion)!
      const ratios = rounds.map(round => cost(round, 0) / cost(round, i))
      const compared = i === 0
        ? '1'
        : `${figure(median(ratios))} (${figure(Math.min(...ratios))}–${figure(Math.max(...ratios))})`
      table.push(
        `| ${name}: ${way} | ${figure(median(rounds.map(round => cost(round, i))))} | ${
          figure(median(rounds.map(round => round[i]!.messagesPerSecond)))
        } | ${compared} |`
      )
    }
  }
  client.close()
} finally {
  await stop()
}
if (table.length > 2) console.log(table.join('\n'))

/**
 * @returns also the bytes of ArrayBuffers in all threads of a broker that has started anew with what such a load left
 */
async function afterRestart (load: Omit<GroupsLoad, 'port'>): Promise<GroupsCost & { readonly brokerBytes: number }> {
  const first = await startRingmq({ flush: 'os', threads: 1 })
  const cost = await runLoad<GroupsCost>('ordered-groups', { ...load, port: first.port }).finally(async () =>
    await first.stop()
  )
  const folder = dataFolder('memory')
  mkdirSync(folder, { recursive: true })
  const second = await startRingmq({
    flush: 'os',
    threads: 1,
    keepData: true,
    env: { MEMORY_PROBE: folder, NODE_OPTIONS: `-r ${probe}` }
  })
  await sleep(restMs)
  const brokerBytes = readdirSync(folder).reduce(
    (sum, thread) => sum + Number(readFileSync(join(folder, thread), 'latin1')),
    0
  )
  await second.stop()
  return { ...cost, brokerBytes }
}

if (wants(options.rows, 'groups')) {
  const { topics, groups } = options.smoke ? { topics: 2, groups: 100 } : { topics: 100, groups: 100_000 }
  const costs: Array<Record<'routeUs' | 'client' | 'broker', number>> = []
  for (let round = 0; round < options.rounds; round++) {
    const without = await afterRestart({ topics, groups: 0 })
    const { routeUs, topicBytes, brokerBytes } = await afterRestart({ topics, groups })
    costs.push({ routeUs, client: topicBytes / 1024, broker: (brokerBytes - without.brokerBytes) / topics / 1024 })
  }
  const of = (name: keyof typeof costs[number]): string => figure(median(costs.map(cost => cost[name])))
  console.log(
    `${groups} message groups in each of ${topics} topics: ${
      of('routeUs')
    } µs of CPU time to find the partition of one; KiB of ArrayBuffers a topic: ${of('client')} in the client, ${
      of('broker')
    } in the broker`
  )
}
process.exit(0)
