/** Replicas whose disks keep failing, or are synced in different ways. */
import t from 'tap'
import { ValuesCluster } from './values.ts'

for (const initial of [[1], [1, 2, 3]]) {
  t.test(`a disk that fails every write causes few elections among ${initial.length}, and serves again later`, async t => {
    const cluster = new ValuesCluster({ initial, config: { flush: 'os' } })
    await cluster.append(1)
    const failing = cluster.leader!
    let failures = 0
    failing.disk.fault = (operation, path) => {
      if (operation !== 'write' || !path.endsWith('.log')) return undefined
      failures++
      return 'EIO'
    }
    for (let second = 0; second < 60; second++) {
      cluster.propose(1)
      await cluster.run(1000)
    }
    t.ok(failures > 3 && failures < 12, `${failures} writes failed in a minute`)
    t.ok(failing.elections < 12, `${failing.elections} elections`)
    failing.disk.fault = undefined
    await cluster.append(1)
    t.same([cluster.check(), cluster.crashes], [[], []])
  })
}

t.test('with a different flush mode on each member, a power loss of any one loses nothing, whoever leads', async t => {
  const modes = ['always', 'interval', 'os'] as const
  const cluster = new ValuesCluster({
    configOf: member => ({ flush: modes[member - 1]! }),
    amnesia: ({ member, starts }) => member > 1 && starts > 1 ? 'maybe' : undefined
  })
  for (const leader of cluster.nodes.values()) {
    for (const victim of cluster.nodes.values()) {
      await cluster.append(1)
      await cluster.run(1000)
      cluster.act(cluster.leader!, (replica, out) => replica.transfer(leader.member, out))
      await cluster.until(() => cluster.leader === leader, 'the transfer')
      await cluster.append(5)
      victim.crash(true)
      victim.start()
      await cluster.until(() => victim.isUp && !victim.replica.amnesia, 'it votes again')
      await cluster.append(1)
      t.same(cluster.check(), [], `${leader.member} led, and ${victim.member} lost power`)
    }
  }
  t.same([cluster.committed.size, cluster.crashes], [9 * 7, []])
})
