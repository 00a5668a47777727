/** Backups of real brokers, in which one partition, topic or store is in trouble. */
import { globSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { clusterWaits } from '../../../src/backup/cluster/brokers.ts'
import { RunningCluster } from '../../../src/backup/cluster/running-cluster.ts'
import { createBackup } from '../../../src/backup/create.ts'
import type { ClusterIo } from '../../../src/backup/source.ts'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import { RingMQ } from '../../../src/index.ts'
import { Brokers } from '../../support/brokers.ts'
import { SegmentRepair } from '../../../src/replication/replica/repair/segment-repair.ts'
import { Site } from '../../backup/salvage/kit.ts'
import { until } from '../../support/until.ts'
import { intercepted } from '../../backup/copy/kit.ts'
import { cutterOf, valuesOf } from '../../backup/cut-kit.ts'

t.test('replicas are damaged in different places or the same, or a follower differs or compacts a cut', async t => {
  // The damage must stay, as it does while a repair waits.
  t.capture(SegmentRepair.prototype, 'attempt', async () => 'busy' as const)
  const [site, brokers] = [await Site.open(t), await Brokers.three(t, { logSegmentBytes: 1 << 20, runsHere: true })]
  const broker = brokers.running.get(0)!
  await using sdk = new RingMQ({ brokers: broker.address, timeout: 60_000 })
  await sdk.admin().createTopic({ name: 'orders', replicas: 3 })
  const values = Array.from({ length: 16 }, (_, index) => `order ${index} `.padEnd(300_000, 'x'))
  for (const value of values) await sdk.producer().send({ topic: 'orders', value })
  const at = `--broker ${broker.address} --timeout 60s`
  const segmentOf = (replica: number, order: number): string =>
    globSync(join(brokers.dataDir(replica), 'topics/*/*.log')).find(path =>
      readFileSync(path).includes(`order ${order} `)
    )!
  await until(() => [0, 1, 2].every(replica => segmentOf(replica, 15)))
  const damage = (replica: number, order: number): void => {
    const bytes = readFileSync(segmentOf(replica, order))
    bytes[bytes.indexOf(`order ${order} `) + 100]! ^= 1
    writeFileSync(segmentOf(replica, order), bytes, { flag: 'r+' })
  }

  // Each batch is intact on one replica only, so it does not matter which of them leads.
  for (const replica of [0, 1, 2]) for (const order of [0, 1, 2]) if (order !== replica) damage(replica, order)
  for (const replica of [1, 2]) truncateSync(segmentOf(replica, 5), 1000)
  for (const replica of [0, 2]) rmSync(segmentOf(replica, 10))
  const { stdout, stderr } = await site.run(`backup create --json ${at}`)
  t.match(stderr, /reading orders\/0 from broker \d, because broker \d has a damaged batch/)
  await using restored = await site.restore(JSON.parse(stdout).id)
  t.ok(String(await restored.values('orders')) === String(values))

  const { io } = cutterOf(t, broker)
  const readInCut = async (changes: object): Promise<string> => {
    const request: ClusterIo['request'] = async (broker, api, request) => ({
      ...await io.request(broker, api, request),
      ...changes
    })
    return await new RunningCluster({ ...io, request }).withCut([], async ({ partitions: [partition] }) => {
      partition!.log.suspect!()
      return await valuesOf(partition!.log).then(String, String)
    })
  }
  t.ok(await readInCut({}) === String(values), 'followers also serve a cut')
  t.intercept(clusterWaits, 'holderMs', { value: 0 })
  t.match(await readInCut({ cleanTo: 1000 }), 'compacted its log beyond the cut')
  t.match(await readInCut({ previousTerm: 1000 }), "differs from the leader's")

  damage(0, 0)
  t.match(await site.attempt(`backup create --full ${at}`), { code: 8, stderr: /broker \d has a damaged .* --exclude/ })
})

t.test('one broker', async t => {
  const site = await Site.open(t)
  await using running = await site.start('data')
  for (const topic of ['orders', 'ticks']) await running.run(`produce ${topic} lamp`)

  await t.test('a topic that is deleted while the cut is copied is not restored', async t => {
    await running.run('topic create replies --partitions 40')
    const { source, io, repeats } = cutterOf(t, running.broker)
    let deletion: Promise<unknown> | undefined
    const store = intercepted(await openStore(site.store, { create: true }), async (operation, what) => {
      if (what.includes('/state-')) await (deletion ??= running.sdk.admin().deleteTopic('replies'))
      return await operation()
    })
    const { manifest } = await createBackup({ source, store, io })
    t.same([manifest.partitions.map(({ topic }) => topic), repeats], [['orders', 'ticks'], []])
    await using restored = await site.restore(manifest.id)
    t.notMatch((await restored.run('topic list')).stdout, 'replies')
  })

  await t.test('excluded topics keep their last backup, and their schedules get a warning', async t => {
    await running.run('schedule set nightly --topic ticks --every 24h --message tick')
    t.match(await running.run('backup create --keep 1 --exclude orders,ticks'), {
      stdout: /kept backup \S+, which is the last with orders, ticks/,
      stderr: /^ringmq: excluding ticks also leaves out its schedules \(1\).*\n$/
    })
  })

  renameSync(site.store, site.path('unmounted'))
  t.match((await running.run('backup create')).stderr, /was written there; .* check that its disk is mounted/)
})
