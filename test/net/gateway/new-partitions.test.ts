/** What clients see of partitions that have not elected their first leader. */
import t, { type Test } from 'tap'
import type { ClusterImage } from '../../../src/actors/controller/messages.ts'
import type { Message } from '../../../src/base/effect.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { newPartitionLimits } from '../../../src/net/gateway/new-partitions.ts'
import { describeTopicPartitions } from '../../../src/protocol/apis/describe-topic-partitions.ts'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import { override } from '../../support/override.ts'
import { brokerImage, clusterImage, networkId, NetworkKit, partitionImage, topic } from '../network-kit.ts'

const led = partitionImage({ leader: 1, term: 1 })
const electing = partitionImage({ leader: -1, term: 0 })
const deposed = partitionImage({ leader: -1, term: 1 })
const named = { topics: [{ name: 'orders' }] }

/** Starts a broker that does not know the leader of its only topic, as after a restart. */
async function open (t: Test, cluster: Partial<ClusterImage> = {}) {
  override(t, newPartitionLimits, { hiddenMs: Infinity })
  const kit = await NetworkKit.open(t, { images: [electing], cluster: clusterImage([brokerImage(1)], cluster) })
  const client = await kit.connect(t)
  return {
    kit,
    client,
    /** Publishes the partitions of `orders`, and returns the leaders that a request then gets for it. */
    async leaders (partitions: object[], request = {}): Promise<number[] | undefined> {
      const topics = [{ name: 'orders', id: 'cd'.repeat(16), config: {}, partitions }]
      kit.system.tell(networkId, { kind: 'metadata-changed', topics, deleted: [], cluster: null } as Message)
      const response = await client.call(metadata, 12, { topics: null, ...request })
      return response.topics.find(({ name }) => name === 'orders')?.partitions.map(({ leaderId }) => leaderId)
    }
  }
}

t.test('a new topic is listed once all its partitions have had a leader, and an old one always', async t => {
  const { client, leaders } = await open(t)
  t.equal(await leaders([electing, electing]), undefined)
  t.equal(await leaders([electing, led]), undefined)
  const { topics } = await client.call(describeTopicPartitions, 0, { topics: [], cursor: null })
  t.strictSame(topics.map(({ name }) => name), [topic])
  t.strictSame(await leaders([led, led]), [1, 1])
  t.strictSame(await leaders([deposed, deposed]), [-1, -1])
})

t.test('added partitions appear together, also if the topic grows again meanwhile', async t => {
  const { leaders } = await open(t)
  t.strictSame(await leaders([led]), [1])
  t.strictSame(await leaders([led, led, electing]), [1])
  t.strictSame(await leaders([led, led, electing, led], named), [1])
  t.strictSame(await leaders([led, led, led, led]), [1, 1, 1, 1])
})

t.test('a client that names a new topic is told to retry, but tools and the SDK see it at once', async t => {
  const { client, leaders } = await open(t)
  t.strictSame(await leaders([electing], named), [])
  t.match((await client.call(metadata, 12, named)).topics, [{ errorCode: ErrorCode.LEADER_NOT_AVAILABLE }])
  const { topics } = await client.call(describeTopicPartitions, 0, { ...named, cursor: null })
  t.match(topics, [{ errorCode: ErrorCode.NONE, partitions: [{ leaderId: -1 }] }])
  t.strictSame(await leaders([electing], { comparesBrokers: true }), [-1])
})

t.test('a topic that gets no leader is listed in the end', async t => {
  const { kit, leaders } = await open(t)
  t.equal(await leaders([electing]), undefined)
  override(t, newPartitionLimits, { hiddenMs: 0 })
  kit.system.tell(networkId, { kind: 'sweep' })
  t.strictSame(await leaders([electing]), [-1])
})

t.test('a broker that is catching up hides nothing', async t => {
  for (const cluster of [{ isBehind: true }, { controller: -1 as never }] as const) {
    await t.test(JSON.stringify(cluster), async t => {
      t.strictSame(await (await open(t, cluster)).leaders([electing]), [-1])
    })
  }
})
