/** Offsets of partitions that another broker leads. The test of group lag covers them in a cluster. */
import t from 'tap'
import type { TopicImage } from '../../../src/actors/controller/messages.ts'
import type { Gateway } from '../../../src/net/gateway/gateway.ts'
import { partitionRanges } from '../../../src/net/gateway/partition-ranges.ts'
import { undeliverable } from '../../../src/runtime/actor.ts'

t.test('a silent leader is not asked on and on', async t => {
  const leader = { nodeId: 1, member: 1, fenced: false }
  const topic = { name: 'orders', partitions: Array.from({ length: 1000 }, () => ({ leader: 1 })) }
  const wanted = topic.partitions.map((_, index) => ({ topic: topic as unknown as TopicImage, index }))
  let asked = 0
  /** The view of a broker whose links to the leader carry no replies. */
  const gateway = {
    metadata: { cluster: { self: 2, brokers: [leader] }, broker: () => leader },
    callAsync: async () => undeliverable(asked++, 'expired')
  } as unknown as Gateway

  t.equal((await partitionRanges(gateway, wanted)).size, 0)
  t.equal(asked, 500, 'both offsets of the first 250 partitions')
})
