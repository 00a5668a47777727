/** Offsets of partitions that another broker leads. The test of group lag covers them in a cluster. */
import t from 'tap'
import type { TopicImage } from '../../../src/actors/controller/messages.ts'
import { levelFor } from '../../../src/protocol/domain/versions.ts'
import type { Gateway } from '../../../src/net/gateway/gateway.ts'
import { partitionRanges } from '../../../src/net/gateway/partition-ranges.ts'
import { undeliverable } from '../../../src/runtime/actor.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { append, batchOf, createTopic } from '../../broker/requests.ts'

t.test('the client port serves only below the feature level, and a silent leader is not asked on and on', async t => {
  const broker = await openBroker(t)
  const client = await openClient(t, broker)
  const id = await createTopic(client, 'orders')
  await append(client, 'orders', 0, batchOf(['a', 'b']))
  const leader = { nodeId: 1, member: 1, host: broker.host, port: broker.port, fenced: false }
  const topic = { id, name: 'orders', partitions: Array.from({ length: 1000 }, () => ({ leader: 1 })) }
  const wanted = topic.partitions.map((_, index) => ({ topic: topic as unknown as TopicImage, index }))
  let asked = 0
  /** The view of a broker whose links to the leader carry no replies. */
  const gatewayAt = (featureLevel: number): Gateway =>
    ({
      metadata: { cluster: { self: 2, featureLevel, brokers: [leader] }, broker: () => leader },
      callAsync: async () => undeliverable(asked++, 'expired')
    }) as unknown as Gateway

  t.same([...(await partitionRanges(gatewayAt(levelFor.security - 1), wanted)).values()], [{ start: 0, end: 2 }])
  t.equal(asked, 0)
  t.equal((await partitionRanges(gatewayAt(levelFor.security), wanted)).size, 0)
  t.equal(asked, 500, 'both offsets of the first 250 partitions')
})
