/** How a broker whose metadata is in doubt gets clients to ask another. */
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { noNode } from '../../../../src/actors/controller/messages.ts'
import type { MemberId, NodeId } from '../../../../src/base/ids.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { apiVersions } from '../../../../src/protocol/apis/api-versions.ts'
import { findCoordinator } from '../../../../src/protocol/apis/find-coordinator.ts'
import { withoutOffline } from '../../../../src/client/admin/topic-health.ts'
import { metadata } from '../../../../src/protocol/apis/metadata.ts'
import type { Outage } from '../../../../src/replication/replica/link-messages.ts'
import { until } from '../../../support/until.ts'
import { brokerImage, clusterImage, NetworkKit, ownNode, partitionImage } from '../../network-kit.ts'

const lookup = { topics: [{ name: 'new' }], allowAutoTopicCreation: false }
const doubtful = {
  behind: clusterImage([brokerImage(1), brokerImage(2)], { isBehind: true }),
  fenced: clusterImage([brokerImage(1, { fenced: true }), brokerImage(2)]),
  unfit: clusterImage([brokerImage(1, { unfit: 'disk' }), brokerImage(2)])
}
/** With a coordinator, FindCoordinator does not wait for the creation of its topic. */
const groups = (): void => {}
const lastOne = clusterImage([brokerImage(1), brokerImage(2, { fenced: true })], { isBehind: true })

for (const [state, cluster] of Object.entries(doubtful)) {
  t.test(`a broker that is ${state} closes the connections of clients that keep asking`, async t => {
    const kit = await NetworkKit.open(t, { cluster, groups })
    const [forLeaders, forCoordinator, sdk] = [await kit.connect(t), await kit.connect(t), await kit.connect(t)]
    const withoutChoice = await (await NetworkKit.open(t, { cluster: lastOne })).connect(t)
    const askKept = () =>
      Promise.all([
        sdk.call(metadata, 12, { ...lookup, comparesBrokers: true }),
        withoutChoice.call(metadata, 12, lookup)
      ])
    const lists: string[] = []
    await until(async () => {
      await askKept()
      await Promise.allSettled([
        forLeaders.isClosed ||
        forLeaders.call(metadata, 12, lookup).then(({ brokers }) =>
          lists.push(brokers.map(({ nodeId }) => nodeId).join())
        ),
        forCoordinator.isClosed || forCoordinator.call(findCoordinator, 4, { keyType: 0, coordinatorKeys: ['g'] })
      ])
      return forLeaders.isClosed && forCoordinator.isClosed
    })
    t.ok(lists.includes('2'), 'it first lists only the other broker')
    await askKept()
    t.match(await askKept(), [{ isInDoubt: true }, { isInDoubt: false }], 'the other connections stay open')
    const { topics } = await (await kit.connect(t)).call(metadata, 12, lookup)
    t.equal(topics[0]!.errorCode, ErrorCode.LEADER_NOT_AVAILABLE, 'a client that returns is told to keep trying')
  })
}

t.test('a broker whose peers refuse connections keeps its clients longer, but not for ever', async t => {
  const { member } = brokerImage(2)
  const outages = new Map<MemberId, Outage>([[member, 'absent']])
  const kit = await NetworkKit.open(t, { cluster: doubtful.behind, groups, network: { outages } })
  const client = await kit.connect(t)
  const findGroup = () => client.call(findCoordinator, 4, { keyType: 0, coordinatorKeys: ['g'] })
  for (let count = 0; count < 5; count++) {
    await sleep(300).then(findGroup)
    t.match(await client.call(metadata, 12, lookup), { brokers: [{ nodeId: 1 }, { nodeId: 2 }] })
  }
  await until(() => findGroup().then(() => false, () => client.isClosed))
})

t.test('librdkafka loses its connection only over a coordinator, and a client that retries slowly loses it too', async t => {
  const kit = await NetworkKit.open(t, { cluster: doubtful.behind, groups })
  const [kcat, seldom] = [await kit.connect(t), await kit.connect(t)]
  await kcat.call(apiVersions, 3, { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '2.0.2' })
  await seldom.call(metadata, 12, { topics: [] })
  for (let count = 0; count < 9; count++) await sleep(400).then(() => kcat.call(metadata, 12, lookup))
  await seldom.call(metadata, 12, { topics: [] })
  await t.resolves(kcat.call(metadata, 12, lookup))
  await until(() => seldom.isClosed)
  await until(() =>
    kcat.call(findCoordinator, 4, { keyType: 1, coordinatorKeys: ['id'] }).then(() => false, () => kcat.isClosed)
  )
})

t.test('without a controller, a leader that this broker cannot reach is named only if it needs no majority', async t => {
  const images = [[2, 1, 3], [2]].map(replicas => partitionImage({ leader: 2, replicas, isr: replicas }))
  const leaders = async (controller: NodeId, outage?: Outage): Promise<number[]> => {
    const cluster = clusterImage([1, 2, 3].map(id => brokerImage(id)), { controller })
    const outages = new Map(outage && [[brokerImage(2).member, outage]])
    const client = await (await NetworkKit.open(t, { cluster, images, network: { outages } })).connect(t)
    const { topics } = await client.call(metadata, 12, { topics: null })
    return topics[0]!.partitions.map(({ leaderId }) => leaderId)
  }
  t.same(await leaders(noNode, 'silent'), [-1, 2], 'frozen or cut off')
  t.same(await leaders(noNode, 'unclear'), [-1, 2], 'stopped, and then silent')
  t.same(await leaders(noNode, 'absent'), [-1, -1], 'stopped')
  t.same(await leaders(noNode), [2, 2], 'reachable during an election')
  t.same(await leaders(ownNode, 'silent'), [2, 2], 'a controller knows better than one link')
})

t.test('without a controller, operators see no leader where the only replica is silent', async t => {
  const images = [partitionImage({ leader: 2, replicas: [2], isr: [2] })]
  const cluster = clusterImage([1, 2, 3].map(id => brokerImage(id)), { controller: noNode })
  const outages = new Map([[brokerImage(2).member, 'silent' as Outage]])
  const client = await (await NetworkKit.open(t, { cluster, images, network: { outages } })).connect(t)
  const { topics } = await client.call(metadata, 12, { topics: null })
  const partitions = topics[0]!.partitions.map(({ index, leaderId, replicaNodes, isrNodes, offlineReplicas }) => (
    { index, leader: leaderId, leaderEpoch: 1, replicas: replicaNodes, inSync: isrNodes, offline: offlineReplicas }
  ))
  const [partition] = withoutOffline({ name: 'solo', id: '', internal: false, partitions }).partitions
  t.same([partition!.leader, partition!.offline], [-1, [2]])
})
