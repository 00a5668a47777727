/** A store that the release imported from Apache Kafka in two runs, and what a restore of it must hold. */
import { join } from 'node:path'
import type { Test } from 'tap'
import type { RingMQ } from '../../../src/index.ts'
import { KafkaCluster } from '../../trials/from-kafka/kafka-cluster.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { readTopic } from '../0.1.0-second/contents.ts'
import type { Archive } from '../kit/archive.ts'
import { importPackage } from '../kit/installation.ts'
import { ringmq } from '../kit/writer.ts'

export interface Imported {
  readonly writtenAtMs: number
  /** The backups of the rehearsal and of the final run. */
  readonly ids: readonly [string, string]
  /** What the release's SDK saw in Kafka. */
  readonly contents: Awaited<ReturnType<typeof readImported>>
}

export async function readImported (sdk: RingMQ) {
  const admin = sdk.admin()
  // The SDK cannot filter Kafka's aborted messages.
  const read = async (topic: string): Promise<string[]> =>
    (await readTopic(sdk, topic, 'read-uncommitted')).map(({ partition, offset, timestamp, key, value, headers }) =>
      `${partition}:${offset} ${timestamp} ${key} ${value} ${Object.entries(headers)}`)
  const [acl] = await admin.listAcls({ principal: 'User:shop' })
  return {
    orders: await read('orders'),
    prices: await read('prices'),
    payments: await read('payments'),
    policy: (await admin.getTopicInfo('prices')).config['cleanup.policy'],
    offsets: (await admin.getGroupInfo('billing'))!.offsets.map(({ topic, partition, offset }) => [topic, partition, offset]),
    acl: [acl!.operation, acl!.resourceType, acl!.resourceName],
    quotas: (await admin.listQuotas()).map(({ entity, values }) => [entity.user, values.producer_byte_rate])
  }
}

export async function writeImport (t: Test, archive: Archive, root: string): Promise<void> {
  const folder = await temporaryFolder(t)
  const settings = ['log.cleaner.backoff.ms=200']
  const kafka = await KafkaCluster.start(folder, await securityFolder(t), { settings })
  const sdk = new (await importPackage(root)).client.RingMQ({ brokers: kafka.plainAddresses, timeout: '2m' })
  t.teardown(async () => {
    await sdk.close()
    await kafka.close()
  })
  const [admin, producer, store] = [sdk.admin(), sdk.producer({ compression: 'gzip' }), join(folder, 'store')]
  const run = (...flags: string[]): string => JSON.parse(
    ringmq(root, 'backup', 'create', '--from-kafka', '--store', store, '--command-config', kafka.commandConfig(), '--json', ...flags)
  ).id
  const order = async (...values: string[]): Promise<unknown> => await producer.sendBatch(
    values.map((value, index) => ({ topic: 'orders', partition: index % 2, key: value[0]!, value, headers: { shop: 'Köln' } }))
  )

  await admin.createTopic({ name: 'orders', partitions: 2, replicas: 1 })
  await admin.createTopic({ name: 'payments', partitions: 1, replicas: 1 })
  const compacted = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' }
  await admin.createTopic({ name: 'prices', partitions: 1, replicas: 1, config: compacted })
  await order('lamp', 'desk', 'chair', 'shelf')
  for (const [key, value] of ['tea 1', 'milk 1', 'tea 2', 'milk 2', 'rice 1'].map(line => line.split(' '))) {
    await producer.send({ topic: 'prices', key: key!, value: value! })
  }
  await until(async () => (await readTopic(sdk, 'prices', 'read-committed')).length === 3, 'Kafka has compacted')
  const rehearsal = run()

  await order('sofa', 'bed')
  const payer = sdk.producer({ transactionalId: 'payer' })
  for (const value of ['paid', 'refused', 'paid again']) {
    await payer.transaction(async transaction => {
      await transaction.send({ topic: 'payments', value })
      if (value === 'refused') throw new Error(value)
    }).catch((error: Error) => t.equal(error.message, 'refused'))
  }
  await admin.resetOffsets('billing', { topic: 'orders', to: { offset: 1 } })
  await kafka.addUser('shop', [{ operation: 'Write', resourceType: 'Topic', resourceName: 'orders' }])
  await admin.setQuotas({ user: 'shop' }, { producer_byte_rate: 1_000_000 })
  await until(async () => (await admin.listQuotas()).length > 0, 'Kafka has the quota')
  const imported: Imported = { ids: [rehearsal, run('--final')], contents: await readImported(sdk), writtenAtMs: Date.now() }
  archive.writeJson('import', imported)
  archive.pack('import', store)
}
