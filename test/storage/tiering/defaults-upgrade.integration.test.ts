/** An archive that version 0.5.0 wrote has no manifests, and its broker's folder does not name the store. */
import { existsSync, readdirSync } from 'node:fs'
import { basename } from 'node:path'
import t from 'tap'
import { clearingLimits } from '../../../src/actors/controller/active/archive-clearing.ts'
import { retentionTiming } from '../../../src/actors/partition/maintenance.ts'
import { storePointerOf } from '../../../src/storage/disk/data-directory.ts'
import { readArchiveManifests } from '../../../src/storage/objects/archive-manifests.ts'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { openRelease, withoutRelease } from '../../compat/0.5.0/release.ts'
import { importPackage } from '../../compat/kit/installation.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'
import { createTiered, fill, objectsIn, openTieredBroker, untilCold } from './kit.ts'

t.test('it gets both after the upgrade, and the default retention applies', { skip: withoutRelease }, async t => {
  override(t, retentionTiming, { checkMs: 200 })
  override(t, clearingLimits, { retryMs: 500 })
  const { startBroker, RingMQ } = (await importPackage(openRelease().root)).client
  const [dataDir, archiveStore] = [await temporaryFolder(t), await temporaryFolder(t)]
  const store = await openStore(archiveStore)
  const notes = () => readArchiveManifests(store, `${readdirSync(archiveStore)[0]}/`)
  let id: string, start: number
  {
    await using older = await startBroker({ dataDir, archiveStore, port: 0, threads: 1, loggingLevel: 'fatal' })
    await using client = new RingMQ({ brokers: older.address, timeout: '1m' })
    id = await createTiered(client, 'history')
    const archived = async () => (await client.admin().getTopicStorage('history'))[0]!.archive?.archivedBytes ?? 0
    // An object counts as archived only once its entry is in the log.
    for (const bytes of [0, 250_000]) {
      await fill(client, 'history', 200)
      await until(async () => await archived() > bytes, 'the release has archived the closed segments')
    }
    start = Number(basename(objectsIn(archiveStore)[0]!).split('-')[1])
    await client.admin().deleteRecords('history', { 0: start })
  }
  t.same([await notes(), existsSync(storePointerOf(dataDir))], [[], false])

  const stored = objectsIn(archiveStore)
  const { client } = await openTieredBroker(t, { dataDir, archiveStore, logRetentionBytes: '1B', archiveGraceMs: 0 })
  await until(() => existsSync(storePointerOf(dataDir)), 'the broker has noted its folder')
  await until(async () => (await notes())[0]?.described?.topic === 'history', 'the older topic gets its note')
  await untilCold([dataDir], id, (await fill(client, 'history', 200))[100]!)
  await until(() => !stored.some(path => existsSync(path)), 'the default applies')
  t.has((await notes())[0]!.deletions.get(0)!.slice(0, 2), [{ reason: 'request', end: start }, { reason: 'size' }])
})
