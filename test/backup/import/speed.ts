/**
 * `npm run bench import-speed`: fills a real Kafka, imports it, writes 100 MB more, and makes a final import. It then
 * restores that, and backs up the restored broker. It needs free disk space of twice the size. It fails if the import
 * has less than half the backup's speed or takes over 400 MiB, or if the final import copies over 200 MB.
 *
 * - `--size 10GB`: Kafka's data (default: 1GB)
 * - `--partitions N`: how many partitions share it (default: 8)
 * - `--messages N`: how many messages of 1 KB form a batch (default: 16, as from Kafka's own producer)
 * - `--repeats N`: how often the first import and the backup are made (default: 3); the table shows medians
 * - `--profile FOLDER`: writes a CPU profile of each of them
 */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { backUp, memoryRow, restore, row, withClient } from '../../../bench/backup-steps.ts'
import { figure, median, seed, settleDisk, takeCount, takeOption } from '../../../bench/harness.ts'
import type { Client } from '../../support/wire/client.ts'
import { lightJavaFlags } from '../../support/programs/jvm.ts'
import { startKafka } from '../../support/programs/kafka.ts'
import { dataFolder } from '../../support/programs/subjects.ts'
import { produceRequest, recordBatch } from '../../support/wire/wire.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { parseSize } from '../../../src/base/text/units.ts'
import { writeHeader } from '../../../src/protocol/record/frame-records.ts'

const dataBytes = parseSize(takeOption('--size') ?? '1GB') ?? assert.fail('--size: expected a size such as 10GB')
const [partitions = 8, count = 16, repeats = 3] = ['--partitions', '--messages', '--repeats'].map(flag =>
  takeCount(flag)
)
const profile = takeOption('--profile')
const nodeFlags = profile === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${profile}`]
const [kafkaDir, ringmqDir, store] = [dataFolder('kafka'), dataFolder('ringmq'), dataFolder('store')]
const [topic, addedBytes, timestampMs] = ['orders', 100e6, Date.now()]
const batch = recordBatch({ count, valueBytes: 1000, timestamp: timestampMs, random: seededRandom(seed).uint32 })
const parts = Array.from({ length: partitions }, (_, partition) => ({ partition, batch }))
let end = 0

const remove = (folder: string): void => rmSync(folder, { recursive: true, force: true })

/** The producer is idempotent, as by default, so the import must give each batch a new checksum. */
async function write (client: Client, bytes: number): Promise<void> {
  for (let written = 0; written < bytes; written += partitions * batch.length, end += count) {
    const producer = { id: 1, epoch: 0, baseSequence: end }
    writeHeader(batch, { count, lastOffsetDelta: count - 1, timestampMs, producer })
    await client.call(produceRequest(topic, parts))
  }
}

async function measure (what: string, source: { readonly port: number }, flags: readonly string[]) {
  const runs = []
  for (let run = 0; run < repeats; run++) {
    remove(store)
    settleDisk()
    runs.push(await backUp(source, store, flags, nodeFlags))
    assert.ok(runs[run]!.uploadedBytes >= dataBytes, 'a first run uploads everything')
  }
  const speed = median(runs.map(({ uploadedBytes, seconds }) => uploadedBytes / seconds))
  const peakBytes = Math.max(...runs.map(run => run.peakBytes))
  row(`${what}, MB/s`, speed / 1e6)
  memoryRow(`peak memory of the ${what}`, peakBytes)
  return { speed, peakBytes }
}

const kafka = await startKafka(kafkaDir, { heapMegabytes: 512, javaFlags: lightJavaFlags })
await withClient(kafka, async client => {
  await client.createTopic(topic, partitions)
  await write(client, dataBytes)
})
console.log(`| ${figure(dataBytes / 1e9)} GB in ${partitions} partitions, batches of ${count} KB | |\n|---|---|`)
const first = await measure('import', kafka, ['--from-kafka'])
await withClient(kafka, async client => await write(client, addedBytes))
const final = await backUp(kafka, store, ['--from-kafka', '--final'])
row(`final import after ${addedBytes / 1e6} MB of writes, MB uploaded`, final.uploadedBytes / 1e6)
row('final import, s', final.seconds)
await kafka.server.stop('SIGKILL')
remove(kafkaDir)
settleDisk()

const restored = await restore(ringmqDir, store, final.id, topic, parts.map(() => end))
const backup = await measure('backup of RingMQ', restored, [])
await restored.stop()
row('import ÷ backup', first.speed / backup.speed)
assert.ok(first.speed >= backup.speed / 2, 'the import has at least half the speed of a backup')
assert.ok(Math.max(first.peakBytes, final.peakBytes) <= 400 * 2 ** 20, 'the import takes at most 400 MiB')
assert.ok(final.uploadedBytes <= 2 * addedBytes, 'the final import copies at most twice what was written')
