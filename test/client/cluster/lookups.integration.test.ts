/** Which broker the client believes, among three scripted ones that disagree or stay silent. */
import t, { type Test } from 'tap'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { Coordinator } from '../../../src/client/cluster/coordinator.ts'
import { TopicRouter } from '../../../src/client/cluster/topic-router.ts'
import { BrokerError } from '../../../src/client/errors/broker-error.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { heartbeat } from '../../../src/protocol/apis/heartbeat.ts'
import { until } from '../../support/until.ts'
import { serveApis, topicId } from '../kit.ts'

/** Longer than the test may take, so that no timeout can rescue it. */
const timeoutMs = 600_000

class View {
  leaderId = 1
  leaderEpoch = 5
  clusterId = 'a'
  originId: string | null = null
  live = [1, 2, 3]
  isInDoubt = false
  isSilent = false
  hasTopic = true
  lookups = 0
}

/** The client starts at the first broker, and the third is the controller. */
async function open (t: Test) {
  const views = [new View(), new View(), new View()] as const
  const addresses: Array<{ host: string, port: number }> = await Promise.all(views.map(view =>
    serveApis(t, api => {
      const { leaderId, leaderEpoch, clusterId, originId, isInDoubt } = view
      if (view.isSilent) return new Promise(() => {})
      if (api === 'describeConfigs') return { results: [] }
      if (api === 'findCoordinator') {
        return { coordinators: [{ key: 'g', errorCode: 0, nodeId: leaderId, ...addresses[leaderId - 1] }] }
      }
      view.lookups++
      const partitions = [{ errorCode: 0, index: 0, leaderId, leaderEpoch, replicaNodes: [1, 2, 3], isrNodes: [] }]
      const topic = view.hasTopic
        ? { errorCode: 0, topicId, partitions }
        : { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, partitions: [] }
      const brokers = view.live.map(nodeId => ({ nodeId, ...addresses[nodeId - 1] }))
      return { brokers, clusterId, originId, isInDoubt, controllerId: 3, topics: [{ name: 'orders', ...topic }] }
    })
  ))
  const cluster = new Cluster({ brokers: [addresses[0]!], timeoutMs })
  t.teardown(() => cluster.close())
  const leader = async (): Promise<number> => (await cluster.topic('orders')).partitions[0]!.leader
  const set = (ids: number[], change: Partial<View>): unknown => ids.map(id => Object.assign(views[id - 1]!, change))
  await leader()
  return { cluster, views, addresses, leader, set }
}

t.test('after a failure it asks other brokers, and stays with the one that has the highest epoch', async t => {
  const { cluster, addresses, leader, set } = await open(t)
  set([3], { leaderId: 2, leaderEpoch: 6 })
  await new TopicRouter(cluster).requestLeader('orders', 0, true, async ({ address }) => {
    if (address.port !== addresses[1]!.port) throw new BrokerError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
  })
  t.equal(await leader(), 2)
  t.same((await cluster.any()).address, addresses[2])
})

t.test('it asks other brokers for a coordinator that has moved', async t => {
  const { cluster, set } = await open(t)
  set([2, 3], { leaderId: 2 })
  await t.resolves(new Coordinator(cluster, 'group', 'g').request(async (_, { id }) => {
    if (id !== 2) throw new BrokerError(ErrorCode.NOT_COORDINATOR)
  }))
})

t.test('it takes a lower epoch only if no broker confirms the higher one', async t => {
  const { leader, set } = await open(t)
  set([1, 2], { leaderId: 2, leaderEpoch: 1 })
  t.equal(await leader(), 1)
  set([3], { leaderId: 2, leaderEpoch: 1 })
  t.equal(await leader(), 2)
})

t.test('it forgets the epochs of another cluster', async t => {
  const { leader, set } = await open(t)
  t.capture(process, 'emitWarning', () => {})
  set([1, 2, 3], { clusterId: 'b', originId: 'a' })
  set([1], { leaderId: 2, leaderEpoch: 1 })
  t.equal(await leader(), 2)
})

t.test('it leaves a broker that is in doubt, unless no other responds', async t => {
  const { leader, set } = await open(t)
  set([1, 3], { isInDoubt: true })
  set([2], { leaderId: 3 })
  t.equal(await leader(), 3)
  set([2], { isInDoubt: true })
  set([1, 3], { isSilent: true })
  t.equal(await leader(), 3)
})

t.test('it stops waiting for a silent broker that the others no longer list', async t => {
  const { cluster, leader, set } = await open(t)
  const connection = await cluster.openTo(1)
  set([1], { isSilent: true })
  set([2, 3], { live: [2, 3], leaderId: 2, leaderEpoch: 6 })
  await t.rejects(connection.request(heartbeat, 4, { groupId: 'g', generationId: 1, memberId: 'm' }), {
    code: 'TIMEOUT'
  })
  t.equal(await leader(), 2)
})

t.test('a topic is missing only if an up-to-date controller says so', async t => {
  const { cluster, views, set } = await open(t)
  const router = new TopicRouter(cluster)
  set([1, 2], { hasTopic: false })
  t.match(await router.find('orders', false), { name: 'orders' })
  set([1, 2, 3], { hasTopic: false, isInDoubt: true, lookups: 0 })
  const found = router.find('orders', false)
  await until(() => views[2].lookups >= 8)
  set([3], { hasTopic: true, isInDoubt: false })
  t.match(await found, { name: 'orders' })
  set([3], { hasTopic: false })
  await t.rejects(router.find('orders', false), { message: /there is no topic orders/, canRetry: false })
})
