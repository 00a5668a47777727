/**
 * `npm run bench archive-growth -- [UPLOADS…]`: what the extents of one tiered partition cost after 10, 1,000 and
 * 10,000 uploads: the size of its snapshot, and the medians of five starts for the broker's CPU time and memory.
 */
import { globSync, statSync } from 'node:fs'
import { basename } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from '../../src/client/index.ts'
import { median } from '../harness.ts'
import { ranSeconds } from '../../test/support/process-stats.ts'
import { dataFolder, startRingmq, type Subject } from '../../test/support/programs/subjects.ts'

const topic = 'growth'
const dataDir = dataFolder('archive-growth')
/** Two of these do not fit into one segment. */
const value = Buffer.alloc(40_000)
const config = { 'remote.storage.enable': 'true', 'segment.bytes': '65536', 'local.retention.bytes': '1' }

async function withBroker<Result> (work: (client: RingMQ, broker: Subject) => Promise<Result>): Promise<Result> {
  const broker = await startRingmq({ flush: 'os', threads: 1, dataDir, keepData: true })
  const client = new RingMQ({ brokers: `127.0.0.1:${broker.port}` })
  try {
    return await work(client, broker)
  } finally {
    await client.close()
    await broker.stop()
  }
}

async function untilArchived (client: RingMQ, uploads: number): Promise<void> {
  for (const endMs = Date.now() + 60_000; Date.now() < endMs; await sleep(3)) {
    const [storage] = await client.admin().getTopicStorage(topic)
    if ((storage?.archive?.archivedBytes ?? 0) >= archivedBytes + uploads * value.length) {
      archivedBytes = storage!.archive!.archivedBytes
      return
    }
  }
  throw new Error('the upload has not ended within a minute')
}

let [done, archivedBytes] = [0, 0]
for (const count of process.argv.length > 2 ? process.argv.slice(2).map(Number) : [10, 1000, 10_000]) {
  await withBroker(async client => {
    const [admin, producer] = [client.admin(), client.producer({ compression: 'none' })]
    if (done === 0) {
      await admin.createTopic({ name: topic, partitions: 1, config })
      await producer.send({ topic, value })
    }
    for (; done < count; done++) {
      await producer.send({ topic, value })
      // A change of settings starts the upload at once, and not with the next second's maintenance.
      await admin.alterTopic(topic, { 'local.retention.bytes': String(2 + done) })
      await untilArchived(client, 1)
    }
  })
  const starts = []
  while (starts.length < 5) {
    starts.push(
      await withBroker(async (client, { server }) => {
        await untilArchived(client, 0)
        // The helper thread starts meanwhile.
        await sleep(2000)
        return { cpuMs: ranSeconds(server.pid) * 1000, bytes: server.memory.rssBytes }
      })
    )
  }
  const indexes = globSync(`${dataDir}/archive/*/*/0/*.json`)
  console.log({
    uploads: indexes.length,
    rows: new Set(indexes.map(path => parseInt(basename(path)))).size,
    'snapshot, bytes': Math.max(...globSync(`${dataDir}/topics/*/*.snapshot`).map(path => statSync(path).size)),
    'start, CPU ms': Math.round(median(starts.map(({ cpuMs }) => cpuMs))),
    'memory, MiB': Math.round(median(starts.map(({ bytes }) => bytes)) / 2 ** 20)
  })
}
