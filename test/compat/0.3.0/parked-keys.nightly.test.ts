/** A leader of the release cannot read parked keys or the holders of expired locks, so both wait for the next level. */
import t from 'tap'
import { BlockedGroup } from '../../system/cluster/share/blocked-group.ts'
import { handOver } from '../../system/cluster/share/hand-over.ts'
import { install } from '../kit/installation.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('a window that the release has filled is parked after the upgrade', { skip: withoutRelease, timeout: 600_000 }, async t => {
  const { cluster, start, connect } = await install(t, 3)
  await start({ roots: [openRelease().root] })
  await using clients = await connect()
  const group = new BlockedGroup(cluster, clients)
  await group.create()
  await handOver(cluster, clients.raw, 0, group.topic)
  await group.fill()
  for (const leader of [0, 1, 0, 1]) {
    await handOver(cluster, clients.raw, leader, group.topic)
    group.seen.length = 0
    await group.fetchUntil(() => new Set(group.seen).size < group.seen.length)
    await group.fetchUntil(async () => (await group.admin.listBlockedKeys(group.group))[0]?.isWindowFull === true)
    t.same(group.seen.filter(value => !/^k(\d+) \1$/.test(value)), [], `broker ${leader + 1} offers only the heads`)
    t.same(await group.forms(), [1])
    const head = { topic: group.topic, partition: 0, offset: 1 }
    await t.rejects(group.admin.skipMessage(group.group, head), { code: 'UNSUPPORTED_VERSION', message: /level 15/ })
  }

  await cluster.stop(0)
  await start({})
  await group.fetchUntil(() => group.seen.includes('last'))
  t.ok((await group.forms()).includes(2))
  await handOver(cluster, clients.raw, 0, group.topic)
  t.same(await group.drain(), group.unfinished)
})
