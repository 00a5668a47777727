/**
 * Writes the data in this folder anew, with the brokers, the SDK, the command line and the job library of b3e04ad4. It
 * needs tar, Redis, MariaDB, and temporary folders on ext4 or XFS: `npx node test/compat/0.7.0/write.ts`
 */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { timeouts } from '../0.1.0-second/store.ts'
import { killWhileJournaling } from '../0.2.0/journals.ts'
import { prefix, storeLibrary } from '../0.3.0/databases.ts'
import { storeRuns } from '../0.4.0/jobs.ts'
import { readContents } from '../0.5.0/contents.ts'
import { checkOffloaded } from '../0.5.0/history.ts'
import type { Handles } from '../0.6.0/contents.ts'
import { grace } from '../0.6.0/grace.ts'
import { storeKeyLimits, storeWaitingJobs } from '../0.6.0/jobs.ts'
import { Archive } from '../kit/archive.ts'
import { storeCopies, type Writing } from '../kit/copies.ts'
import { storeDatabases } from '../kit/databases.ts'
import { importPackage, install } from '../kit/installation.ts'
import { writeThree } from '../kit/writer.ts'
import { writeDamaged } from './accidents.ts'
import { store } from './contents.ts'
import { storeInheritedHold } from './jobs.ts'
import { openRelease } from './release.ts'
import { thresholdsOf } from './thresholds.ts'

t.setTimeout(1_800_000)
// Most of the time passes in waits for retention and compaction.
t.jobs = 3
// The tests get what the writing leaves of this time.
timeouts.transactionTimeoutMs = 3_600_000

const { root } = openRelease()
const release = await importPackage(root)
const thresholds = thresholdsOf(root)
const archive = new Archive(import.meta.dirname)
const writing = (env = {}): Writing<Handles> => ({
  root,
  thresholds: thresholds.earlyFiles,
  always: { thresholds: thresholds.always, env: { ...grace, ...env } },
  hasFixedSilence: false,
  store: async (clients, prefix) => await store(release, clients, prefix),
  readContents
})

function checkFolders (t: Test, name: string): void {
  checkOffloaded(t, archive, name)
  const versions = globSync(join(t.testdirName, '*/topics/*/*.rows')).map(path => readFileSync(path).readUInt32BE(4))
  t.same(new Set(versions.sort()), new Set([1, 2]), 'some rows are saved whole, and some in parts')
}

t.test('one broker, whose archive is in its data folder', async t => {
  const brokers = await install(t, 1)
  const holds = await storeCopies(t, brokers, writing())
  archive.writeJson('one', { ...holds, busyCount: await killWhileJournaling(t, brokers, root) })
  archive.pack('one', brokers.folder)
  t.test('its files', async t => checkFolders(t, 'one'))
})

t.test('three brokers, which share a store', async t => {
  const history = await temporaryFolder(t)
  await writeThree(t, archive, writing({ RINGMQ_ARCHIVE_STORE: history }))
  archive.pack('history', history)
  t.test('their files', async t => checkFolders(t, 'three'))
})

t.test('the job library', async t => {
  await storeDatabases(t, archive, release, async storage => {
    const ids = { ...await storeLibrary(storage), burials: await storeRuns(storage, prefix) }
    if (storage instanceof release.library.SQLiteStorage) {
      await storeKeyLimits(storage, prefix)
      await storeInheritedHold(storage, prefix)
    }
    return { ...ids, waiting: await storeWaitingJobs(release.library, storage, prefix) }
  })
})

t.test('a damaged segment', async t => await writeDamaged(t, archive, root))
