/** The only folder of a tiered partition is given up, and producers soon pass the offsets that the archive has. */
import { existsSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { retentionTiming } from '../../../src/actors/partition/maintenance.ts'
import { giveUpLog, temporaryFolder } from '../../broker/kit.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'
import { createTiered, fill, objectsIn, openTieredBroker, untilCold } from './kit.ts'

for (const isAway of [false, true]) {
  t.test(`removal is suspended${isAway ? ', although the store returns only after a restart' : ''}`, async t => {
    override(t, retentionTiming, { checkMs: 200 })
    const root = await temporaryFolder(t)
    const [archiveStore, away] = [await temporaryFolder(t), join(root, 'away')]
    const { broker, client, dataDir } = await openTieredBroker(t, { archiveStore })
    const id = await createTiered(client, 'orders')
    await untilCold([dataDir], id, (await fill(client, 'orders', 100))[0]!)
    await broker.close()
    const history = objectsIn(archiveStore)
    await giveUpLog(join(dataDir, 'topics', `${id}-0`))

    if (isAway) renameSync(archiveStore, away)
    let restarted = await openTieredBroker(t, { archiveStore, dataDir })
    await fill(restarted.client, 'orders', 200, 100)
    if (isAway) {
      await restarted.broker.close()
      rmSync(archiveStore, { recursive: true, force: true })
      renameSync(away, archiveStore)
      restarted = await openTieredBroker(t, { archiveStore, dataDir })
    }
    const admin = restarted.client.admin()
    const failure = async () => (await admin.getTopicStorage('orders'))[0]!.archive?.failure
    await until(async () => (await failure())?.problem === 'copied', 'removal is suspended')
    t.match((await failure())?.message, /ringmq backup replay --archive/)
    await until(() => objectsIn(archiveStore).length > history.length, 'the uploads go on')
    t.ok(history.every(path => existsSync(path)))
  })
}
