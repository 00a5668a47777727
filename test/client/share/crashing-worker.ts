/** `BROKER NAME [MS]`: a share consumer that prints each message that it finishes, and dies of `7` after MS. */
import { writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from '../../../src/client/index.ts'

const [brokers, name, ms] = process.argv.slice(2) as [string, string, string?]
const consumer = new RingMQ({ brokers }).shareConsumer({ group: name, topics: [name], orderBy: 'none', retries: 0 })
await consumer.forEach(async ({ value }) => {
  if (String(value) === 'hangs') await new Promise(() => {})
  if (ms !== undefined) await sleep(Number(ms))
  if (String(value) === '7') process.kill(process.pid, 'SIGKILL')
  await sleep(20)
  writeSync(1, `${value}\n`)
}, { concurrency: 40 })
