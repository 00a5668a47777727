/** A connection to a leader that does not open, with two scripted brokers. */
import t, { type Test } from 'tap'
import type { HostPort } from '../../../src/base/address.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { slowDial, TopicRouter } from '../../../src/client/cluster/topic-router.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'
import { serveApis, topicId } from '../kit.ts'

/** Begins a request to broker 2, which is silent until `gate` opens, and waits for further lookups of the leader. */
async function open (t: Test) {
  override(t, slowDial, { lookupMs: 5 })
  const gate = Promise.withResolvers<void>()
  const partition = { errorCode: 0, index: 0, leaderId: 2, leaderEpoch: 1, replicaNodes: [1, 2], isrNodes: [1, 2] }
  let lookups = 0
  const respond = (api: string): object => {
    if (api === 'describeConfigs') return { results: [] }
    lookups++
    const brokers = addresses.map((address, index) => ({ nodeId: index + 1, ...address }))
    return { clusterId: 'a', brokers, topics: [{ errorCode: 0, name: 'orders', topicId, partitions: [partition] }] }
  }
  const addresses: HostPort[] = [
    await serveApis(t, respond),
    await serveApis(t, api => gate.promise.then(() => respond(api)))
  ]
  const cluster = new Cluster({ brokers: [addresses[0]!], timeoutMs: 600_000 })
  t.teardown(() => cluster.close())
  const reached = new TopicRouter(cluster).requestLeader('orders', 0, false, async ({ address }) => address)
  await until(() => lookups > 3)
  return { addresses, partition, gate, reached }
}

t.test('a request goes to the new leader while the old one is silent and still listed', async t => {
  const { addresses, partition, reached } = await open(t)
  Object.assign(partition, { leaderId: 1, leaderEpoch: 2 })
  t.same(await reached, addresses[0])
})

t.test('a request waits for a slow broker that still leads', async t => {
  const { addresses, gate, reached } = await open(t)
  gate.resolve()
  t.same(await reached, addresses[1])
})
