/**
 * `npx node bench/delayed/behind.ts [--smoke]`: how long a consumer needs for a message that follows a million waiting
 * delayed messages of 1 KiB in one partition, before and after a restart.
 */
import { rmSync } from 'node:fs'
import { benchOptions, figure } from '../harness.ts'
import { Client } from '../../test/support/wire/client.ts'
import { Fetcher, forRecords, walkBatches } from '../loads/fetch.ts'
import { dataFolder, startRingmq } from '../../test/support/programs/subjects.ts'
import { fetchRequest, produceRequest, recordBatch } from '../../test/support/wire/wire.ts'
import { DelayedBatch } from './ringmq-wire.ts'

const messages = benchOptions().smoke ? 1000 : 1_000_000
const topic = 'behind'
const writers = 16
const fetchesMax = 10

async function fill (port: number, perBatch: number): Promise<void> {
  const clients = await Promise.all(Array.from({ length: writers }, async () => await Client.connect(port)))
  await clients[0]!.createTopic(topic, 1, { 'ringmq.delay': 'true' })
  const delayed = new DelayedBatch(perBatch, 1024).fill(0, new Float64Array(perBatch).fill(Date.now() + 3_600_000))
  const request = produceRequest(topic, [{ partition: 0, batch: delayed }])
  let left = messages / perBatch
  await Promise.all(clients.map(async client => {
    while (left-- > 0) await client.call(request)
  }))
  const batch = recordBatch({ count: 1, valueBytes: 1024, timestamp: Date.now(), random: () => 0x5eed })
  await clients[0]!.call(produceRequest(topic, [{ partition: 0, batch }]))
  for (const client of clients) client.close()
}

/** Returns the milliseconds from the broker's first response until a consumer at offset 0 has the message. */
async function timeFetch (port: number): Promise<number> {
  const startMs = performance.now()
  const client = await Client.connect(port)
  await client.createTopic(topic, 1)
  client.close()
  const fetcher = await Fetcher.connect(port)
  for (let next = messages, fetches = 0; next === messages; fetches++) {
    if (fetches === fetchesMax) throw new Error(`the message at ${messages} has not arrived`)
    forRecords(await fetcher.fetch(fetchRequest(topic, [{ partition: 0, offset: 0 }], 1 << 20, 500)), (_, records) => {
      next = walkBatches(records, messages)
    })
  }
  fetcher.close()
  return performance.now() - startMs
}

console.log('| delayed messages in a batch | ms | after a stop | after a kill |\n|---|---|---|---|')
for (const perBatch of [500, 1]) {
  const options = { flush: 'os', dataDir: dataFolder('behind') } as const
  let broker = await startRingmq(options)
  try {
    await fill(broker.port, perBatch)
    const times = [await timeFetch(broker.port)]
    for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
      await broker.stop(signal)
      broker = await startRingmq({ ...options, keepData: true })
      times.push(await timeFetch(broker.port))
    }
    console.log(`| ${perBatch} | ${times.map(figure).join(' | ')} |`)
  } finally {
    await broker.stop()
    rmSync(options.dataDir, { recursive: true })
  }
}
