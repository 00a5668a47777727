/**
 * Writes the data in this folder anew, with the brokers, the SDK and the job library of 0727fdaa. It needs tar, Redis
 * and MariaDB: `npx node test/compat/0.2.0/write.ts`
 */
import { execFileSync } from 'node:child_process'
import { join, relative } from 'node:path'
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { SecurityFolder } from '../../security/kit.ts'
import { storeJobs } from '../0.1.0-second/jobs.ts'
import { Archive } from '../kit/archive.ts'
import { storeCopies, type Writing } from '../kit/copies.ts'
import { storeDatabases } from '../kit/databases.ts'
import { importPackage, install } from '../kit/installation.ts'
import { quickRetention } from '../kit/thresholds.ts'
import { type Handles, readContents, store } from './contents.ts'
import { killWhileJournaling } from './journals.ts'
import { openRelease } from './release.ts'
import { storeWorkflows } from './workflows.ts'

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
    ['/src/actors/partition/aborted-filing.ts', 'rangesMax: 10_000', 'rangesMax: 1'],
    quickRetention
  ],
  store,
  readContents
}

t.test('one broker, which stops cleanly', async t => {
  const brokers = await install(t, 1)
  archive.writeJson('one', await storeCopies(t, brokers, writing))
  await brokers.stop()
  archive.pack('one', brokers.folder)
})

t.test('three brokers with security on, which are killed', async t => {
  const dir = await temporaryFolder(t)
  execFileSync(process.execPath, [join(root, 'src/cli/main.ts'), 'security', 'init', dir, '127.0.0.1'])
  const security = new SecurityFolder(dir)
  const brokers = await install(t, 3, security)
  const holds = await storeCopies(t, brokers, writing)
  archive.writeJson('three', { ...holds, busyCount: await killWhileJournaling(t, brokers, root) })
  archive.pack('three', brokers.folder)
  // Certificates would expire, so the test issues its own.
  const { adminPassword, adminScram, clusterSecret } = security.paths
  archive.pack('security', dir, [adminPassword, adminScram, clusterSecret].map(path => relative(dir, path)))
})

t.test('the job library', async t => {
  await storeDatabases(t, archive, await importPackage(root), async storage =>
    ({ jobs: await storeJobs(storage, 'mail'), workflows: await storeWorkflows(storage, 'Größe') }))
})
