/** Named and cancelled messages and committed epochs, while one of three brokers runs 97297724, and after its upgrade. */
import t from 'tap'
import { apis } from '../../../src/protocol/apis.ts'
import { numbers } from '../../client/consumer-kit.ts'
import { eventually } from '../../support/until.ts'
import { importPackage, install } from '../kit/installation.ts'
import { firstPartition, isAccepted } from '../kit/offsets.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('the SDK cancels beside an older broker, and forwarding waits for its upgrade', { skip: withoutRelease }, async t => {
  t.capture(process, 'emitWarning')
  const [{ root }, brokers, keys] = [openRelease(), await install(t, 3), numbers(24)]
  await brokers.start({ roots: [root] })
  await using clients = await brokers.connect()
  await using released = await brokers.connect(await importPackage(root))
  const { sdk, raw } = clients
  const producer = sdk.producer({ transactionalId: 'shop' })
  const pending = async (topic: string) => (await sdk.delayedProducer().stats({ topic })).pending
  const reminder = (topic: string, key: string) => ({ topic, key, value: '', delay: '1h', delayName: key } as const)
  const cancel = (topic: string, key: string) => ({ topic, key, value: '', cancelDelayed: { topic, delayName: key } })

  await sdk.admin().createTopic({ name: 'orders', partitions: 6 })
  await producer.sendBatch(keys.map(key => reminder('orders', key)))
  const sent = await producer.sendBatch(keys.map(key => cancel('orders', key)))
  t.strictSame([sent.map(({ matched }) => matched), await pending('orders')], [keys.map(() => true), 0])
  await t.rejects(producer.transaction(tx => tx.send(reminder('orders', 'x'))), { code: 'INVALID_CONFIG' })

  const topic = 'headers'
  await sdk.admin().createTopic({ name: topic, partitions: 1, config: { 'ringmq.delay': 'true' } })
  await producer.transaction(tx => Promise.all(keys.map(key => tx.send(reminder(topic, key)))))
  await sdk.admin().addPartitions(topic, 6)
  const cancelByHeader = () =>
    released.sdk.producer().sendBatch(
      keys.map((key, i) => ({ topic, partition: 1 + i % 5, key, value: null, headers: { 'ringmq-delay-cancel': key } }))
    )
  await cancelByHeader()
  const byName = { topic, idempotencyKey: '0' }
  t.match(await released.sdk.delayedProducer().send({ ...byName, value: '', delay: '1h', replace: true }), { id: String })
  t.equal(await pending(topic), keys.length)

  const storedEpoch = async (): Promise<number> => {
    const [group, waitMs] = [{ groupId: 'billing', memberId: '' }, 120_000]
    const partitions = [{ index: 0, committedOffset: 1, committedMetadata: '', fetchedEpoch: 1 }]
    await raw.ask(apis.findCoordinator, 3, { key: group.groupId }, isAccepted, waitMs)
    await raw.ask(apis.offsetCommit, 8, { ...group, topics: [{ name: topic, partitions }] }, firstPartition, waitMs)
    const request = { ...group, topics: [{ name: topic, partitionIndexes: [0] }], includeFetchedEpochs: true }
    const found = await raw.ask(apis.offsetFetch, 7, request, firstPartition, waitMs)
    t.has(found, { committedOffset: 1, committedLeaderEpoch: -1 })
    return found.fetchedEpoch
  }
  t.equal(await storedEpoch(), -1, "the SDK's epoch waits for the upgrade too")

  await brokers.cluster.stop(0)
  await brokers.start({})
  await eventually(t, async () => await cancelByHeader().then(() => pending(topic)), 1)
  await eventually(t, storedEpoch, 1)
})
