/** A broker with archived history starts on a store that lacks it. */
import { readdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { createTiered, fill, metric, numbers, openTieredBroker, readNumbers, segmentsIn, untilCold } from './kit.ts'

const count = 200

t.test('a broker loses its archive.store, and gets a topic that has no history of its own', async t => {
  const archiveStore = join(await temporaryFolder(t), 'store')
  const first = await openTieredBroker(t, { archiveStore })
  const { dataDir } = first
  const oldId = await createTiered(first.client, 'old')
  await fill(first.client, 'old', count)
  await untilCold([dataDir], oldId, 0)
  await first.broker.close()

  const { broker, client, archive } = await openTieredBroker(t, { dataDir, threads: 2 })
  const newId = await createTiered(client, 'new')
  await fill(client, 'new', count)
  const problems = async () => await metric(broker.address, 'archive_problems{problem="unavailable"}')
  await until(async () => await problems() >= 2, 'both partitions have failed')
  await until(async () => await metric(broker.address, 'archive_unavailable{cause="unmarked"}') > 0, 'the cause shows')
  t.equal(await metric(broker.address, 'archive_failures_total{problem="missing"}'), 0, 'no object is called lost')
  t.same(readdirSync(archive), [], 'the default folder gets neither a marker nor an upload')
  t.equal(segmentsIn(dataDir, newId)[0]!.base, 0, 'all files stay')

  // Only the history identifies this store, as it does a default folder of version 0.5.0.
  rmSync(join(archiveStore, readdirSync(archiveStore)[0]!, 'brokers'), { recursive: true })
  rmSync(archive, { recursive: true })
  renameSync(archiveStore, archive)
  await untilCold([dataDir], newId, 0)
  for (const topic of ['old', 'new']) t.same(await readNumbers(client, topic, count), numbers(count), topic)
  await until(async () => await problems() === 0)
})
