/** Three real brokers serve group settings and the offsets of share groups. */
import t from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { until } from '../../support/until.ts'
import { Brokers } from '../../support/brokers.ts'
import { openClient } from '../kit.ts'
import type { RawClient } from '../../support/raw-client.ts'
import { append, batchOf, createTopic } from '../requests.ts'
import { fromCoordinator } from '../retries.ts'

const { NONE, UNKNOWN_TOPIC_OR_PARTITION, INVALID_CONFIG } = ErrorCode
const groupId = 'workers'
const group = { resourceType: 32, resourceName: groupId }
const ordered = { name: 'ringmq.share.order', configOperation: 0, value: 'key' }

const brokers = await Brokers.three(t)
const clients = await Promise.all([0, 1, 2].map(async index => await openClient(t, brokers.running.get(index)!)))
const [first, second] = clients as [RawClient, RawClient]
await createTopic(first, 'orders', 3)

/** Asks the brokers in turn until the coordinator responds. */
async function served<Result extends { errorCode: number }> (
  send: (client: RawClient) => Promise<Result>,
  to = clients
) {
  let attempts = 0
  return await fromCoordinator(async () => await send(to[attempts++ % to.length]!))
}

async function settingsAt (client: RawClient, resource = group): Promise<string[]> {
  const { configs } = await served(async () =>
    (await client.call(apis.describeConfigs, 4, { resources: [resource] })).results[0]!
  )
  return configs.filter(({ configSource }) => configSource === 8).map(({ name, value }) => `${name}=${value}`)
}

async function listedAt (client: RawClient): Promise<unknown> {
  return (await served(async () => await client.call(apis.listConfigResources, 1, { resourceTypes: [32] })))
    .configResources
}

t.test('any broker serves settings, also before the first group exists', async t => {
  t.same([await settingsAt(first), await listedAt(first)], [[], []])
  await served(async () => {
    const { resources } = await first.call(apis.incrementalAlterConfigs, 1, {
      validateOnly: false,
      resources: [
        { ...group, configs: [ordered] },
        { resourceType: 2, resourceName: 'orders', configs: [{ ...ordered, name: 'retention.ms', value: '-1' }] },
        { ...group, resourceName: 'other', configs: [{ ...ordered, configOperation: 2 }] }
      ]
    })
    t.match(resources.slice(1), [{ errorCode: NONE }, { errorCode: INVALID_CONFIG, errorMessage: /not a list/ }])
    return resources[0]!
  })
  for (const client of clients) {
    t.same([await settingsAt(client), await listedAt(client)], [['ringmq.share.order=key'], [group]])
  }

  const resources = [{ ...group, configs: [{ name: 'share.auto.offset.reset', value: 'earliest' }] }]
  await served(async () => (await second.call(apis.alterConfigs, 2, { resources, validateOnly: false })).resources[0]!)
  t.same(await settingsAt(first), ['share.auto.offset.reset=earliest'], 'AlterConfigs replaces all settings')
})

t.test('values are described as Kafka spells them', async t => {
  const configs = [
    { name: 'share.record.lock.duration.ms', value: ' 045000' },
    { name: 'share.renew.acknowledge.enable', value: 'FALSE' }
  ]
  const resources = [{ ...group, resourceName: 'spelled', configs }]
  await served(async () => (await second.call(apis.alterConfigs, 2, { resources, validateOnly: false })).resources[0]!)
  t.same(await settingsAt(first, resources[0]), [
    'share.record.lock.duration.ms=45000',
    'share.renew.acknowledge.enable=false'
  ])
})

t.test('offsets are set, described with their lag, and deleted', async t => {
  for (const partition of [0, 1, 2]) {
    let attempts = 0
    await until(async () =>
      (await append(clients[attempts++ % 3]!, 'orders', partition, batchOf(['a', 'b', 'c']))).errorCode === NONE
    )
  }
  const described = async (topics: Array<{ name: string, partitions: number[] }> | null): Promise<string> => {
    const request = { groups: [{ groupId, topics }] }
    const result = await served(async client =>
      (await client.call(apis.describeShareGroupOffsets, 1, request)).groups[0]!
    )
    return result.topics.flatMap(({ partitions }) => partitions.map(one => `${one.startOffset}/${one.lag}`)).join(' ')
  }
  const remove = async () =>
    await served(async client =>
      await client.call(apis.deleteShareGroupOffsets, 0, { groupId, topics: [{ name: 'orders' }, { name: 'absent' }] })
    )
  t.match(await remove(), { errorCode: ErrorCode.GROUP_ID_NOT_FOUND })

  const partitions = [...[0, 1, 2, 3].map(index => ({ index, startOffset: index })), { index: 0, startOffset: -1 }]
  const { topics } = await served(async client =>
    await client.call(apis.alterShareGroupOffsets, 0, { groupId, topics: [{ name: 'orders', partitions }] })
  )
  t.same(topics[0]!.partitions.map(({ errorCode }) => errorCode), [
    NONE,
    NONE,
    NONE,
    UNKNOWN_TOPIC_OR_PARTITION,
    ErrorCode.INVALID_REQUEST
  ])
  await until(async () => /^0\/[1-9] 1\/[1-9] 2\/[1-9]$/.test(await described(null)))
  t.match(
    await described([{ name: 'orders', partitions: [1, 9] }, { name: 'absent', partitions: [0] }]),
    /^1\/\S+ -1\/-1 -1\/-1$/
  )
  t.match((await remove()).topics, [{ errorCode: NONE }, { errorCode: UNKNOWN_TOPIC_OR_PARTITION }])
  t.equal(await described(null), '')
})

t.test('settings outlast their coordinator', async t => {
  const { port } = await served(async client =>
    await client.call(apis.findCoordinator, 3, { key: groupId, keyType: 0 })
  )
  const index = clients.findIndex(({ socket }) => socket.remotePort === port)
  await brokers.stop(index)
  t.same(await settingsAt(clients[(index + 1) % 3]!), ['share.auto.offset.reset=earliest'])
})
