/** Imports and restores a real Kafka, and plants a difference of each kind. move.clients.test.ts runs it. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { Finding } from '../../../src/backup/compare/findings.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { clusterAt } from '../../../src/client/cluster/cluster-options.ts'
import { RingMQ } from '../../../src/index.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { openSecuredBroker, type SecurityFolder, securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'

const plain = ['gone', 'wider', 'set', 'start', 'end', 'key', 'value', 'header', 'time', 'middle', 'tail', 'expired']
const timestamp = Date.now()
const acl = { principal: 'User:planted', operation: 'Read', resourceType: 'Topic', resourceName: 'set' } as const
const some = (length: number, more = {}) => Array.from({ length }, (_, at) => ({ key: `k${at}`, ...more }))

/** Changes a cluster of one broker. */
class Planter {
  readonly sdk: RingMQ
  readonly #cluster: Cluster

  constructor (t: Test, brokers: string, security: SecurityFolder) {
    const options = { brokers, timeout: 120_000, ...security.login() }
    this.sdk = new RingMQ(options)
    this.#cluster = new Cluster(clusterAt(options))
    t.teardown(async () => {
      this.#cluster.close()
      await this.sdk.close()
    })
  }

  async send (topic: string, messages: readonly object[]): Promise<void> {
    const producer = this.sdk.producer()
    await Promise.all(messages.map(more => producer.send({ topic, key: 'k', value: 'v', timestamp, ...more })))
  }

  /** Takes two offsets, and leaves no message. */
  async abort (topic: string, whileOpen = async () => {}): Promise<void> {
    const endOf = async () => (await this.sdk.admin().getTopicInfo(topic)).partitions[0]!.end
    const before = await endOf()
    const ended = this.sdk.producer({ transactionalId: 'planter' }).transaction(async transaction => {
      await transaction.send({ topic, key: 'k', value: 'aborted' })
      await whileOpen()
      throw new Error('planned')
    })
    await assert.rejects(ended, /planned/)
    await until(async () => await endOf() >= before + 2)
  }

  async commit (groupId: string, committedOffset: number, committedMetadata = 'first'): Promise<void> {
    const topics = [{ name: 'set', partitions: [{ index: 0, committedOffset, committedMetadata }] }]
    const connection = await this.#cluster.any()
    await until(async () => {
      await connection.request(apis.findCoordinator, 4, { keyType: 0, coordinatorKeys: [groupId] })
      const response = await connection.request(apis.offsetCommit, 8, {
        groupId,
        generationIdOrMemberEpoch: -1,
        memberId: '',
        topics
      })
      return response.topics[0]!.partitions[0]!.errorCode === 0
    })
  }

