/** Replicas whose disks keep failing, or are synced in different ways. */
import t from 'tap'
import { replaceWhole } from '../../../src/storage/disk/checked-file.ts'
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
    logLoss: ({ member, starts }) => member > 1 && starts > 1 ? 'maybe' : undefined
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
      await cluster.until(() => victim.isUp && !victim.replica.hasLogLoss, 'it votes again')
      await cluster.append(1)
      t.same(cluster.check(), [], `${leader.member} led, and ${victim.member} lost power`)
    }
  }
  t.same([cluster.committed.size, cluster.crashes], [9 * 7, []])
})

const votesPath = '/data/meta/hard-state'
const voteDamages: Array<[name: string, power: boolean, change: (bytes: Buffer) => Uint8Array, waits: boolean]> = [
  ['a lost last sector', false, bytes => bytes.fill(0), true],
  ['a lost earlier sector', true, bytes => Buffer.concat([Buffer.alloc(512), bytes]), true],
  ['a write that a power loss tore', true, bytes => Buffer.concat([bytes, Buffer.alloc(512)]), false],
  ['a write that a full disk cut short', false, bytes => Buffer.concat([bytes, bytes.subarray(0, 16)]), false]
]

for (const [name, power, change, waits] of voteDamages) {
  t.test(`after ${name} in its votes, a replica ${waits ? 'waits for an absent voter' : 'votes at once'}`, async t => {
    const cluster = new ValuesCluster({ config: { flush: 'always' } })
    await cluster.append(1)
    await cluster.even()
    const damaged = cluster.followers[0]!
    for (const node of cluster.live) node.crash(power)
    await cluster.within(replaceWhole(damaged.disk, votesPath, [change(Buffer.from(damaged.disk.peek(votesPath)))]))
    damaged.start()
    cluster.at(damaged.member % 3 + 1).start()
    await cluster.run(20_000)
    t.equal(cluster.leader === undefined, waits)
    await cluster.run(60_000)
    await cluster.append(1)
    t.same([cluster.check(), cluster.crashes], [[], []])
  })
}
