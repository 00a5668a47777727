/** Concurrent changes of a data folder's identity. */
import { join } from 'node:path'
import t from 'tap'
import { cryptoRandom } from '../../../src/base/prng.ts'
import { readChecked } from '../../../src/storage/disk/checked-file.ts'
import { DataDirectory } from '../../../src/storage/disk/data-directory.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { MemoryDisk } from '../../../src/storage/disk/memory-disk.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'
import { RawClient } from '../../support/raw-client.ts'
import { batchOf } from '../../broker/requests.ts'
import { until } from '../../support/until.ts'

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

t.test('a reactor has the main thread mark the identity before its first journal', async t => {
  const dataDir = await temporaryFolder(t)
  const client = await RawClient.connect((await openBroker(t, { dataDir, threads: 1 })).address)
  t.teardown(() => client.close())
  const partitions = Array.from({ length: 8 }, (_, index) => ({ index, records: batchOf(['x']) }))
  await client.call(apis.createTopics, 7, {
    topics: [{ name: 't', numPartitions: partitions.length, replicationFactor: 1 }],
    timeoutMs: 30_000
  })
  const [disk, meta] = [new RealDisk(), join(dataDir, 'meta')]
  await until(async () => {
    const topics = [{ name: 't', partitions }]
    await client.call(apis.produce, 7, { transactionalId: null, acks: -1, timeoutMs: 30_000, topics })
    return (await disk.list(meta)).some(name => name.startsWith('journal-'))
  }, 'there is a journal')
  t.equal(await readChecked(disk, join(meta, 'identity'), 2), undefined)
  t.ok(await readChecked(disk, join(meta, 'identity'), 3))
})
