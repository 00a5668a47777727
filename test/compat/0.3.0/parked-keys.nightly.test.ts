/** The release saved a share group's full window in form 1, which has no parked keys. */
import t from 'tap'
import { BlockedGroup } from '../../system/cluster/share/blocked-group.ts'
import { importBridge, install } from '../kit/installation.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('a window that the release has filled is parked after the upgrade', { skip: withoutRelease, timeout: 600_000 }, async t => {
  const { cluster, start, stop, connect } = await install(t, 1)
  await start({ roots: [openRelease().root] })
  await using clients = await connect(await importBridge())
  const group = new BlockedGroup(cluster, clients)
  await group.create()
  await group.fill()
  await group.fetchUntil(() => new Set(group.seen).size < group.seen.length)
  await group.fetchUntil(async () => (await group.admin.listBlockedKeys(group.group))[0]?.isWindowFull === true)
  t.same(await group.forms(), [1])

  await stop()
  await start({})
  await using upgraded = await connect()
  const next = new BlockedGroup(cluster, upgraded)
  await next.fetchUntil(() => next.seen.includes('last'))
  t.same(next.seen.filter(value => !/^(k(\d+) \2|last)$/.test(value)), [], 'the broker offers only the heads')
  t.ok((await next.forms()).includes(2))
  await stop()
  await start({})
  await using restarted = await connect()
  t.same(await new BlockedGroup(cluster, restarted).drain(), group.unfinished)
})
