/**
 * Writes the data in this folder anew, with the brokers, the SDK, the command line and the job library of b8a61d40. It
 * needs tar, Redis and MariaDB: `npx node test/compat/0.5.0/write.ts`
 *
 * Use a quiet machine: the open transactions last 15 minutes, of which the tests get what the writing leaves.
 */
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { dayMs } from '../0.1.0-second/jobs.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import { prefix, storeLibrary } from '../0.3.0/databases.ts'
import { storeRuns } from '../0.4.0/jobs.ts'
import { smallWindow } from '../0.4.0/parked-keys.ts'
import { Archive } from '../kit/archive.ts'
import type { Writing } from '../kit/copies.ts'
import { storeDatabases } from '../kit/databases.ts'
import { importPackage, install } from '../kit/installation.ts'
import { resetDate, setDate } from '../kit/shifted-date.ts'
import { quickRetention } from '../kit/thresholds.ts'
import { earlyFiles, writeOne, writeThree } from '../kit/writer.ts'
import { type Handles, readContents, store } from './contents.ts'
import { checkOffloaded } from './history.ts'
import { openRelease } from './release.ts'

t.setTimeout(900_000)

const { root } = openRelease()
const archive = new Archive(import.meta.dirname)
const writing = (env = {}): Writing<Handles> => ({
  root,
  thresholds: earlyFiles,
  always: { thresholds: [smallWindow, quickRetention], env },
  hasFixedSilence: false,
  store,
  readContents
})

t.test('one broker, whose archive is in its data folder', async t => {
  await writeOne(t, archive, await install(t, 1), writing())
  t.test('its segments', async t => checkOffloaded(t, archive, 'one'))
})

t.test('three brokers, which share a store', async t => {
  const history = await temporaryFolder(t)
  await writeThree(t, archive, writing({ RINGMQ_ARCHIVE_STORE: history }))
  archive.pack('history', history)
  t.test('their segments', async t => checkOffloaded(t, archive, 'three'))
})

t.test('the job library', async t => {
  await storeDatabases(t, archive, await importPackage(root), async storage =>
    ({ ...await storeLibrary(storage), burials: await storeRuns(storage, prefix) }))
})

t.test('a broker whose deletions wait after a jump of its clock', async t => {
  const [brokers, jumpDays] = [await install(t, 1), 30]
  await brokers.start({ roots: [root], env: setDate(Date.now() - jumpDays * dayMs) })
  {
    await using clients = await brokers.connect(await importPackage(root))
    const topic = await createTopic(clients, 'orders', { 'retention.ms': String(dayMs) })
    await clients.sdk.producer().send({ topic, value: 'lamp' })
  }
  await brokers.stop()
  resetDate()
  await brokers.start({ roots: [root] })
  await brokers.stop()
  archive.writeJson('clock', { writtenAtMs: Date.now(), jumpDays })
  archive.pack('clock', brokers.folder)
})
