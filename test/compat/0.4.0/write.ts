/**
 * Writes the data in this folder anew, with the brokers, the SDK, the command line and the job library of 2ec2ec71. It
 * needs tar, Redis, MariaDB and Java: `npx node test/compat/0.4.0/write.ts`
 */
import { globSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { RawClient } from '../../support/raw-client.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { topicIdOf } from '../0.3.0/consumer-groups.ts'
import { prefix, storeLibrary } from '../0.3.0/databases.ts'
import * as version3 from '../0.3.0/release.ts'
import { Archive } from '../kit/archive.ts'
import { eraseJournaled, hasGrown, mib, writeBursts } from '../kit/bursts.ts'
import type { Writing } from '../kit/copies.ts'
import { storeDatabases } from '../kit/databases.ts'
import { importPackage, install } from '../kit/installation.ts'
import { earlyFiles, ringmq, writeOne, writeThree } from '../kit/writer.ts'
import { type Handles, readContents, store } from './contents.ts'
import { writeImport } from './import.ts'
import { storeRuns } from './jobs.ts'
import { checkSaves, smallWindow } from './parked-keys.ts'
import { openRelease } from './release.ts'

t.setTimeout(900_000)
// Most of the time passes in waits for retention and compaction.
t.jobs = 3

const { root } = openRelease()
const archive = new Archive(import.meta.dirname)
const writing: Writing<Handles> = {
  root,
  thresholds: earlyFiles,
  always: { thresholds: [smallWindow], env: { RINGMQ_OFFSETS_RETENTION_MINUTES: String(30 * 24 * 60) } },
  hasFixedSilence: false,
  store,
  readContents
}

t.test('one broker, which the previous release has founded', async t => {
  const brokers = await install(t, 1)
  await brokers.start({ roots: [version3.openRelease().root] })
  await brokers.stop()
  await writeOne(t, archive, brokers, {
    ...writing,
    async store (clients, prefix) {
      const handles = await store(clients, prefix)
      // An upgraded cluster notes that it limits its voters from now on.
      await clients.sdk.admin().rebalance({ execute: true })
      if (prefix === 'late') await checkSaves(t, brokers.cluster)
      return handles
    }
  })
})

t.test('three brokers', async t => await writeThree(t, archive, writing, await temporaryFolder(t)))

t.test('the job library', async t => {
  await storeDatabases(t, archive, await importPackage(root), async storage =>
    ({ ...await storeLibrary(storage), burials: await storeRuns(storage, prefix) }))
})

t.test('a journal that has grown, and is the only copy of its writes', async t => {
  const dataDir = await temporaryFolder(t)
  const broker = await BrokerProcess.start({ dataDir, root, flags: ['--threads', '1', '--jobs-port', '0'] })
  const sizes = await writeBursts(await RawClient.connect(broker.address), dataDir, 'bursts', 30).finally(() => broker.kill())
  t.ok(eraseJournaled(dataDir) > mib && hasGrown(dataDir))
  archive.writeJson('journal', { writtenAtMs: Date.now(), sizes })
  archive.pack('journal', dataDir)
})

t.test('a backup that was repaired after it had lost a file', async t => {
  const [brokers, store] = [await install(t, 1), await temporaryFolder(t)]
  await brokers.start({ roots: [root] })
  await using clients = await brokers.connect(await importPackage(root))
  for (const topic of ['kept', 'lost']) await clients.sdk.producer().send({ topic, value: topic })
  ringmq(root, 'backup', 'create', '--store', store, '--broker', brokers.cluster.addresses[0]!)
  for (const file of globSync(join(store, `data/*/${await topicIdOf(clients, 'lost')}-0/0-*`))) rmSync(file)
  ringmq(root, 'backup', 'repair', '--store', store)
  const { id, losses } = JSON.parse(ringmq(root, 'backup', 'list', '--store', store, '--json')).at(-1)
  t.ok(losses.length > 0)
  archive.writeJson('repaired', { writtenAtMs: Date.now(), id, losses })
  archive.pack('repaired', store)
})

t.test('an import from Kafka', async t => await writeImport(t, archive, root))
