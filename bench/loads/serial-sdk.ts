/**
 * The SDK of one checkout in a process of its own. A consumer reads a whole topic, and a producer sends each message to
 * partition 0 once the previous one has arrived.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { RingMQ } from '../../src/index.ts'
import { percentiles } from '../harness.ts'
import type { Delivery } from '../peers/topic-load.ts'

export interface SerialLoad {
  readonly root: string
  readonly brokers: string
  readonly topic: string
  readonly valueBytes: number
}

/** The process uses no files while it works, so these are the bytes of its sockets. */
const ownBytes = (): number =>
  readFileSync('/proc/self/io', 'latin1').matchAll(/[rw]char: (\d+)/g).reduce((sum, line) => sum + Number(line[1]), 0)

const { root, brokers, topic, valueBytes } = JSON.parse(process.argv[2]!) as SerialLoad
const sdk = await import(pathToFileURL(join(root, 'src/index.ts')).href) as { RingMQ: typeof RingMQ }
const client = new sdk.RingMQ({ brokers })
const producer = client.producer()
const value = Buffer.alloc(valueBytes)
let arrival = Promise.withResolvers<void>()

async function deliver (messages: number): Promise<Delivery> {
  const latencies = new Float64Array(messages)
  const [bytesBefore, startedAt] = [ownBytes(), performance.now()]
  for (const index of latencies.keys()) {
    const sentAt = performance.now()
    arrival = Promise.withResolvers()
    value.writeDoubleBE(sentAt)
    await Promise.all([producer.send({ topic, partition: 0, value }), arrival.promise])
    latencies[index] = performance.now() - sentAt
  }
  const seconds = (performance.now() - startedAt) / 1000
  return { seconds, ...percentiles(latencies), networkBytes: ownBytes() - bytesBefore }
}

process.on('disconnect', () => process.exit(0))
process.on('message', async (messages: number) => process.send!(await deliver(messages)))
process.send!('ready')
await client.consumer({ group: `serial-${process.pid}`, topics: [topic], start: 'earliest' }).forEach(message => {
  if (value.equals(message.value!)) arrival.resolve()
})
