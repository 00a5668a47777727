/** The records of parked keys lie among finished offsets, and must still be unfinished after a restore. */
import t from 'tap'
import { temporaryFolder } from '../../broker/kit.ts'
import { ringmq } from '../../cli/kit.ts'
import { BlockedGroup } from '../../system/cluster/share/blocked-group.ts'
import { install } from '../../compat/kit/installation.ts'
import { until } from '../../support/until.ts'

t.test(
  'a restored group has the lag of its parked keys, and gets their records in order',
  { timeout: 600_000 },
  async t => {
    const [store, original, restored] = [await temporaryFolder(t), await install(t, 1), await install(t, 1)]
    await original.start({})
    await using oldClients = await original.connect()
    const old = new BlockedGroup(original.cluster, oldClients)
    await old.create()
    await old.fill()
    await old.fetchUntil(() => old.seen.includes('last'))
    const { stdout } = await ringmq([
      'backup',
      'create',
      '--broker',
      original.cluster.addresses[0]!,
      '--store',
      store,
      '--json'
    ])

    await restored.start({ env: { RINGMQ_RESTORE_FROM: store, RINGMQ_RESTORE_BACKUP: JSON.parse(String(stdout)).id } })
    await using clients = await restored.connect()
    const group = new BlockedGroup(restored.cluster, clients)
    const lag = async () => (await group.admin.getGroupInfo(group.group))?.offsets[0]?.unfinished
    await until(async () => typeof await lag() === 'number')
    t.equal(await lag(), [...group.unfinished.values()].flat().length)
    t.same(await group.drain(), group.unfinished)
    await until(async () => await lag() === 0)
  }
)
