/**
 * Writes the data in this folder anew, with the brokers, the SDK, the command line and the job library of be458845. It
 * needs tar, Redis and MariaDB: `npx node test/compat/be458845/write.ts`
 */
import { execFileSync } from 'node:child_process'
import { join, relative } from 'node:path'
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { SecurityFolder } from '../../security/kit.ts'
import { readContents } from '../0727fdaa/contents.ts'
import { killWhileJournaling } from '../0727fdaa/journals.ts'
import { storeWorkflows } from '../0727fdaa/workflows.ts'
import { storeJobs } from '../50de253/jobs.ts'
import { Archive } from '../kit/archive.ts'
import { storeCopies, type Writing } from '../kit/copies.ts'
import { storeDatabases } from '../kit/databases.ts'
import { importPackage, install } from '../kit/installation.ts'
import { quickRetention } from '../kit/thresholds.ts'
import { type Handles, store } from './contents.ts'
import { storeControl } from './job-control.ts'
import { openRelease } from './release.ts'

t.setTimeout(900_000)
// Most of the time passes in waits for retention and compaction.
t.jobs = 3

const { root } = openRelease()
const archive = new Archive(import.meta.dirname)
const writing: Writing<Handles> = {
  root,
  thresholds: [
    ['/src/replica/log-trimming.ts', 'Math.max(this.#bytesMin, 4 * stateBytes)', '1'],
    ['/src/actors/pending/log-replay.ts', 'unsavedBytesMax: 1 << 20', 'unsavedBytesMax: 1'],
    ['/src/actors/partition/transactions/aborted-filing.ts', 'rangesMax: 10_000', 'rangesMax: 1'],
    quickRetention
  ],
  hasFixedSilence: false,
  store,
  readContents
}

const ringmq = (...args: string[]): string =>
  execFileSync(process.execPath, [join(root, 'src/cli/main.ts'), ...args], { encoding: 'utf8' })

t.test('one broker, which stops cleanly', async t => {
  const brokers = await install(t, 1)
  archive.writeJson('one', await storeCopies(t, brokers, writing))
  await brokers.stop()
  archive.pack('one', brokers.folder)
})

t.test('three brokers with security on, which are backed up after each copy, and killed', async t => {
  const [dir, backupStore] = [await temporaryFolder(t), await temporaryFolder(t)]
  ringmq('security', 'init', dir, '127.0.0.1')
  const security = new SecurityFolder(dir)
  const { adminPassword, adminScram, clusterSecret, profile } = security.paths
  const brokers = await install(t, 3, security)
  const backupIds: Record<string, string> = {}
  const holds = await storeCopies(t, brokers, {
    ...writing,
    async store (clients, prefix) {
      const handles = await store(clients, prefix)
      const flags = ['--store', backupStore, '--profile', profile, '--broker', brokers.cluster.addresses[0]!, '--json']
      backupIds[prefix] = JSON.parse(ringmq('backup', 'create', ...flags)).id
      return handles
    }
  })
  archive.writeJson('three', { ...holds, busyCount: await killWhileJournaling(t, brokers, root) })
  archive.pack('three', brokers.folder)
  archive.writeJson('backups', backupIds)
  archive.pack('backups', backupStore)
  // Certificates would expire, so the test issues its own.
  archive.pack('security', dir, [adminPassword, adminScram, clusterSecret].map(path => relative(dir, path)))
})

t.test('the job library', async t => {
  await storeDatabases(t, archive, await importPackage(root), async storage => ({
    jobs: await storeJobs(storage, 'mail'),
    workflows: await storeWorkflows(storage, 'Größe'),
    control: await storeControl(storage, 'Größe')
  }))
})
