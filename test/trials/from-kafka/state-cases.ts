/** Moves settings, groups and rights from a real Kafka, and checks what it hides from a login. */
import type { Test } from 'tap'
import { KafkaIo } from '../../../src/backup/kafka/kafka-io.ts'
import { movedState } from '../../../src/backup/kafka/state/moved-state.ts'
import { readState } from '../../../src/backup/kafka/state/state.ts'
import { clusterAt } from '../../../src/client/cluster/cluster-options.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { type Acl, RingMQ } from '../../../src/index.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { RawClient } from '../../support/raw-client.ts'
import { runHere } from '../../cli/in-process.ts'
import { allow, type Right } from '../../system/stream-processors/security.ts'
import { openSecuredBroker, type SecurityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { importerRights } from './importer.ts'
import type { KafkaCluster } from './kafka-cluster.ts'

const [topic, group, shareGroup] = ['state-orders', 'state-billing', 'state-workers']

export async function movesState (t: Test, kafka: KafkaCluster, security: SecurityFolder): Promise<void> {
  const admin = kafka.client.admin()
  const raw = await RawClient.connect(kafka.plainAddresses[0]!)
  t.teardown(() => raw.close())
  await admin.createTopic({ name: topic, partitions: 1, config: { preallocate: 'true', 'retention.ms': '-1' } })
  await kafka.client.producer({ transactionalId: 'state-pay' }).transaction(async transaction => {
    for (const value of ['a', 'b', 'c']) await transaction.send({ topic, value })
  })
  await admin.resetOffsets(group, { topic, to: { offset: 1 } })
  await admin.alterGroup(shareGroup, { 'share.record.lock.duration.ms': '20000' })
  await until(async () => {
    const topics = [{ name: topic, partitions: [{ index: 0, startOffset: 2 }] }]
    await raw.call(apis.alterShareGroupOffsets, 0, { groupId: shareGroup, topics }, 300_000)
    return (await read('admin')).groups.find(({ id }) => id === shareGroup)?.offsets[0]?.offset === 2
  })

  await t.test('a refusal names what is hidden, and the right', async t => {
    const denying = (resourceType: Acl['resourceType'], resourceName: string, operation: Acl['operation']): Right[] => [
      ...importerRights,
      { resourceType, resourceName, operation, patternType: 'prefixed', permission: 'deny' }
    ]
    const cases: Array<[Right[], RegExp]> = [
      [denying('Topic', 'state-', 'Describe'), /topic state-orders: it needs Describe/],
      [denying('Topic', '__', 'Describe'), /__consumer_offsets.*needs Describe/],
      [denying('Topic', 'state-', 'DescribeConfigs'), /state-orders: it needs DescribeConfigs on every topic/],
      [denying('Group', 'state-', 'Describe'), /state-(billing|workers): it needs Describe on every group/],
      [denying('Group', 'state-', 'DescribeConfigs'), /state-workers: it needs DescribeConfigs on every group/],
      [denying('TransactionalId', 'state-', 'All'), /id state-\*: it needs Describe on every transactional id/],
      [importerRights.filter(({ resourceType }) => resourceType !== 'TransactionalId'), /id \*.*needs Describe/],
      [[], /ACLs.*needs Describe on the cluster/],
      [allow('Cluster', 'kafka-cluster', 'Describe'), /quotas: it needs DescribeConfigs on the cluster/]
    ]
    for (const [index, [rights, message]] of cases.entries()) {
      await kafka.addUser(`state-${index}`, rights)
      await t.rejects(read(`state-${index}`), { problem: 'denied', message })
    }
    await t.resolves(read('state-0', [topic]), 'a hidden topic can be excluded, and the denials of others do not count')
    for (const index of cases.keys()) {
      await admin.deleteAcls({ principal: `User:state-${index}` })
      await admin.deleteUser(`state-${index}`)
    }
  })

  await t.test('the administrator can use the restored cluster, and a recreated user has the same rights', async t => {
    const lockout = {
      principal: 'User:*',
      operation: 'Alter',
      resourceType: 'Cluster',
      resourceName: 'kafka-cluster',
      permission: 'deny'
    } as const
    await admin.createAcls([lockout])
    await kafka.addUser('state-reader', [...allow('Topic', topic, 'Read'), ...allow('Group', group, 'Read')])
    const restoreFrom = await temporaryFolder(t)
    const flags = ['--store', restoreFrom, '--command-config', kafka.commandConfig(), '--json']
    const { stdout, stderr } = await runHere(t, ['backup', 'create', '--from-kafka', ...flags])
    t.match(stderr, /preallocate.*state-orders.*SCRAM.*state-reader/s)
    const restore = { restoreFrom, restoreBackup: JSON.parse(stdout).id, dataDir: await temporaryFolder(t), threads: 1 }
    const { address: brokers } = await openSecuredBroker(t, security, restore)
    const [before, after] = [movedState(await read('admin')), movedState(await read('admin', [], brokers))]
    t.strictSame([after.groups, after.groupSettings], [before.groups, before.groupSettings])
    t.strictSame(new Set(after.acls), new Set(before.acls))

    await using owner = new RingMQ({ brokers, ...security.login() })
    await owner.admin().setUser('state-reader', { password: security.adminPassword })
    await using reader = new RingMQ({ brokers, ...security.login('state-reader') })
    await t.rejects(reader.producer().send({ topic, value: 'd' }), { code: 'TOPIC_AUTHORIZATION_FAILED' })
    const [first, firstShared] = [Promise.withResolvers<number>(), Promise.withResolvers<number>()]
    reader.consumer({ group, topics: [topic] }).forEach(({ offset }) => first.resolve(offset)).catch(first.reject)
    owner.shareConsumer({ group: shareGroup, topics: [topic] })
      .forEach(({ offset }) => firstShared.resolve(offset)).catch(firstShared.reject)
    t.strictSame(await Promise.all([first.promise, firstShared.promise]), [1, 2])
    for (const filter of [lockout, { principal: 'User:state-reader' }]) await admin.deleteAcls(filter)
    await admin.deleteUser('state-reader')
  })

  await admin.alterGroup(shareGroup, { 'share.record.lock.duration.ms': null })
  for (const id of [group, shareGroup]) await admin.deleteGroup(id)
  await admin.deleteTopic(topic)

  async function read (user: string, excluded: string[] = [], brokers = kafka.addresses[0]!) {
    const cluster = new Cluster(clusterAt({ brokers, ...security.login(user) }))
    return await readState(new KafkaIo(cluster), excluded).finally(() => cluster.close())
  }
}
