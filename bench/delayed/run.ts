/**
 * `npm run bench delayed [-- --rows R,… --servers S,… --rounds N --share 0.1 --partitions N --node-options O --smoke]`:
 * delayed messages in RingMQ beside beanstalkd and BullMQ, each started for its case, on the loopback and one disk.
 * None of them syncs. One JSON line for each case and server.
 */
import { benchOptions, currentCommit, machine, takeCount, takeOption, takeShare, wants } from '../harness.ts'
import { recordRound } from '../published/rounds.ts'
import { openBeanstalkd } from './beanstalkd.ts'
import { openBullmq } from './bullmq.ts'
import { type DelayedQueue, type QueueOptions, type ServerName, serverNames } from './queue.ts'
import { openRingmq } from './ringmq.ts'
import { type BenchCase, cases } from './cases.ts'

const share = takeShare()
const partitions = takeCount('--partitions') ?? 16
/** Of the broker, as `--cpu-prof`. */
const nodeOptions = takeOption('--node-options')
const options = benchOptions([...process.argv.slice(2), ...process.argv.includes('--rounds') ? [] : ['--rounds', '1']])
for (const name of options.rows) {
  if (!cases.some(benchCase => benchCase.name === name)) {
    throw new Error(`row ${name} is none of ${cases.map(({ name }) => name).join(', ')}`)
  }
}

async function open (server: ServerName): Promise<DelayedQueue> {
  const settings: QueueOptions = { valueBytes: 1024, partitions }
  switch (server) {
    case 'ringmq':
      return await openRingmq(settings, nodeOptions)
    case 'beanstalkd':
      return await openBeanstalkd(settings)
    case 'bullmq':
      return await openBullmq(settings)
  }
}

/** The servers that the current case keeps between its rounds. */
const kept = new Map<ServerName, DelayedQueue>()

async function measure (benchCase: BenchCase, server: ServerName, round: number): Promise<void> {
  const messages = options.smoke ? 1000 : Math.ceil((benchCase.fewer?.[server] ?? benchCase.messages) * share)
  const queue = kept.get(server) ?? await open(server)
  kept.delete(server)
  try {
    const values = await benchCase.run(queue, messages)
    if (benchCase.keepsServer && round + 1 < options.rounds) kept.set(server, queue)
    recordRound(benchCase.name, server, values)
    console.log(
      JSON.stringify({
        row: benchCase.name,
        server,
        messages,
        ...server === 'ringmq' ? { partitions } : {},
        round,
        values,
        commit: currentCommit(),
        machine,
        time: new Date().toISOString()
      })
    )
  } finally {
    if (!kept.has(server)) await queue.stop()
  }
}

let failed = 0
for (const benchCase of cases) {
  if (!wants(options.rows, benchCase.name)) continue
  for (let round = 0; round < options.rounds; round++) {
    for (const server of serverNames) {
      if (!wants(options.servers, server)) continue
      try {
        await measure(benchCase, server, round)
      } catch (error) {
        failed++
        process.stderr.write(`${benchCase.name}: ${server}: ${(error as Error).stack}\n`)
      }
    }
  }
}
process.exit(failed === 0 ? 0 : 1)
