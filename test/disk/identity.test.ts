/** Concurrent changes of a data folder's identity. */
import { join } from 'node:path'
import t from 'tap'
import { cryptoRandom } from '../../src/base/prng.ts'
import { readChecked } from '../../src/disk/checked-file.ts'
import { DataDirectory } from '../../src/disk/data-directory.ts'
import { RealDisk } from '../../src/disk/disk.ts'
import { MemoryDisk } from '../../src/disk/memory-disk.ts'

for (const disk of [new MemoryDisk(), new RealDisk()]) {
  t.test(`the journals' mark and another change both last on a ${disk.constructor.name}`, async t => {
    const options = { path: t.testdir(), disk, random: cryptoRandom, lock: false }
    const directory = await DataDirectory.open(options)
    await Promise.all([directory.markJournalUse(), directory.identify('cluster', 1), directory.markJournalUse()])
    t.equal(
      await readChecked(disk, join(directory.metaFolder, 'identity'), 2),
      undefined,
      'older versions are kept out'
    )
    t.equal((await DataDirectory.open(options)).identity.clusterId, 'cluster')
  })
}
