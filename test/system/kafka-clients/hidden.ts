/**
 * Reading over batches that only brokers read: every client comes past many and past large ones, at the end of the log
 * and before it, and gets nothing of them.
 */
import assert from 'node:assert/strict'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { Cluster, type TopicInfo } from '../../../src/client/cluster/cluster.ts'
import { frameHidden, hiddenValueStart } from '../../../src/protocol/record/hidden-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { until } from '../../support/until.ts'
import { newTopic, quietKafka, sample } from './checks.ts'
import type { Client, Target } from './client.ts'
import { startOwnBroker } from './own-broker.ts'
import type { Results } from './results.ts'
import { SparseLog } from './sparse-log.ts'

const many = 10_000
const hugeBytes = 5 * 2 ** 30
const bodyBytes = 1_000_000
/** A type that no broker knows: none takes these batches for its own. */
const type = 999
/** Long enough for a client to come to the end of the log: it then waits there for the last message. */
const pauseMs = 3000

export async function hidden (results: Results, clients: readonly Client[], directory: string): Promise<void> {
  await mkdir(directory)
  const first = await startOwnBroker(directory)
  const topics = [
    await newTopic(first.address, 1),
    await newTopic(first.address, 1, { 'ringmq.delay': 'true' })
  ] as const
  const [between, behind] = await Promise.all(
    topics.map(async target =>
      join(directory, 'data', 'topics', `${(await describe(target)).id.replaceAll('-', '')}-0`)
    )
  )
  await first.stop()
  await write(between!, ['first', many, 'second', Math.ceil(hugeBytes / bodyBytes), 'third'])
  await write(behind!, ['first', many])
  const broker = await startOwnBroker(directory)
  try {
    const [passed, ended] = topics.map(({ topic }) => ({ topic, broker: broker.address })) as [Target, Target]
    // The broker looks at every batch first.
    for (const target of [passed, ended]) {
      await until(async () => await describe(target).then(({ partitions }) => partitions[0]!.leader >= 0, () => false))
    }
    const samples = ['first', 'second', 'third'].map(value => sample(null, value))
    const last = [sample(null, 'first')]
    for (const client of clients) {
      await results.run(
        `${client.name}: hidden batches before messages`,
        async () => assert.deepEqual(await client.consume(passed, samples.length), samples)
      )
      // The command line ends where the log does.
      if (client.join === undefined) continue
      await results.run(`${client.name}: hidden batches at the end of the log`, async () => {
        last.push(sample(null, `for ${client.name}`))
        const consumed = client.consume(ended, last.length)
        consumed.catch(() => {})
        await setTimeout(pauseMs)
        await sendTo(ended, 'pending', { 'ringmq-delay-ms': '3600000' })
        await setTimeout(pauseMs)
        await sendTo(ended, last.at(-1)!.value!)
        assert.deepEqual(await consumed, last)
      })
    }
  } finally {
    await broker.stop()
  }
}

export async function describe ({ broker, topic }: Target): Promise<TopicInfo> {
  const [host, port] = broker.split(':') as [string, string]
  const cluster = new Cluster({ brokers: [{ host, port: Number(port) }], timeoutMs: 60_000 })
  try {
    return await cluster.topic(topic)
  } finally {
    cluster.close()
  }
}

async function sendTo ({ broker, topic }: Target, value: string, headers: Record<string, string> = {}): Promise<void> {
  const producer = quietKafka(broker).producer({ allowAutoTopicCreation: false })
  await producer.connect()
  await producer.send({ topic, messages: [{ value, headers }] })
  await producer.disconnect()
}

/** Texts are messages; a number stands for so many hidden batches: up to {@link many} small ones, else large ones. */
async function write (directory: string, content: ReadonlyArray<string | number>): Promise<void> {
  const log = await SparseLog.replace(directory)
  for (const one of content) {
    if (typeof one === 'string') await log.append(buildBatch({ records: [{ value: one }], timestamp: Date.now() }))
    else {
      const bytes = one === many ? 100 : bodyBytes
      const batch = frameHidden(new Uint8Array(hiddenValueStart + bytes + 1), hiddenValueStart + bytes, {
        type,
        offsets: 3,
        timestampMs: Date.now()
      })
      for (let i = 0; i < one; i++) await log.append(batch)
    }
  }
  await log.close()
}