  async share (groupId: string, startOffset: number): Promise<void> {
    const topics = [{ name: 'set', partitions: [{ index: 0, startOffset }] }]
    await until(async () => {
      const response = await (await this.#cluster.any()).request(apis.alterShareGroupOffsets, 0, { groupId, topics })
      return response.topics[0]?.partitions[0]?.errorCode === 0
    })
  }
}

/** @param profile  the login with which the import and the comparison read the cluster at `address` */
export async function plantDifferences (
  t: Test,
  address: string,
  security: SecurityFolder,
  profile: string
): Promise<void> {
  const [folder, otherSecurity] = [await temporaryFolder(t), await securityFolder(t)]
  const kafka = new Planter(t, address, security)
  await fill(kafka)
  const store = join(folder, 'store')
  const source = ['--from-kafka', '--broker', address, '--profile', profile, '--exclude', 'skipped']
  const imported = await runHere(t, ['backup', 'create', ...source, '--store', store, '--json'])
  assert.equal(imported.code, 0, imported.stderr)
  const restore = { dataDir: join(folder, 'data'), restoreFrom: store, restoreBackup: JSON.parse(imported.stdout).id }
  const broker = await openSecuredBroker(t, otherSecurity, restore)
  const ringmq = new Planter(t, broker.address, otherSecurity)

  async function differences (...flags: string[]): Promise<string[]> {
    const { code, stdout, stderr } = await runHere(t, [
      ...['backup', 'compare', '--kafka', address, '--kafka-profile', profile, '--json', '--exclude', 'skipped'],
      ...['--broker', broker.address, '--profile', otherSecurity.paths.profile, ...flags]
    ])
    assert.notEqual(stdout, '', stderr)
    const result: Record<'differences' | 'expected', Finding[]> & { equal: boolean } = JSON.parse(stdout)
    t.same([code, result.equal], result.differences.length === 0 ? [0, true] : [1, false])
    t.match(result.expected.map(({ text }) => text).join('\n'), /SCRAM users.*planted/)
    return result.differences.map(({ kind, subject, text }) => `${kind}: ${subject}: ${text}`)
  }

  await kafka.abort('tail', async () => {
    t.same(await differences(), ['end: partition 0 of tail: Kafka has an open transaction from offset 22 on'])
  })
  await kafka.sdk.admin().deleteRecords('expired', { 0: 5 })
  await ringmq.sdk.admin().deleteRecords('sized', { 0: 5 })
  t.same(await differences(), [], 'neither aborted nor expired messages are a difference')
  t.same(await differences('--full'), [])

  await plant(kafka, ringmq)
  t.same(await differences('--full'), planted)
  t.same(await differences(), planted.filter(line => !/ of (middle|returned):/.test(line)))
}

async function fill (kafka: Planter): Promise<void> {
  const admin = kafka.sdk.admin()
  await admin.createAcls([acl])
  await admin.setQuotas({ user: 'planted' }, { producer_byte_rate: 1000 }, { force: true })
  await admin.setUser('planted', { password: 'a password that does not move' })
  await admin.alterGroup('sharing', { 'share.delivery.count.limit': '3' })
  await Promise.all([...plain, 'returned', 'skipped', 'again', 'sized'].map(async name => {
    const config = {
      'cleanup.policy': name === 'returned' ? 'compact' : 'delete',
      'retention.ms': name === 'returned' ? '-1' : '1d',
      'retention.bytes': { sized: '1B', start: '1GB' }[name] ?? '-1'
    }
    await admin.createTopic({ name, partitions: 1, config })
    if (name === 'expired') await kafka.send(name, [...some(5, { timestamp: timestamp - 2 * 86_400_000 }), {}])
    else if (name !== 'again') await kafka.send(name, some(20))
  }))
  await kafka.abort('tail')
  for (const group of ['moved', 'noted', 'dropped']) await kafka.commit(group, 7)
  await kafka.share('sharing', 7)
}

async function plant (kafka: Planter, ringmq: Planter): Promise<void> {
  const admin = ringmq.sdk.admin()
  for (const name of ['gone', 'again']) await admin.deleteTopic(name)
  for (const name of ['extra', 'again']) await admin.createTopic({ name })
  await admin.addPartitions('wider', 2, { force: true })
  await admin.alterTopic('set', { 'retention.ms': '1h', 'message.timestamp.type': 'LogAppendTime' })
  await admin.deleteRecords('start', { 0: 3 })
  await kafka.send('end', some(1))
  await ringmq.commit('moved', 8)
  await ringmq.commit('noted', 7, 'second')
  await admin.deleteGroup('dropped')
  await ringmq.share('sharing', 9)
  await admin.alterGroup('sharing', { 'share.delivery.count.limit': null })
  await admin.deleteAcls(acl)
  await admin.createAcls([{ ...acl, operation: 'Write' }])
  await admin.setQuotas({ user: 'planted' }, { producer_byte_rate: 2000 }, { force: true })
  const changes = {
    key: { key: 'K' },
    value: { value: 'V' },
    header: { headers: { h: '1' } },
    time: { timestamp: timestamp + 1 }
  }
  for (const [topic, change] of Object.entries(changes)) {
    await kafka.send(topic, [{}])
    await ringmq.send(topic, [change])
  }
  for (const topic of ['middle', 'returned']) {
    await kafka.send(topic, some(2, { key: 'k17', value: null }))
    await ringmq.abort(topic)
    for (const cluster of [kafka, ringmq]) await cluster.send(topic, some(15))
  }
}

const planted = [
  'acl: ACL Allow User:planted from * to Read Topic:set: only Kafka has it',
  'acl: ACL Allow User:planted from * to Write Topic:set: only RingMQ has it',
  'end: partition 0 of end: the end offset is 21 in Kafka, but 20 in RingMQ',
  'group: group dropped: only Kafka has it',
  'group: group moved: the offset for partition 0 of set is 7 in Kafka, but 8 in RingMQ',
  'group: group noted: the metadata for partition 0 of set is "first" in Kafka, but "second" in RingMQ',
  'group-setting: group sharing: share.delivery.count.limit is 3 in Kafka, but 5 in RingMQ',
  'message: partition 0 of header: the headers differ at offset 20',
  'message: partition 0 of key: the keys differ at offset 20',
  'message: partition 0 of middle: only Kafka has the message at offset 20',
  'message: partition 0 of returned: only RingMQ has the key "k17" with its last value at offset 17',
  'message: partition 0 of time: the timestamps differ at offset 20',
  'message: partition 0 of value: the values differ at offset 20',
  'partitions: topic wider: the number of partitions is 1 in Kafka, but 2 in RingMQ',
  'quota: quota of user=planted: producer_byte_rate is 1000 in Kafka, but 2000 in RingMQ',
  'setting: topic set: message.timestamp.type is CreateTime in Kafka, but LogAppendTime in RingMQ',
  'setting: topic set: retention.ms is 86400000 in Kafka, but 3600000 in RingMQ',
  'share-group: share group sharing: the offset for partition 0 of set is 7 in Kafka, but 9 in RingMQ',
  'start: partition 0 of start: the start offset is 0 in Kafka, but 3 in RingMQ; ' +
  'only Kafka has the message at offset 0, which has not expired',
  'topic: topic again: its ids differ, so it was created again or was not imported',
  'topic: topic extra: only RingMQ has it',
  'topic: topic gone: only Kafka has it; if the import left it out, repeat --exclude here'
]
