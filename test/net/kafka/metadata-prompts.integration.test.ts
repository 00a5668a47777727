/** Which connections a healthy broker closes when a silent one is fenced, so that clients refresh their metadata. */
import t, { type Test } from 'tap'
import type { ClusterImage } from '../../../src/actors/controller/messages.ts'
import { apis } from '../../../src/protocol/apis.ts'
import type { Outage } from '../../../src/replication/replica/link-messages.ts'
import type { RawClient } from '../../support/raw-client.ts'
import { batchOf } from '../../broker/requests.ts'
import { appended, brokerImage, clusterImage, NetworkKit, topic } from '../network-kit.ts'

type Use = (client: RawClient) => Promise<unknown>

const java = 'apache-kafka-java'
const lookUp: Use = client => client.call(apis.metadata, 12, { topics: [] })
const consume: Use = client => client.call(apis.fetch, 12, { maxWaitMs: 0, minBytes: 1, topics: [] })
const produce = (producerId: number): Use => client =>
  client.call(apis.produce, 9, {
    transactionalId: null,
    acks: -1,
    timeoutMs: 60_000,
    topics: [{ name: topic, partitions: [{ index: 0, records: batchOf(['x'], { producerId }) }] }]
  })
const [sendIdempotent, sendPlain] = [produce(7), produce(-1)]
const acknowledge: Use = client =>
  client.call(apis.shareAcknowledge, 1, { groupId: 'g', memberId: 'm', shareSessionEpoch: 1, topics: [] })
const works = (client: RawClient, use = lookUp): Promise<boolean> => use(client).then(() => true, () => false)

async function setUp (t: Test, outage: Outage | undefined, fields: Partial<ClusterImage> = {}) {
  const kit = await NetworkKit.open(t, {
    react: appended,
    network: { outages: new Map(outage && [[brokerImage(3).member, outage]]) }
  })
  return {
    kit,
    async connect (clientSoftwareName: string, ...uses: Use[]): Promise<RawClient> {
      const client = await kit.connect(t)
      await client.call(apis.apiVersions, 3, { clientSoftwareName, clientSoftwareVersion: '1' })
      for (const use of uses) await use(client)
      return client
    },
    fence (): void {
      for (const fenced of [false, true]) {
        const cluster = clusterImage([brokerImage(1), brokerImage(2), brokerImage(3, { fenced })], fields)
        kit.kafka.metadata.replace([...kit.kafka.metadata.topics()], cluster)
        kit.kafka.sweep(0)
      }
    }
  }
}

t.test('only connections whose loss is harmless are closed', async t => {
  const { connect, fence } = await setUp(t, 'silent')
  const closed = {
    "librdkafka's consumer": await connect('librdkafka', lookUp, consume),
    "librdkafka's idempotent producer": await connect('confluent-kafka-python', sendIdempotent)
  }
  const kept = {
    "Java's bootstrap connection": await connect(java, lookUp),
    "Java's consumer": await connect(java, consume),
    'a client that may yet send without idempotence': await connect('librdkafka', lookUp),
    'a producer without idempotence': await connect('librdkafka', consume, sendPlain, consume),
    'a member of a share group': await connect('librdkafka', consume, acknowledge),
    'a client without a name, such as KafkaJS': await connect('', consume),
    'the SDK': await connect('ringmq', consume, sendIdempotent)
  }
  fence()
  for (const [name, client] of Object.entries(closed)) t.notOk(await works(client), name)
  for (const [name, client] of Object.entries(kept)) t.ok(await works(client), name)
})

t.test('franz-go loses its connection together with a request that it can repeat', async t => {
  for (const use of [consume, sendIdempotent, sendPlain]) {
    const { connect, fence } = await setUp(t, 'silent')
    const client = await connect('kgo', use)
    fence()
    t.ok(await works(client))
    t.equal(await works(client, use), use === sendPlain)
  }
})

t.test('clients are prompted once for each fencing, and at most once a minute', async t => {
  const { kit, connect, fence } = await setUp(t, 'silent')
  fence()
  const client = await connect('librdkafka', consume)
  fence()
  t.ok(await works(client), 'the second fencing came too soon')
  kit.kafka.sweep(60_000)
  kit.kafka.sweep(0)
  t.ok(await works(client), 'the broker has only stayed fenced')
  fence()
  t.notOk(await works(client))
})

const exceptions: Array<[string, Outage | undefined, Partial<ClusterImage>?]> = [
  ['the fenced broker refuses connections', 'absent'],
  ['the fenced broker has refused connections', 'unclear'],
  ['the fenced broker responds', undefined],
  ["this broker's metadata is in doubt", 'silent', { isBehind: true }],
  ['this is the broker that librdkafka needs for its lookup', 'silent', { self: brokerImage(2).nodeId }]
]
for (const [name, outage, fields] of exceptions) {
  t.test(`the connection stays open if ${name}`, async t => {
    const { connect, fence } = await setUp(t, outage, fields)
    const client = await connect('librdkafka', consume)
    fence()
    t.ok(await works(client))
  })
}
