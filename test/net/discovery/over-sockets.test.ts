/** Founding over real sockets: the same frames and ports as in a cluster of machines. */
import t from 'tap'
import { brokerConfig } from '../../../src/config/config.ts'
import type { MemberId, NodeId } from '../../../src/base/ids.ts'
import { silentLogger } from '../../../src/base/logging/logger.ts'
import { cryptoRandom, seededRandom } from '../../../src/base/prng.ts'
import { findMembership } from '../../../src/net/discovery/find-membership.ts'
import { discoveredOf, joinedOf, type Membership } from '../../../src/net/discovery/membership.ts'
import type { DiscoveryListener, PeerCalls as PeerCallsIo } from '../../../src/net/discovery/peer-calls.ts'
import { DataDirectory } from '../../../src/storage/disk/data-directory.ts'
import { MemoryDisk } from '../../../src/storage/disk/memory-disk.ts'
import { PeerCalls } from '../../../src/net/peers/peer-calls.ts'
import { SocketTransport } from '../../../src/net/peers/socket-transport.ts'
import { nodeScheduler } from '../../../src/runtime/actors/scheduler.ts'
import { Broker } from '../peers/peer-kit.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { keepLines } from './kit.ts'

interface Found {
  readonly membership: Membership
  readonly responding: DiscoveryListener
}

t.test('three brokers found a cluster; a fourth finds it', async t => {
  const ports = await Promise.all([freePort(), freePort(), freePort(), freePort()])
  const addresses = ports.map(port => `127.0.0.1:${port}`)
  const listed = addresses.slice(0, 3)
  const stopping = new AbortController()
  const lines: string[] = []

  const start = async (index: number): Promise<Found> => {
    const logger = keepLines(lines)
    const calls: PeerCallsIo = new PeerCalls({
      transport: new SocketTransport({ assemblyBytesMax: 2 ** 20 }),
      scheduler: nodeScheduler,
      logger
    })
    const directory = await DataDirectory.open({
      path: '/data',
      disk: new MemoryDisk(),
      random: seededRandom(index),
      lock: false
    })
    const port = ports[index]!
    const membership = await findMembership({
      config: brokerConfig({
        nodeId: `b${index}`,
        raftAddr: `127.0.0.1:${port}`,
        discoveryEndpoints: listed,
        discoveryTimeoutMs: 2000
      }),
      directory,
      calls,
      logger,
      signal: stopping.signal,
      random: cryptoRandom,
      client: { host: '127.0.0.1', port: 9092 },
      features: { min: 1, max: 1 }
    })
    const joined = joinedOf(directory.identity)!
    const self = {
      nodeName: `b${index}`,
      directoryId: directory.identity.directoryId,
      address: { host: '127.0.0.1', port }
    }
    const responding = await calls.listen({ host: '127.0.0.1', port }, () => discoveredOf(joined, self))
    t.teardown(async () => await responding.close())
    return { membership, responding }
  }

  const first = start(0)
  await until(
    () =>
      lines.some(line =>
        /^info waiting for 127\.0\.0\.1:\d+, 127\.0\.0\.1:\d+: not reachable yet \([^:]+\)$/.test(line)
      ),
    'it says what it waits for'
  )
  const found = await Promise.all([first, start(1), start(2)])
  t.equal(new Set(found.map(({ membership }) => membership.clusterId)).size, 1)
  const inOrder = listed.toSorted()
  t.same(found.map(({ membership }) => membership.member), listed.map(address => inOrder.indexOf(address) + 1))

  await t.rejects(
    start(1),
    new RegExp(`another program listens on raft_addr 127\\.0\\.0\\.1:${ports[1]}`),
    'two never share a port'
  )

  const fourth = start(3)
  await until(
    () =>
      lines.some(line => line.includes(`waiting for cluster ${found[0].membership.clusterId} to register this broker`)),
    'it knows the cluster'
  )
  stopping.abort(new Error('stopped'))
  await t.rejects(fourth, /stopped/)
  const again = await new PeerCalls({
    transport: new SocketTransport({ assemblyBytesMax: 2 ** 20 }),
    scheduler: nodeScheduler,
    logger: keepLines([])
  })
    .listen({ host: '127.0.0.1', port: ports[3]! }, () => ({}))
  await again.close()
  t.pass('its port is free again')
})

t.test('a member that looks for one of its own is heard by a broker that would found alone', async t => {
  const port = await freePort()
  const member = await Broker.open(t, { member: 2, clusterId: 'earlier' })
  member.knowAddresses({ member: 1 as MemberId, nodeId: 1 as NodeId, host: '127.0.0.1', port })
  const calls = new PeerCalls({
    transport: new SocketTransport({ assemblyBytesMax: 2 ** 20 }),
    scheduler: nodeScheduler,
    logger: silentLogger
  })
  const heard = Promise.withResolvers<void>()
  await t.rejects(
    findMembership({
      config: brokerConfig({ raftAddr: `127.0.0.1:${port}`, discoveryEndpoints: `127.0.0.1:${port}` }),
      directory: await DataDirectory.open({ path: '/data', disk: new MemoryDisk(), random: cryptoRandom, lock: false }),
      calls: {
        discover: async (to, timeoutMs) => await calls.discover(to, timeoutMs),
        join: async (to, request, timeoutMs) => await calls.join(to, request, timeoutMs),
        listen: async (at, discovered, sought) =>
          await calls.listen(at, discovered, clusterId => {
            sought?.(clusterId)
            if (sought !== undefined) heard.resolve()
          })
      },
      logger: silentLogger,
      signal: new AbortController().signal,
      random: cryptoRandom,
      client: { host: '127.0.0.1', port: 9092 },
      features: { min: 1, max: 1 },
      // As long as it takes on a busy machine.
      sleep: async () => await heard.promise
    }),
    /members of cluster earlier look for this broker/
  )
})
