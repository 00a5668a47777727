/** Offset lookups against a broker with scripted responses. */
import t from 'tap'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { findExtent } from '../../../src/client/reader/topic-extent.ts'
import { leaderResponse, serveApis } from '../kit.ts'

t.test('offsets are requested again when the leader dies, and a table has the leader confirmed', async t => {
  const confirmations: boolean[] = []
  const address = await serveApis(t, (api, request) => {
    if (api !== 'listOffsets') return leaderResponse(api, address, () => 0)!
    if (confirmations.push(request.confirmsLeader) === 1) return 'end'
    return { topics: [{ name: 'orders', partitions: [{ index: 0, errorCode: 0, offset: 7 }] }] }
  })
  const cluster = new Cluster({ brokers: [address], timeoutMs: 30_000 })
  t.teardown(() => cluster.close())
  t.same((await cluster.topicWithOffsets('orders', () => [0])).offsets.get(0), { start: 7, end: 7 })
  t.notOk(confirmations.includes(true))
  await findExtent(cluster, 'orders')
  t.equal(confirmations.at(-1), true)
})
