/**
 * How the rate of an ordered group grows with its handlers. Each handler sleeps for 10 ms, and the backlog has 100
 * keys. The broker and all clients have their default settings, so every save is synced. A handler is one slot of the
 * SDK's `concurrency`, or one consumer of Java or franz-go. Each run is counted after as long a warm-up.
 * `--handlers N` measures only that number, and `--seconds N` sets the length of a run.
 */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from '../../src/client/index.ts'
import { until } from '../../test/support/until.ts'
import { type BenchOptions, figure, median, wants } from '../harness.ts'
import { franz } from '../peers/clients.ts'
import { kafkaClasspath } from '../../test/support/programs/kafka.ts'
import { runProgram } from '../../test/support/process-stats.ts'
import { recordRound } from '../published/rounds.ts'
import { startRingmq } from '../../test/support/programs/subjects.ts'
import { fill, newGroup, randomKeys } from './backlog.ts'

interface Run {
  readonly broker: string
  readonly group: string
  readonly handlers: number
  readonly ms: number
}

const topic = 'work'
const clients = [
  { name: 'sdk', counts: [1, 10, 100], count: withSdk },
  { name: 'java', counts: [1, 10], count: withJava },
  { name: 'franz-go', counts: [1, 10], count: withFranz }
]

export async function measureHandlers (
  options: BenchOptions,
  given: Readonly<Record<'handlers' | 'seconds', number | undefined>>
): Promise<void> {
  const { port, stop } = await startRingmq({ flush: 'always' })
  const broker = `127.0.0.1:${port}`
  const client = new RingMQ({ brokers: broker })
  const ms = options.smoke ? 100 : 1000 * (given.seconds ?? 4)
  // This lasts for the warm-up and the run of 100 handlers that never wait.
  await fill(client, { topic, records: 25 * ms, keyOf: randomKeys(100) })
  console.log('| client | handlers | records/s | ÷ the first row |\n|---|---|---|---|')
  for (const { name, counts: usual, count } of clients.filter(({ name }) => wants(options.rows, name))) {
    const counts = given.handlers === undefined ? usual : [given.handlers]
    const rates = counts.map((): number[] => [])
    for (let round = 0; round < options.rounds; round++) {
      for (const [index, handlers] of counts.entries()) {
        const group = await newGroup(client, true, round)
        const rate = 1000 * await count({ broker, group, handlers, ms }) / ms
        recordRound(`${handlers} handlers`, name, { rate })
        rates[index]!.push(rate)
      }
    }
    for (const [index, rate] of rates.map(median).entries()) {
      console.log(`| ${name} | ${counts[index]} | ${figure(rate)} | ${figure(rate / median(rates[0]!))} |`)
    }
  }
  await client.close()
  await stop()
}

async function withSdk ({ broker, group, handlers, ms }: Run): Promise<number> {
  const client = new RingMQ({ brokers: broker })
  let handled = 0
  const running = client.shareConsumer({ group, topics: [topic], orderBy: 'key' }).forEach(async () => {
    await sleep(10)
    handled++
  }, { concurrency: handlers })
  await until(() => handled > 0)
  await sleep(ms)
  const before = handled
  await sleep(ms)
  const count = handled - before
  await Promise.all([client.close(), running])
  return count
}

async function withJava ({ broker, group, handlers, ms }: Run): Promise<number> {
  const program = ['-cp', await kafkaClasspath(), join(import.meta.dirname, 'Handlers.java')]
  const args = [...program, broker, topic, group, `${handlers}`, `${ms}`]
  return Number((await runProgram('java', args, { withinMs: 120_000 })).stdout)
}

async function withFranz ({ broker, group, handlers, ms }: Run): Promise<number> {
  const args = `share --broker ${broker} --topic ${topic} --group ${group} --handlers ${handlers} --span ${ms}ms`
  return JSON.parse((await runProgram(await franz(), args.split(' '), { withinMs: 120_000 })).stdout).messages
}
