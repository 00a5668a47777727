/** Share groups continue after a restore, and skip nothing when their progress is newer than the restored logs. */
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { type Broker, RingMQ } from '../../../src/index.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { AcknowledgeType } from '../../../src/protocol/group-fields.ts'
import { openBroker, openClient, temporaryFolder } from '../../broker/kit.ts'
import { createTopic, recordsIn } from '../../broker/requests.ts'
import { ringmq } from '../../cli/kit.ts'
import { until } from '../../support/until.ts'

const groupId = 'workers'
/** A lock that survived would block its key for an hour, and an attempt that counted would be the last. */
const settings = {
  'ringmq.share.order': 'key',
  'share.record.lock.duration.ms': '3600000',
  'share.delivery.count.limit': '1'
}

/** A share consumer that acknowledges only when told to. The first letter of a message is its key. */
async function connect (t: Test, broker: Broker, memberId: string) {
  const raw = await openClient(t, broker)
  const client = new RingMQ({ brokers: broker.address })
  t.teardown(async () => await client.close({ timeout: 100 }).catch(() => {}))
  const producer = client.producer()
  const session = { groupId, memberId, shareSessionEpoch: 0 }
  return {
    raw,
    admin: client.admin(),
    async send (topic: string, ...values: string[]): Promise<void> {
      for (const value of values) await producer.send({ topic, key: value[0]!, value })
    },
    /** Acquires `count` messages, and accepts those that are not `held`. Returns each with its delivery count. */
    async take (topicId: string, count: number, held: readonly string[] = []): Promise<string[]> {
      const taken: string[] = []
      await until(async () => {
        await raw.call(apis.shareGroupHeartbeat, 1, {
          ...session,
          memberEpoch: 0,
          subscribedTopicNames: ['orders', 'logs']
        })
        const request = { ...session, maxWaitMs: 100, maxRecords: 1, topics: [{ topicId, partitions: [{ index: 0 }] }] }
        const partition = (await raw.call(apis.shareFetch, 2, request)).topics[0]?.partitions[0]
        const range = partition?.acquiredRecords[0]
        if (range === undefined) return false
        const { value } = recordsIn(partition!.records).find(({ offset }) => offset === range.firstOffset)!
        const acknowledgementBatches = [{ ...range, acknowledgeTypes: [AcknowledgeType.accept] }]
        const topics = [{ topicId, partitions: [{ index: 0, acknowledgementBatches }] }]
        if (!held.includes(value)) {
          await until(async () => {
            const response = await raw.call(apis.shareAcknowledge, 2, { ...session, shareSessionEpoch: 1, topics })
            return response.topics[0]?.partitions[0]?.errorCode === 0
          })
        }
        return taken.push(`${value}:${range.deliveryCount}`) === count
      })
      return taken
    }
  }
}

async function backup (...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await ringmq(['backup', ...args, '--store', restoreFrom, '--json'])
  if (code !== 0) throw new Error(stderr)
  return JSON.parse(String(stdout)).id
}

const folder = await temporaryFolder(t)
const [restoreFrom, dataDir] = [join(folder, 'store'), join(folder, 'original')]
const original = await openBroker(t, { dataDir, threads: 2 })
const old = await connect(t, original, 'old')
const [orders, logs] = [await createTopic(old.raw, 'orders'), await createTopic(old.raw, 'logs')]
await old.admin.alterGroup(groupId, { ...settings, 'share.auto.offset.reset': 'earliest' })
await old.send('orders', 'a1', 'b1', 'c1', 'b2', 'd1')
await old.send('logs', 'x1', 'x2')
await old.take(orders, 4, ['b1'])
await old.take(logs, 2)
await old.admin.alterGroup(groupId, { 'share.auto.offset.reset': null })
await until(async () => {
  const member = { groupId: 'readers', memberId: 'old', memberEpoch: 0, rebalanceTimeoutMs: 60_000 }
  const request = { ...member, subscribedTopicNames: ['orders'], topicPartitions: [] }
  return (await old.raw.call(apis.consumerGroupHeartbeat, 1, request)).errorCode === 0
})
const backupId = await backup('create', '--broker', original.address, '--exclude', 'logs')

async function restores (t: Test, restoreBackup: string): Promise<void> {
  const broker = await openBroker(t, { dataDir: join(folder, restoreBackup), threads: 1, restoreFrom, restoreBackup })
  const { raw, admin, send, take } = await connect(t, broker, 'new')
  t.same(await admin.getGroupConfig(groupId), settings)
  const listed = async (): Promise<string[]> =>
    (await raw.call(apis.listGroups, 5, {})).groups.map(one => `${one.groupId} ${one.groupType} ${one.groupState}`)
      .sort()
  await until(async () => (await listed()).length === 2)
  t.same(await listed(), ['readers consumer Empty', 'workers share Empty'])
  await send('orders', 'n1', 'n2', 'n3')
  await send('logs', 'y1', 'y2', 'y3')
  t.same(await take(orders, 5), ['b1:1', 'b2:1', 'n1:1', 'n2:1', 'n3:1'])
  t.same(await take(logs, 3), ['y1:1', 'y2:1', 'y3:1'])
}

t.test('a backup that excludes a topic', async t => await restores(t, backupId))

t.test('a salvage whose group has finished messages that are lost', async t => {
  await old.send('orders', 'e1', 'f1')
  await old.take(orders, 2)
  await original.close()
  for (const name of await readdir(join(dataDir, 'topics'))) {
    if (name.startsWith(orders) || name.startsWith(logs)) await rm(join(dataDir, 'topics', name), { recursive: true })
  }
  await backup('salvage', '--data-dir', dataDir)
  await restores(t, await backup('salvage', '--finish'))
})
