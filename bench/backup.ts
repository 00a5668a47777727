/**
 * `npm run bench backup`: backs up one broker to a folder, beside `cp` and `sync` of its data folder. It then writes
 * 100 MB more, makes a second backup, and restores that. It needs free disk space of twice the size.
 *
 * - `--size 10GB`: the broker's data (default: 1GB)
 * - `--partitions N`: how many partitions share it (default: 8)
 * - `--cache cold`: both sides start without the data in the page cache. By default, it is read just before each.
 * - `--rounds N`: how often `cp` and the first backup take turns (default: 5); the table shows medians
 */
import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { seededRandom } from '../src/base/prng.ts'
import { parseSize } from '../src/base/text/units.ts'
import { backUp, limits, memoryRow, restore, row, withClient } from './backup-steps.ts'
import { benchOptions, figure, median, seed, settleDisk, takeCount, takeOption, total, warmMemory } from './harness.ts'
import type { Client } from '../test/support/wire/client.ts'
import { cpuSince, runProgram } from '../test/support/process-stats.ts'
import { recordRound } from './published/rounds.ts'
import { dataFolder, startRingmq } from '../test/support/programs/subjects.ts'
import { produceRequest, recordBatch } from '../test/support/wire/wire.ts'

const [size, cache = 'warm', partitions = 8] = [takeOption('--size'), takeOption('--cache'), takeCount('--partitions')]
const { smoke, rounds } = benchOptions()
const dataBytes = parseSize(size ?? (smoke ? '10MB' : '1GB')) ?? assert.fail('--size: expected a size such as 10GB')
assert(cache === 'warm' || cache === 'cold', '--cache: expected warm or cold')
const addedBytes = smoke ? 1e6 : 100e6
const [dataDir, copyDir, store] = [dataFolder('ringmq'), dataFolder('copy'), dataFolder('store')]
const topic = 'orders'
const batch = recordBatch({ count: 100, valueBytes: 1000, timestamp: Date.now(), random: seededRandom(seed).uint32 })

const remove = (folder: string): void => rmSync(folder, { recursive: true, force: true })

async function write (client: Client, bytes: number): Promise<void> {
  for (let count = 0; count * batch.length < bytes; count++) {
    await client.call(produceRequest(topic, [{ partition: count % partitions, batch }]))
  }
}

/** Gives each side the same start: nothing waits to be written, and the page cache is in the same state. */
async function prepare (): Promise<void> {
  for (const folder of [copyDir, store]) remove(folder)
  if (smoke) return
  settleDisk()
  const flags = cache === 'cold' ? ['iflag=nocache', 'count=0'] : ['bs=1M']
  await runProgram('find', [dataDir, '-type', 'f', '-exec', 'dd', 'if={}', 'of=/dev/null', ...flags, ';'], limits)
  warmMemory(dataBytes)
}

const broker = await startRingmq({ flush: 'os', dataDir })
await withClient(broker, async client => {
  await client.createTopic(topic, partitions)
  await write(client, dataBytes)
})
const brokerBytesBefore = broker.server.memory.peakRssBytes
const turns = []
for (let round = 0; round < rounds; round++) {
  await prepare()
  const copy = await runProgram(
    'sh',
    // Only the segments are copied, because the running broker may rename other files meanwhile.
    ['-c', 'mkdir -p "$1" && cd "$0" && cp --parents --reflink=never topics/*/*.log "$1" && sync', dataDir, copyDir],
    limits
  )
  await prepare()
  const cpuBefore = broker.server.cpu
  const backup = await backUp(broker, store)
  assert(backup.uploadedBytes >= dataBytes, 'the first backup uploads everything')
  console.error(`round ${round + 1}: cp and sync ${figure(copy.seconds)} s, backup ${figure(backup.seconds)} s`)
  recordRound('backup', 'ringmq', { rate: dataBytes / 1e6 / backup.seconds })
  recordRound('backup', 'cp', { rate: dataBytes / 1e6 / copy.seconds })
  turns.push({ ...backup, copySeconds: copy.seconds, cpuSeconds: total(cpuSince(cpuBefore, broker.server.cpu))! })
}
console.log(`| ${figure(dataBytes / 1e9)} GB in ${partitions} partitions, ${cache} cache | |\n|---|---|`)
row('cp and sync, MB/s', dataBytes / 1e6 / median(turns.map(({ copySeconds }) => copySeconds)))
row('first backup, MB/s', dataBytes / 1e6 / median(turns.map(({ seconds }) => seconds)))
row('backup ÷ cp and sync', median(turns.map(({ copySeconds, seconds }) => copySeconds / seconds)))
row('CPU time of the broker, s per GB', median(turns.map(({ cpuSeconds }) => cpuSeconds)) / (dataBytes / 1e9))
memoryRow('peak memory of the backup', Math.max(...turns.map(({ peakBytes }) => peakBytes)))
memoryRow('peak memory of the broker before the backups', brokerBytesBefore)
memoryRow('peak memory of the broker after them', broker.server.memory.peakRssBytes)

const ends = await withClient(broker, async client => {
  await write(client, addedBytes)
  return await client.offsets(topic, partitions, -1)
})
const second = await backUp(broker, store)
row(`second backup after ${addedBytes / 1e6} MB of writes, MB uploaded`, second.uploadedBytes / 1e6)
row('second backup, s', second.seconds)
await broker.stop()
remove(dataDir)
if (!smoke) settleDisk()

const restored = await restore(dataDir, store, second.id, topic, ends)
await restored.stop()
