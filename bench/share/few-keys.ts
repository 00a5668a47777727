/**
 * How often the leader reads a backlog of five equally fast keys, which leave 45 of 50 handlers idle and so get parked.
 * The log has `--records` records of `--value-bytes`, by default four times the cache. The figure is what the kernel
 * has counted as read by the broker, without the bytes of requests.
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from '../../src/client/index.ts'
import { until } from '../../test/support/until.ts'
import { countedAfterMs, countersOf } from '../../test/support/programs/broker-metrics.ts'
import { type BenchOptions, figure } from '../harness.ts'
import { readBytesOfProcess } from '../../test/support/process-stats.ts'
import { startRingmq } from '../../test/support/programs/subjects.ts'
import { type Counts, fill, newGroup, randomKeys } from './backlog.ts'

const topic = 'work'
const ratioMax = 3
const options = { flush: 'os', threads: 1, flags: ['--log-internal-flush', 'os'] } as const

/** Returns the log's bytes. Its writer ends, because reads from a log's tail in memory would not be counted. */
async function writeLog (records: number, valueBytes: number): Promise<number> {
  const broker = await startRingmq(options)
  const client = new RingMQ({ brokers: `127.0.0.1:${broker.port}` })
  await fill(client, { topic, records, valueBytes, keyOf: randomKeys(5) })
  await client.close()
  const bytes = (await countersOf(broker))('appended_bytes_total')
  await broker.stop()
  return bytes
}

export async function measureFewKeys ({ smoke }: BenchOptions, counts: Counts): Promise<void> {
  const { records = smoke ? 12_000 : 131_072, valueBytes = 1024 } = counts
  const logBytes = await writeLog(records, valueBytes)
  const broker = await startRingmq({ ...options, keepData: true })
  const client = new RingMQ({ brokers: `127.0.0.1:${broker.port}` })
  const readBytes = async (): Promise<number> => {
    await sleep(countedAfterMs)
    return readBytesOfProcess(broker.server.pid) - (await countersOf(broker))('received_bytes_total')
  }
  const group = await newGroup(client, true, 0)
  const readBefore = await readBytes()
  const lastOffsets = new Map<string, number>()
  const startedAt = performance.now()
  let [handled, misordered] = [0, 0]
  const running = client.shareConsumer({ group, topics: [topic], orderBy: 'key' }).forEach(({ key, offset }) => {
    if (offset <= (lastOffsets.get(String(key)) ?? -1)) misordered++
    lastOffsets.set(String(key), offset)
    handled++
  }, { concurrency: 50 })
  for (let before = 0; before < records; before = handled) {
    await until(() => handled >= Math.min(records, before + 1000), 'the group advances')
  }
  const rate = 1000 * records / (performance.now() - startedAt)
  const read = await readBytes() - readBefore
  await Promise.all([client.close(), running])
  await broker.stop()
  console.log('| log, MiB | read, MiB | ratio | records/s |\n|---|---|---|---|')
  console.log(`| ${[logBytes / 2 ** 20, read / 2 ** 20, read / logBytes, rate].map(figure).join(' | ')} |`)
  assert.equal(misordered, 0, 'each key arrives once and in order')
  assert(read >= logBytes, 'the kernel has counted the reads')
  assert(read <= ratioMax * logBytes, `the leader reads at most ${ratioMax} times the log`)
}
