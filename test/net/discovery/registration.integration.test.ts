/** A running member registers in etcd, registers again after a loss, and keeps working while etcd is down. */
import t, { type Test } from 'tap'
import type { PeerAddress } from '../../../src/base/address.ts'
import type { EtcdClient } from '../../../src/net/discovery/etcd-client.ts'
import { type BrokerRecord, EtcdCluster } from '../../../src/net/discovery/etcd-cluster.ts'
import { EtcdRegistration } from '../../../src/net/discovery/etcd-registration.ts'
import { FakeEtcd } from './fake-etcd.ts'
import { until } from '../../support/until.ts'
import { brokerRecord, keepLines } from './kit.ts'
import { World } from './world.ts'

const clusterKey = '/ringmq/default/cluster'
const keyOf = (member: number): string => `/ringmq/default/brokers/directory-${member}`

/** A fake that answers in the next turns of the real event loop. */
function promptEtcd (): FakeEtcd {
  const world = new World()
  world.later = (_ms, run) => {
    setImmediate(run)
  }
  return new FakeEtcd(world)
}

/** Resolves when members have looked at etcd some times more. */
async function someRounds (etcd: FakeEtcd): Promise<void> {
  const { calls } = etcd
  await until(() => etcd.calls >= calls + 20)
}

interface Member {
  readonly registration: EtcdRegistration
  readonly lines: string[]
  readonly heard: PeerAddress[][]
  registered: boolean
  failures: number
}

function register (t: Test, etcd: FakeEtcd | EtcdClient, self: BrokerRecord): Member {
  const lines: string[] = []
  const heard: PeerAddress[][] = []
  const member: Member = {
    lines,
    heard,
    registered: false,
    failures: 0,
    registration: new EtcdRegistration({
      cluster: new EtcdCluster(etcd, 'default'),
      self,
      founder: brokerRecord(1, self.clusterId),
      logger: keepLines(lines),
      metrics: {
        registered: yes => {
          member.registered = yes
        },
        failed: () => {
          member.failures++
        }
      },
      roundMs: 5,
      onPeers: peers => heard.push([...peers])
    })
  }
  t.teardown(async () => await member.registration.close())
  return member
}

t.test('members find each other, and one that stops is gone at once', async t => {
  const etcd = promptEtcd()
  const one = register(t, etcd, brokerRecord(1))
  await until(() => one.registered, 'it is registered')
  t.ok(etcd.keys.has(clusterKey), 'a cluster that etcd did not know is written down')
  t.same(one.registration.peers, [])
  const two = register(t, etcd, brokerRecord(2))
  await until(() => one.registration.peers.length + two.registration.peers.length === 2, 'they see each other')
  t.same(one.registration.peers, [{ member: 2, nodeId: 2, host: '10.0.0.2', port: 7001 }])
  t.same(one.heard, [one.registration.peers], 'told once')
  const { revision } = etcd
  const renewals = etcd.leases.size
  await someRounds(etcd)
  t.equal(etcd.revision, revision, 'nothing is written while nothing changes: etcd keeps every version')
  t.equal(etcd.leases.size, renewals)
  await two.registration.close()
  t.notOk(etcd.keys.has(keyOf(2)))
  t.equal(two.registered, false)
  await until(() => one.registration.peers.length === 0, 'the other hears of it')
})

t.test('a lost lease, a deleted key and an address that changed are mended', async t => {
  const etcd = promptEtcd()
  const member = register(t, etcd, brokerRecord(1))
  await until(() => etcd.keys.has(keyOf(1)), 'it is registered')
  const [lease] = [...etcd.leases]
  etcd.expire(lease!)
  t.notOk(etcd.keys.has(keyOf(1)))
  await until(() => etcd.keys.has(keyOf(1)), 'it is there again')
  t.not(etcd.keys.get(keyOf(1))!.lease, lease)
  t.ok(member.lines.includes('warn lost the lease in etcd; registering again'))
  etcd.keys.delete(keyOf(1))
  await until(() => etcd.keys.has(keyOf(1)), 'it is there again')
  await member.registration.close()
  etcd.keys.set(keyOf(1), { value: JSON.stringify({ ...brokerRecord(1), port: 1 }), lease: undefined })
  register(t, etcd, brokerRecord(1))
  await until(() => etcd.keys.get(keyOf(1))!.value.includes('7001'), 'the address is the new one')
})

t.test('what a killed process left in etcd hangs on its lease: the next one writes it anew', async t => {
  const etcd = promptEtcd()
  const earlier = await etcd.grant()
  const left = register(t, etcd, brokerRecord(1))
  await until(() => left.registered, 'it is registered')
  const { value } = etcd.keys.get(keyOf(1))!
  await left.registration.close()
  etcd.keys.set(keyOf(1), { value, lease: earlier })
  const member = register(t, etcd, brokerRecord(1))
  await until(() => member.registered, 'it is registered')
  etcd.expire(earlier)
  t.ok(etcd.keys.has(keyOf(1)), 'the end of that lease takes nothing away')
  const { revision } = etcd
  await someRounds(etcd)
  t.equal(etcd.revision, revision, 'written once')
})

t.test('etcd goes and comes back, with or without its data', async t => {
  const etcd = promptEtcd()
  const one = register(t, etcd, brokerRecord(1))
  const two = register(t, etcd, brokerRecord(2))
  await until(() => one.registration.peers.length + two.registration.peers.length === 2, 'they see each other')
  etcd.down = true
  await until(() => one.failures > 3, 'it is noticed')
  t.equal(one.registered, false)
  t.equal(one.registration.peers.length, 1, 'what was known stays')
  t.equal(one.lines.filter(line => line.startsWith('warn etcd does not respond')).length, 1, 'said once')
  etcd.keys.clear()
  etcd.leases.clear()
  etcd.down = false
  await until(
    () =>
      one.registered && two.registered && etcd.keys.has(clusterKey) && etcd.keys.has(keyOf(1)) &&
      etcd.keys.has(keyOf(2)),
    'all is there again'
  )
  t.match(
    JSON.parse(etcd.keys.get(clusterKey)!.value),
    { clusterId: 'cluster-1', directoryId: 'directory-1' },
    'the founder is still the founder, whoever wrote it'
  )
  t.equal(one.lines.filter(line => line === 'info registered in etcd').length, 2)
})

t.test('another cluster in etcd is an error line, not the end of a running one', async t => {
  const etcd = promptEtcd()
  const member = register(t, etcd, brokerRecord(1))
  await until(() => member.registered, 'it is registered')
  etcd.keys.set(clusterKey, { value: JSON.stringify(brokerRecord(7, 'cluster-2')), lease: undefined })
  etcd.keys.set(keyOf(7), { value: JSON.stringify(brokerRecord(7, 'cluster-2')), lease: undefined })
  etcd.keys.set('/ringmq/default/brokers/garbage', { value: '{', lease: undefined })
  await until(() => member.lines.some(line => line.startsWith('error etcd holds another cluster')), 'it is noticed')
  await someRounds(etcd)
  t.equal(member.lines.filter(line => line.startsWith('error')).length, 1, 'said once')
  t.same(member.registration.peers, [], 'members of another cluster are no peers')
  t.equal(member.registered, true)
})

t.test('a close does not wait for an etcd that is silent', async t => {
  const etcd = promptEtcd()
  const world = etcd.world
  const member = register(t, etcd, brokerRecord(1))
  await until(() => member.registered, 'it is registered')
  world.later = () => {} // from here on nothing is ever answered
  await member.registration.close()
  t.equal(member.registered, false)
})
