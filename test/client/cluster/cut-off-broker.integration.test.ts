/** Three real brokers, of which one can be reached by clients but not by its peers. */
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { ClusterClient } from '../../support/cluster-client.ts'
import { Cluster } from '../../support/cluster.ts'
import { ProxyNetwork } from '../../support/proxy-network.ts'
import { until } from '../../support/until.ts'

t.test('a running producer leaves a leader that is cut off, and the leader withdraws its claim', async t => {
  const network = await ProxyNetwork.open(3)
  t.teardown(() => network.close())
  const cluster = await Cluster.start({ network, folder: t.testdir(), flags: ['--threads', '1'] })
  t.teardown(() => cluster.close())
  const clientAt = (index: number): RingMQ => {
    const client = new RingMQ({ brokers: cluster.addresses[index]!, timeout: '60s' })
    t.teardown(() => client.close())
    return client
  }
  await clientAt(0).admin().ensureTopic({ name: 'orders', partitions: 1, replicas: 3 })
  await cluster.isHealthy('orders', 120_000)
  let victim = -1
  await until(async () => (victim = await cluster.leaderOf('orders', 0) ?? -1) >= 0)
  const producer = clientAt(victim).producer()
  await producer.send({ topic: 'orders', value: 'before' })

  for (const peer of [0, 1, 2]) await network.block(peer, victim)
  await producer.send({ topic: 'orders', value: 'during' })
  const values: string[] = []
  for await (const { value } of clientAt(victim).reader({ topic: 'orders' })) {
    if (values.push(String(value)) === 2) break
  }
  t.same(values, ['before', 'during'], 'a new client that knows only this broker finds the leader too')

  const observer = new ClusterClient({ addresses: cluster.addresses, answerMs: 10_000 })
  t.teardown(() => observer.close())
  const { address, place } = cluster.nodes[victim]!
  await t.resolves(cluster.eventually('the broker no longer names itself', 60_000, async () => {
    const { brokers, topics } = await observer.metadataFrom(address, ['orders'])
    return brokers.find(({ nodeId }) => nodeId === topics[0]!.partitions[0]!.leaderId)?.port !== place.clientPort
  }))
})
