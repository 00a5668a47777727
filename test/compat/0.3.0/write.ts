/**
 * Writes the data in this folder anew, with the brokers, the SDK, the command line and the job library of be458845. It
 * needs tar, Redis and MariaDB: `npx node test/compat/0.3.0/write.ts`
 */
import t from 'tap'
import { readContents } from '../0.2.0/contents.ts'
import { Archive } from '../kit/archive.ts'
import { storeDatabases } from '../kit/databases.ts'
import { importPackage, install } from '../kit/installation.ts'
import { earlyFiles, writeOne, writeThree } from '../kit/writer.ts'
import { store } from './contents.ts'
import { storeLibrary } from './databases.ts'
import { openRelease } from './release.ts'

t.setTimeout(900_000)
// Most of the time passes in waits for retention and compaction.
t.jobs = 3

const { root } = openRelease()
const archive = new Archive(import.meta.dirname)
const writing = { root, thresholds: earlyFiles, hasFixedSilence: false, store, readContents }

t.test('one broker', async t => await writeOne(t, archive, await install(t, 1), writing))

t.test('three brokers', async t => await writeThree(t, archive, writing))

t.test('the job library', async t => await storeDatabases(t, archive, await importPackage(root), storeLibrary))
