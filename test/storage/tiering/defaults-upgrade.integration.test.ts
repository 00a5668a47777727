/** A tiered topic's default retention and manifests, before and after the last broker of version 0.5.0 is upgraded. */
import { existsSync, readdirSync } from 'node:fs'
import { basename, join } from 'node:path'
import t from 'tap'
import { clearingLimits } from '../../../src/actors/controller/active/archive-clearing.ts'
import { retentionTiming } from '../../../src/actors/partition/maintenance.ts'
import { exitCode } from '../../../src/cli/failure.ts'
import { storePointerOf } from '../../../src/storage/disk/data-directory.ts'
import type * as sdk from '../../../src/index.ts'
import { readArchiveManifests } from '../../../src/storage/objects/archive-manifests.ts'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { openRelease, withoutRelease } from '../../compat/0.5.0/release.ts'
import { Brokers } from '../../support/brokers.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'
import { connect, createTiered, fill, objectsIn, untilCold } from './kit.ts'

t.test(
  'only a broker of 0.5.0 keeps everything, until it gets a low default too',
  { skip: withoutRelease },
  async t => {
    override(t, retentionTiming, { checkMs: 200 })
    override(t, clearingLimits, { retryMs: 500 })
    const released: typeof sdk = await import(join(openRelease().root, 'src/index.ts'))
    const archiveStore = await temporaryFolder(t)
    const brokers = await Brokers.stopped(t, { runsHere: true, archiveStore, logRetentionBytes: 1 })
    const discoveryEndpoints = brokers.listed.map(port => `127.0.0.1:${port}`)
    const place = { nodeId: 'b0', dataDir: brokers.dataDir(0), raftAddr: discoveryEndpoints[0]!, discoveryEndpoints }
    const [older] = await Promise.all([
      released.startBroker({ ...place, archiveStore, port: 0, threads: 1, raftElectionRtt: 40, loggingLevel: 'fatal' }),
      brokers.start(1),
      brokers.start(2)
    ])
    t.teardown(async () => await older.close())
    await brokers.live()
    const { address } = brokers.running.get(1)!
    const client = connect(t, address)
    const id = await createTiered(client, 'history', 3)
    const transfer = ['cluster', 'transfer-leader', 'history', '0', '--to', 'b1', '--broker', address]
    await until(async () => (await runHere(t, transfer)).code === 0)

    // The check of retention that frees the first files would also expire their extents, before the second upload.
    for (let round = 0; round < 2; round++) {
      await untilCold([brokers.dataDir(1)], id, (await fill(client, 'history', 200))[100]!)
    }
    t.equal((await client.admin().getTopicInfo('history')).partitions[0]!.start, 0)
    const hasPointer = (index: number): boolean => existsSync(storePointerOf(brokers.dataDir(index)))
    t.same([1, 2].filter(hasPointer), [], 'no broker notes its folder while it may still be downgraded')

    const checked = await runHere(t, ['archive', 'check', '--broker', address])
    t.match(checked, { code: exitCode.rejected, stdout: /0 lost/, stderr: /cannot check the archive; upgrade it/ })
    const store = await openStore(archiveStore)
    const notes = () => readArchiveManifests(store, `${readdirSync(archiveStore)[0]}/`)
    const [deleted] = objectsIn(archiveStore)
    const start = Number(basename(deleted!).split('-')[1])
    await client.admin().deleteRecords('history', { 0: start })
    await until(() => !existsSync(deleted!), 'DeleteRecords erases as it did in 0.5.0')
    t.same(await notes(), [], 'a leader of 0.5.0 would not keep notes current')
    await untilCold([brokers.dataDir(1)], id, (await fill(client, 'history', 200))[100]!)

    const [oldest] = objectsIn(archiveStore)
    await older.close()
    await brokers.start(0)
    await until(() => !objectsIn(archiveStore).includes(oldest!), 'the default that all brokers have applies')
    await until(() => [0, 1, 2].every(hasPointer), 'each broker has noted its folder, without an upload or a restart')
    await until(async () => (await notes())[0]?.described?.topic === 'history', 'the older topic gets its note')
    t.has((await notes())[0]!.deletions.get(0)!.slice(0, 2), [{ reason: 'request', end: start }, { reason: 'size' }])
  }
)
