/**
 * `npm run trial tiered-import`: imports a real Kafka into a broker whose disk has half its size, and kills that
 * restore once. It then backs the broker up, discards its disk and archive, and restores the backup.
 * `backup compare --full` must find no difference in either broker. It needs the right to mount a tmpfs, and free space
 * of three times the size.
 *
 * - `--size 500MB`: Kafka's data (default: 2GB)
 * - `--disk 200MB`: the broker's disk (default: half of that)
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { globSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { backUp, limits, memoryRow, row, withClient } from '../../../bench/backup-steps.ts'
import { seed, takeOption } from '../../../bench/harness.ts'
import { lightJavaFlags } from '../../support/programs/jvm.ts'
import { startKafka } from '../../support/programs/kafka.ts'
import { adopt, runProgram } from '../../support/process-stats.ts'
import { dataFolder, startRingmq, type Subject } from '../../support/programs/subjects.ts'
import { produceRequest, recordBatch } from '../../support/wire/wire.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { parseSize } from '../../../src/base/text/units.ts'
import { RingMQ } from '../../../src/index.ts'
import { SmallDisk } from '../../system/cluster/disks.ts'
import { startCommand } from '../../support/start-command.ts'
import { until } from '../../support/until.ts'

const sizeOption = (flag: string, fallback: number): number =>
  parseSize(takeOption(flag) ?? `${fallback}B`) ?? assert.fail(`${flag}: expected a size such as 1GB`)
const dataBytes = sizeOption('--size', 2e9)
const diskBytes = sizeOption('--disk', Math.floor(dataBytes / 2))
const [topic, partitions, transactions] = ['orders', [0, 1], 6]
const [imports, backups, archive] = [dataFolder('imports'), dataFolder('backups'), dataFolder('archive')]
const [node, ...ringmq] = startCommand().slice(0, -1) as [string, ...string[]]
const remove = (folder: string): void => rmSync(folder, { recursive: true, force: true })
const addressOf = ({ port }: Pick<Subject, 'port'>): string => `127.0.0.1:${port}`

const mounted = SmallDisk.mount(dataFolder('disk'), diskBytes)
const disk = typeof mounted === 'string' ? assert.fail(`cannot mount a small disk: ${mounted}`) : mounted
const dataDir = join(disk.folder, 'data')
const kafka = await startKafka(dataFolder('kafka'), { heapMegabytes: 512, javaFlags: lightJavaFlags })

/** Each transaction stays open across a sixth of the data, and every second one is aborted. */
async function fill (): Promise<void> {
  await using sdk = new RingMQ({ brokers: addressOf(kafka), timeout: 120_000 })
  const producer = sdk.producer({ transactionalId: 'shop', timeout: '10m' })
  const [random, abort] = [seededRandom(seed).uint32, new Error('abort')]
  await withClient(kafka, async client => {
    await client.createTopic(topic, partitions.length)
    for (let round = 0; round < transactions; round++) {
      const batch = recordBatch({ count: 500, valueBytes: 1000, timestamp: Date.now(), random })
      await producer.transaction(async tx => {
        for (let step = 0; step * batch.length * partitions.length < dataBytes / transactions; step++) {
          if (step % 5 === 0) await tx.send({ topic, partition: step % 2, value: `${round} ${step}` })
          await client.call(produceRequest(topic, partitions.map(partition => ({ partition, batch }))))
        }
        if (round % 2 === 0) throw abort
      }).catch(error => assert.equal(error, abort))
    }
  })
}

const restoreFlags = (store: string, id: string): string[] => [
  '--restore-from',
  store,
  '--restore-backup',
  id,
  '--archive-store',
  archive,
  '--jobs-port',
  '0',
  '--threads',
  '1'
]
const restoreCommand = (id: string): string[] => [
  ...ringmq,
  'broker',
  '--bind-port',
  '0',
  '--data-dir',
  dataDir,
  ...restoreFlags(imports, id)
]

async function restoreAndCompare (what: string, store: string, id: string): Promise<Subject> {
  const startMs = performance.now()
  const broker = await startRingmq({ flush: 'os', dataDir, keepData: true, flags: restoreFlags(store, id), ...limits })
  row(`restore of the ${what}, s`, (performance.now() - startMs) / 1000)
  memoryRow('its peak memory', broker.server.memory.peakRssBytes)
  row('used disk space, MB', (diskBytes - disk.freeBytes) / 1e6)
  const flags = ['--full', '--broker', addressOf(broker), '--kafka', addressOf(kafka)]
  const { stdout, seconds } = await runProgram(node, [...ringmq, 'backup', 'compare', ...flags], limits)
  assert.match(stdout, /found no differences/)
  row('full comparison without a difference, s', seconds)
  return broker
}

await fill()
console.log(`| ${dataBytes / 1e6} MB on a disk of ${diskBytes / 1e6} MB | |\n|---|---|`)
const plain = await backUp(kafka, imports, ['--from-kafka'])
row('import, MB', plain.uploadedBytes / 1e6)
if (diskBytes < dataBytes) await assert.rejects(runProgram(node, restoreCommand(plain.id), limits), /has only .*--tier/)
const { id } = await backUp(kafka, imports, ['--from-kafka', '--final', '--tier', topic])

const killed = adopt(spawn(node, restoreCommand(id), { stdio: 'ignore' }))
await until(() => globSync(join(archive, '*/*/*/*.json')).length > 0)
killed.kill('SIGKILL')
await once(killed, 'close')
const imported = await restoreAndCompare('import', imports, id)
assert.equal(globSync(join(archive, '*')).length, 1, 'the restore has continued in the same folder')
remove(imports)

const backup = await backUp(imported, backups)
row('backup, MB', backup.uploadedBytes / 1e6)
row('backup, s', backup.seconds)
memoryRow('its peak memory', backup.peakBytes)
row('next backup, MB', (await backUp(imported, backups)).uploadedBytes / 1e6)
await imported.stop()
for (const folder of [dataDir, archive]) remove(folder)
await (await restoreAndCompare('backup', backups, backup.id)).stop()
await kafka.server.stop('SIGKILL')
