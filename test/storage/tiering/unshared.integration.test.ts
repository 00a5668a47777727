/** Brokers whose `archive.store` names different places, as the same local path on several machines does. */
import { join } from 'node:path'
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { Brokers } from '../../support/brokers.ts'
import { until } from '../../support/until.ts'
import { connect, createTiered, fill, metric, numbers, objectsIn, readNumbers, segmentsIn, untilCold } from './kit.ts'
import { untilAlert } from './s3-cluster.ts'

t.test('an unshared store is reported before any file goes, even with one replica', async t => {
  const folder = await temporaryFolder(t)
  const stores = ['a', 'b', 'c'].map(name => join(folder, name))
  const brokers = await Brokers.stopped(t, { runsHere: true, monitorIntervalMs: 500 })
  await Promise.all(stores.map(async (archiveStore, index) => await brokers.start(index, undefined, { archiveStore })))
  await brokers.live()
  const addresses = (): string[] => Array.from(brokers.running.values(), ({ address }) => address)
  const reporters = async (): Promise<number> =>
    (await Promise.all(addresses().map(at => metric(at, 'archive_problems{problem="unshared"}')))).filter(Boolean)
      .length
  const client = connect(t, addresses())
  const id = await createTiered(client, 'history')
  const [offset] = await fill(client, 'history', 300)
  const holder = [0, 1, 2].find(index => segmentsIn(brokers.dataDir(index), id).length > 0)!

  await untilAlert(client, 'ArchiveNotShared')
  await until(async () => await reporters() === 3)
  t.same(stores.flatMap(store => objectsIn(store)), [], 'nothing is uploaded')
  t.equal(segmentsIn(brokers.dataDir(holder), id)[0]!.base, 0, 'all files stay')

  await brokers.stop((holder + 1) % 3)
  await brokers.start((holder + 1) % 3, undefined, { archiveStore: stores[holder]! })
  await untilCold([brokers.dataDir(holder)], id, offset!)
  t.same(await readNumbers(client, 'history', 300), numbers(300), 'uploads begin once a majority shares the store')
  await until(async () => await reporters() === 1, 'only the third broker reports its store')
})
