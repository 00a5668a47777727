/**
 * Writes the data in this folder anew, with the brokers, the SDK and the job library of the checkout that the argument
 * names. It needs tar, Redis and MariaDB.
 *
 *     git worktree add /tmp/ringmq-50de253 50de253 && (cd /tmp/ringmq-50de253 && npm ci)
 *     npx node test/compat/0.1.0-second/write.ts /tmp/ringmq-50de253
 */
import { resolve } from 'node:path'
import t from 'tap'
import { Archive } from '../kit/archive.ts'
import { storeCopies, type Writing } from '../kit/copies.ts'
import { storeDatabases } from '../kit/databases.ts'
import { importPackage, install } from '../kit/installation.ts'
import { type Handles, readContents } from './contents.ts'
import { storeJobs } from './jobs.ts'
import { Store } from './store.ts'

t.setTimeout(600_000)

const archive = new Archive(import.meta.dirname)
const writing: Writing<Handles> = {
  root: resolve(process.argv[2]!),
  thresholds: [
    ['/src/replica/state-machine.ts', 'Math.max(bytesMin, 4 * this.#snapshotBytes)', '1'],
    ['/src/actors/pending/log-fold.ts', 'unsavedBytesMax: 1 << 20', 'unsavedBytesMax: 1'],
    ['/src/actors/partition/aborted-filing.ts', 'rangesMax: 10_000', 'rangesMax: 1']
  ],
  store: async (clients, prefix) => await new Store(clients, prefix).everything(),
  readContents
}

for (const [name, count] of [['one', 1], ['three', 3]] as const) {
  t.test(`${name}: all brokers but the first are killed`, async t => {
    const brokers = await install(t, count)
    archive.writeJson(name, await storeCopies(t, brokers, writing))
    await Promise.all(brokers.cluster.nodes.slice(1).map(async ({ index }) => await brokers.cluster.kill(index)))
    await brokers.stop()
    archive.pack(name, brokers.folder)
  })
}

t.test('the job library', async t => {
  await storeDatabases(t, archive, await importPackage(writing.root), async storage =>
    ({ mail: await storeJobs(storage, 'mail'), 'Größe {1}': await storeJobs(storage, 'Größe {1}') }))
})
