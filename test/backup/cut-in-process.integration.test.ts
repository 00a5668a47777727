/** Cuts of one broker with several threads. */
import t from 'tap'
import { Brokers, clusterWaits } from '../../src/backup/cluster/brokers.ts'
import { ReplicaReads } from '../../src/backup/cluster/replica-reads.ts'
import { type Cut, TopicDeleted } from '../../src/backup/source.ts'
import { decode } from '../../src/base/encoding/msgpack.ts'
import type { Offset } from '../../src/base/ids.ts'
import { featureRange } from '../../src/protocol/domain/versions.ts'
import { cutLimits, noCut } from '../../src/protocol/domain/cut-steps.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { RingMQ } from '../../src/index.ts'
import { apis } from '../../src/protocol/apis.ts'
import { openBroker, openClient, temporaryFolder } from '../broker/kit.ts'
import { append, batchOf, createTopic, deleteTopic } from '../broker/requests.ts'
import kafkajs from '../support/kafkajs.ts'
import { until } from '../support/until.ts'
import { cutterOf, valuesOf } from './cut-kit.ts'

const namesOf = async ({ partitions }: Cut): Promise<string[]> => partitions.map(({ topic }) => topic)

t.test('a broker with three threads', async t => {
  const broker = await openBroker(t, { threads: 3, dataDir: await temporaryFolder(t) })
  const client = await openClient(t, broker)

  await t.test('an empty cluster has only metadata, which is read in pieces', async t => {
    t.intercept(cutLimits, 'pieceBytesMax', { value: 7 })
    const cut = await cutterOf(t, broker).source.withCut([], async cut => cut)
    t.match(cut, { featureLevel: featureRange.max, securityMode: 'off', pauseMs: 0, partitions: { length: 0 } })
    t.same(decode<unknown[]>(cut.metadata.state).slice(0, 2), ['metadata-1', cut.metadata.end])
  })

  await t.test('a cut has what was committed before it, and nothing later', async t => {
    await createTopic(client, 'orders', 3)
    await createTopic(client, 'scratch')
    const values = ['a', 'b', 'c', 'd'].map(letter => letter.repeat(100_000))
    for (const index of [0, 1, 2]) for (const value of values) await append(client, 'orders', index, batchOf([value]))
    await cutterOf(t, broker).source.withCut(['scratch'], async cut => {
      t.same(await namesOf(cut), ['orders', 'orders', 'orders'])
      for (const { partition, log, bounds } of cut.partitions) {
        await append(client, 'orders', partition, batchOf(['late']))
        t.ok(String(await valuesOf(log)) === String(values))
        t.match(bounds, { firstOffset: 0, end: 4, visibleEnd: 4, lastTerm: await log.termAt(3 as Offset) })
        t.equal(await log.termAt(4 as Offset), undefined)
      }
    })
  })

  await t.test('topics are created, deleted or given more partitions during a cut', async t => {
    const cutter = cutterOf(t, broker)
    const { partitions } = await cutter.source.describe()
    await deleteTopic(client, 'orders')
    await until(() => partitions[0]!.log.status().then(() => false, error => error instanceof TopicDeleted))
    const before = (actions: Record<string, () => Promise<unknown>>): void => {
      cutter.before = async step => {
        const action = actions[step]
        delete actions[step]
        await action?.()
      }
    }
    t.intercept(clusterWaits, 'newTopicMs', { value: 60_000 })
    before({ hold: () => createTopic(client, 'early'), confirm: () => createTopic(client, 'late') })
    t.same(await cutter.source.withCut([], namesOf), ['scratch', 'early'], 'only the early one can matter to the cut')
    before({ mark: () => deleteTopic(client, 'early'), confirm: () => deleteTopic(client, 'late') })
    t.same(await cutter.source.withCut([], namesOf), ['scratch'])
    t.same(cutter.repeats, [])

    await using sdk = new RingMQ({ brokers: broker.address, timeout: 60_000 })
    cutter.before = step =>
      step === 'confirm' && sdk.admin().addPartitions('scratch', cutter.repeats.length + 2, { force: true })
    await t.rejects(cutter.source.withCut([], namesOf), { message: /^the cut failed 5 times: scratch\/5: created/ })
  })

  await t.test('holds are renewed until they are released', async t => {
    t.intercept(cutLimits, 'holdMs', { value: 60 })
    const cutter = cutterOf(t, broker)
    let renewals = 0
    cutter.before = step => step === 'renew' && renewals++
    const { partitions } = await cutter.source.withCut([], cut => until(() => renewals >= 2).then(() => cut))
    await t.rejects(partitions[0]!.state(), { message: /^cannot read scratch\/0: broker \d+ no longer holds the data/ })
  })

  await t.test('a partition that stays without a leader is reported with the next step', async t => {
    const stop = new AbortController()
    const onWarning = (text: string): void => stop.abort(new Error(text))
    const brokers = new Brokers(cutterOf(t, broker).io, { signal: stop.signal, onWarning })
    const [located] = (await brokers.describe(noCut)).partitions.values()
    const reads = new ReplicaReads(brokers, { ...located!, broker: -1 }, 1)
    t.intercept(clusterWaits, 'holderMs', { value: 0 })
    await t.rejects(reads.send({ offset: 0, maxBytes: 0 }), {
      message: /no leader; .* --exclude, .*#without-other-replicas .*#rebuild-a-topic$/
    })
    t.intercept(clusterWaits, 'quietMs', { value: 0 })
    const waiting = brokers.retrying(
      60_000,
      async () => await brokers.request(-1, apis.backupStep, { cutId: 1, step: 'hold' })
    )
    await t.rejects(waiting, { message: 'waiting up to 60 s: there is no leader' })
  })

  await t.test('invalid requests', async t => {
    const topicId = await createTopic(client, 'checked')
    const partitions = [{ topicId, partition: 0 }, { topicId, partition: 0 }, { topicId, partition: -1 }]
    const invalid = { errorCode: ErrorCode.INVALID_REQUEST }
    t.match(await client.call(apis.backupStep, 0, { cutId: 1, step: 'dance', partitions }), invalid)
    t.match(await client.call(apis.backupStep, 0, { cutId: 0, step: 'hold', partitions }), invalid)
    t.match(await client.call(apis.backupRead, 0, { ...partitions[0]!, offset: -1, maxBytes: 1 }), invalid)
    const response = await client.call(apis.backupStep, 0, { cutId: 1, step: 'release', partitions })
    t.same(response.partitions.map(({ errorCode }) => errorCode), [0, 0, ErrorCode.NOT_LEADER_OR_FOLLOWER])
  })

  await t.test('transactions go on while cuts are taken', async t => {
    await createTopic(client, 'pairs', 2)
    const retry = { initialRetryTime: 20, retries: 20 }
    const kafka = new kafkajs.Kafka({ brokers: [broker.address], logLevel: kafkajs.logLevel.NOTHING, retry })
    const producer = kafka.producer({ transactionalId: 'pairs', maxInFlightRequests: 1, idempotent: true })
    await producer.connect()
    t.teardown(() => producer.disconnect())
    const commit = async (value: string): Promise<void> => {
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'pairs', messages: [0, 1].map(partition => ({ partition, value })) })
      await transaction.commit()
    }
    await commit('before')
    const cutter = cutterOf(t, broker)
    let marks = 0
    let during: Promise<void> | undefined
    cutter.before = step => {
      if (step === 'mark' && ++marks === 2) during = commit('during')
    }
    await cutter.source.withCut([], async ({ partitions }) => {
      await during
      const { pairs, __transactions } = Object.groupBy(partitions, ({ topic }) => topic)
      const values = await Promise.all(pairs!.map(({ log }) => valuesOf(log)))
      t.match(values, [['before'], ['before']])
      t.same(values[0], values[1])
      const states = await Promise.all(__transactions!.map(({ state }) => state()))
      t.equal(states.filter(state => Buffer.from(state).includes('pairs')).length, 1)
    })
  })
})
