/** A copy of a data folder runs beside its original, on the same store. */
import { cpSync } from 'node:fs'
import t from 'tap'
import { clearingLimits } from '../../../src/actors/controller/active/archive-clearing.ts'
import { retentionTiming } from '../../../src/actors/partition/maintenance.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'
import { createTiered, fill, metric, objectsIn, openTieredBroker, untilCold } from './kit.ts'

t.test('the original uploads after the copy has started, and the copy then deletes the topic', async t => {
  const [archiveStore, copied] = [await temporaryFolder(t), await temporaryFolder(t)]
  const { broker, client, dataDir } = await openTieredBroker(t, { archiveStore })
  const id = await createTiered(client, 'orders')
  await broker.close()
  cpSync(dataDir, copied, { recursive: true })
  override(t, retentionTiming, { checkMs: 200 })
  override(t, clearingLimits, { retryMs: 4000 })
  const copy = await openTieredBroker(t, { archiveStore, dataDir: copied, archiveGraceMs: '1s' })
  const original = await openTieredBroker(t, { archiveStore, dataDir })
  await untilCold([dataDir], id, (await fill(original.client, 'orders', 100))[0]!)
  await original.broker.close()
  const uploaded = objectsIn(archiveStore)

  const { address } = copy.broker
  await copy.client.admin().deleteTopic('orders')
  await until(async () => await metric(address, 'archive_problems{problem="copied"}') > 0, 'removal is suspended')
  t.same(objectsIn(archiveStore), uploaded)
  t.equal((await runHere(t, ['archive', 'resume', '--broker', address])).code, 0)
  await until(() => objectsIn(archiveStore).length === 0, 'the objects go after their grace')
})
