/**
 * What slow failures cost the healthy keys of an ordered group. Of 10,000 keys, 500 always time out after 2 s, and the
 * others take 20 ms. The log begins with 25 records of each failing key, which is more than one window holds. Once each
 * of those keys has failed, a second group without failures starts, and both are counted at the same time. Each has one
 * consumer of the SDK with 20 handlers. The cases `1` and `12` are the numbers of partitions, and also run together.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from '../../src/client/index.ts'
import { type BenchOptions, figure, wants } from '../harness.ts'
import { startRingmq } from '../../test/support/programs/subjects.ts'
import { fill, newGroup, randomKeys } from './backlog.ts'

const full = { keys: 10_000, failingKeys: 500, records: 200_000, timeoutMs: 2000, countedMs: 40_000 }
const smoke = { keys: 200, failingKeys: 10, records: 5000, timeoutMs: 50, countedMs: 500 }
const leadingRecords = 25
const handlerMs = 20
const concurrency = 20

export async function measureTimeouts (options: BenchOptions): Promise<void> {
  const { port, stop } = await startRingmq({ flush: 'always' })
  console.log('| partitions | records/s without failures | with them | ratio | retries/s |\n|---|---|---|---|---|')
  const cases = [1, 12].filter(partitions => wants(options.rows, String(partitions)))
  await Promise.all(cases.map(async partitions => await measure(port, partitions, options.smoke ? smoke : full)))
  await stop()
}

async function measure (port: number, partitions: number, size: typeof full): Promise<void> {
  const { keys, failingKeys, records, timeoutMs, countedMs } = size
  const client = new RingMQ({ brokers: `127.0.0.1:${port}` })
  const topic = `work-${partitions}`
  const anyKey = randomKeys(keys)
  const keyOf = (at: number): string => at < leadingRecords * failingKeys ? `key-${at % failingKeys}` : anyKey()
  await fill(client, { topic, partitions, records, keyOf })
  const counts = { control: 0, failing: 0, retries: 0 }
  const failed = new Set<string>()
  const allFailed = Promise.withResolvers<void>()
  const run = async (role: 'control' | 'failing'): Promise<void> => {
    const group = await newGroup(client, true, 0)
    await client.shareConsumer({ group, topics: [topic], orderBy: 'key', onError: () => {} }).forEach(
      async ({ key }) => {
        const fails = role === 'failing' && Number(String(key).slice('key-'.length)) < failingKeys
        await sleep(fails ? timeoutMs : handlerMs)
        counts[fails ? 'retries' : role]++
        if (!fails) return
        if (failed.add(String(key)).size === failingKeys) allFailed.resolve()
        throw new Error('the key times out on purpose')
      },
      { concurrency }
    )
  }
  const running = [run('failing')]
  await Promise.race([allFailed.promise, ...running])
  running.push(run('control'))
  await sleep(countedMs / 8)
  Object.assign(counts, { control: 0, failing: 0, retries: 0 })
  await sleep(countedMs)
  const { control, failing, retries } = counts
  const rate = (count: number): string => figure(1000 * count / countedMs)
  console.log(
    `| ${partitions} | ${rate(control)} | ${rate(failing)} | ${figure(failing / control)} | ${rate(retries)} |`
  )
  await Promise.all([client.close(), ...running])
}
