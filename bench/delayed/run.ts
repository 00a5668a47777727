/**
 * `npm run bench delayed [-- --rows R,… --servers S,… --rounds N --share 0.1 --partitions N --node-options O --smoke]`:
 * delayed messages in RingMQ beside beanstalkd and BullMQ, each started for its row, on the loopback and one disk. None
 * of them syncs. One JSON line for each row and server.
 */
import { availableParallelism, cpus } from 'node:os'
import { benchOptions, currentCommit, wants } from '../harness.ts'
import { openBeanstalkd } from './beanstalkd.ts'
import { openBullmq } from './bullmq.ts'
import { type DelayedQueue, type QueueOptions, type ServerName, serverNames } from './queue.ts'
import { openRingmq } from './ringmq.ts'
import { type Row, rows } from './rows.ts'

const argument = (name: string): string | undefined => {
  const at = process.argv.indexOf(name)
  return at === -1 ? undefined : process.argv.splice(at, 2)[1]
}
/** Of the messages of each row. */
const share = Number(argument('--share') ?? 1)
const partitions = Number(argument('--partitions') ?? 16)
/** Of the broker, as `--cpu-prof`. */
const nodeOptions = argument('--node-options')
const options = benchOptions([...process.argv.slice(2), ...process.argv.includes('--rounds') ? [] : ['--rounds', '1']])
if (!(share > 0 && share <= 10)) throw new Error('--share: expected more than 0, and at most 10')
for (const name of options.rows) {
  if (!rows.some(row => row.name === name)) {
    throw new Error(`row ${name} is none of ${rows.map(({ name }) => name).join(', ')}`)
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

async function measure (row: Row, server: ServerName, round: number): Promise<void> {
  const messages = options.smoke ? 1000 : Math.ceil((row.fewer?.[server] ?? row.messages) * share)
  const queue = await open(server)
  try {
    const values = await row.run(queue, messages)
    console.log(
      JSON.stringify({
        row: row.name,
        server,
        messages,
        ...server === 'ringmq' ? { partitions } : {},
        round,
        values,
        commit: currentCommit(),
        machine: `${cpus()[0]?.model ?? 'unknown'} x${availableParallelism()}`,
        time: new Date().toISOString()
      })
    )
  } finally {
    await queue.stop()
  }
}

let failed = 0
for (let round = 0; round < options.rounds; round++) {
  for (const row of rows) {
    if (!wants(options.rows, row.name)) continue
    for (const server of serverNames) {
      if (!wants(options.servers, server)) continue
      try {
        await measure(row, server, round)
      } catch (error) {
        failed++
        process.stderr.write(`${row.name}: ${server}: ${(error as Error).stack}\n`)
      }
    }
  }
}
process.exit(failed === 0 ? 0 : 1)
