/** A team imports its Kafka again and again while its applications work and processes are killed, and then switches. */
import assert from 'node:assert/strict'
import type { NewTopic } from '../../../src/client/index.ts'
import { allow } from '../../system/stream-processors/security.ts'
import type { Move } from './move.ts'
import { assertContinued, messagesOf } from './verdict.ts'

export type Fault = 'none' | 'import' | 'broker'

/** Kafka keeps messages for longer than RingMQ does by default, and compacts without much delay. */
export const shopSettings = ['log.retention.hours=2160', 'log.cleaner.backoff.ms=2000']

const compacted = { 'cleanup.policy': 'compact', 'segment.ms': '5000', 'min.cleanable.dirty.ratio': '0.01' }

/**
 * @param faults  what is killed during each run before the final one
 * @param atRest  further checks, which run after the applications have stopped
 */
export async function moveShop (move: Move, faults: readonly Fault[], atRest?: () => Promise<void>): Promise<string> {
  const { kafka, witness, importer } = move
  await openShop(move)
  await witness.run('start', { ...kafka.properties('shop'), 'auto.offset.reset': 'earliest' })
  const kills = { import: 0, broker: 0 }
  for (const [run, fault] of faults.entries()) {
    await witness.run('progress')
    if (fault === 'import') {
      kills.import += Number((await importer.run([], { meanwhile: kill => kill() })).metFault)
    }
    if (fault === 'broker') kills.broker += Number(await importThroughKill(move, kills.broker % kafka.addresses.length))
    else await importer.succeeds(['--keep', '3'])
    await changeTopics(move, run)
  }
  await witness.run('stop')
  if (!kafka.isOlder) await witness.run('share', kafka.properties('shop'))
  await move.groupsAreEmpty()
  await atRest?.()
  const { survey, summary } = await move.switchOver(['shop'])

  // The applications keep their rights and transactional ids, and the group fails if it needs a reset.
  await witness.run('start', { ...move.properties('shop'), 'auto.offset.reset': 'none' })
  await witness.run('progress')
  await witness.run('stop')
  const later = await witness.survey(move.properties())
  assertContinued(survey, later)
  for (const topic of ['shop-orders', 'shop-payments']) {
    assert.ok(messagesOf(later, topic).length > messagesOf(survey, topic).length, `${topic} has no new messages`)
  }
  return `after ${faults.length} runs with ${kills.import} kills of the import and ${kills.broker} of Kafka, ${summary}`
}

async function openShop ({ kafka }: Move): Promise<void> {
  const admin = kafka.client.admin()
  const brokers = kafka.addresses.length
  for (
    const topic of [
      { name: 'shop-orders', partitions: 3, config: { 'min.insync.replicas': String(Math.min(2, brokers)) } },
      { name: 'shop-payments', partitions: 3 },
      { name: 'shop-stamped', config: { 'message.timestamp.type': 'LogAppendTime', 'compression.type': 'gzip' } },
      { name: 'shop-trimmed', replicas: Math.min(2, brokers), config: { 'retention.ms': '-1', preallocate: 'false' } },
      { name: 'shop-stock', partitions: 2, config: compacted },
      { name: 'shop-balances', partitions: 2, config: compacted },
      { name: 'shop-carts', config: { ...compacted, 'delete.retention.ms': '30000' } },
      { name: 'shop-recreated' },
      { name: 'shop-unused', config: { 'max.message.bytes': '5000000' } }
    ] as NewTopic[]
  ) await admin.createTopic({ partitions: 1, replicas: brokers, ...topic })
  await admin.setQuotas(
    { user: 'shop' },
    { producer_byte_rate: 5_000_000, consumer_byte_rate: 7_000_000 },
    { force: true }
  )
  await admin.setQuotas({ user: 'reports', clientId: null }, { request_percentage: 12.5 }, { force: true })
  await admin.setQuotas({ ip: null }, { connection_creation_rate: 1000 })
  if (!kafka.isOlder) await admin.alterGroup('shop-workers', { 'share.auto.offset.reset': 'earliest' })
  await kafka.addUser('shop', [
    ...allow('Topic', 'shop-*', 'All'),
    ...allow('Group', 'shop-*', 'Read'),
    ...allow('TransactionalId', 'shop-*', 'Write'),
    { operation: 'Delete', resourceType: 'Topic', resourceName: 'shop-orders', permission: 'deny', host: '127.0.0.1' }
  ])
}

/** Returns whether the import was still running at the kill. */
async function importThroughKill ({ rig, kafka, importer }: Move, broker: number): Promise<boolean> {
  let restart: Promise<void> | undefined
  const meanwhile = async (): Promise<void> => {
    await kafka.stop(broker, 'SIGKILL')
    restart = kafka.start(broker).catch(error => rig.fail(error))
  }
  const { code, output, id, metFault } = await importer.run([], { meanwhile }).finally(async () => await restart)
  assert.equal(id !== undefined, code === 0, output)
  // On a busy machine, the restart can take longer than the import waits.
  if (code !== 0) {
    assert.match(output, /even after \d+ s/)
    console.log(`an import gave up waiting for broker ${broker + 1}, and is repeated`)
    await importer.succeeds([])
  }
  return metFault
}

/** Outdates what the store has: a log loses its start, and a topic is recreated or grows. */
async function changeTopics ({ rig, kafka: { client, addresses } }: Move, run: number): Promise<void> {
  const admin = client.admin()
  await rig.eventually(async () => {
    const { start, end } = (await admin.getTopicInfo('shop-trimmed')).partitions[0]!
    await admin.deleteRecords('shop-trimmed', { 0: Math.floor((start + end) / 2) })
  })
  const name = 'shop-recreated'
  if (run % 4 === 0) {
    await admin.deleteTopic(name)
    await rig.eventually(async () => await admin.createTopic({ name, partitions: 1, replicas: addresses.length }))
  } else await admin.addPartitions(name, 1 + run % 4, { force: true })
  await rig.eventually(async () => await client.producer().send({ topic: name, partition: 0, value: `run ${run}` }))
}
