/** Planned changes of leader, with a share consumer that acknowledges only where it has fetched, as Java's does. */
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { RingMQ, startBroker } from '../../../src/index.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { AcknowledgeType } from '../../../src/protocol/group-fields.ts'
import { isAssigned } from '../../system/kafka-clients/answers/member-probes.ts'
import { until } from '../../support/until.ts'
import { Brokers } from '../../support/brokers.ts'
import { temporaryFolder } from '../kit.ts'
import { RawClient } from '../../support/raw-client.ts'

/** Without a drain, the change is over long before this. */
const workMs = 300
const flush = { logFlush: 'os', logInternalFlush: 'os' } as const

/** Creates a topic and a group with two records of one key, and a member that fetches from the current leader. */
async function openMember (t: Test, addresses: () => string[], name: string, replicas: number) {
  const client = new RingMQ({ brokers: addresses() })
  await client.admin().createTopic({ name, partitions: 1, replicas })
  await client.admin().alterGroup(name, { 'ringmq.share.order': 'key', 'share.auto.offset.reset': 'earliest' })
  await client.producer().sendBatch(['first', 'second'].map(value => ({ topic: name, key: 'key', value })))
  await client.close()
  const member = { groupId: name, memberId: 'member' }
  const connect = async () => {
    const all = await Promise.all(addresses().map(async address => await RawClient.connect(address)))
    t.teardown(() => all.forEach(one => one.close()))
    return all
  }
  const all = await connect()
  const join = { ...member, memberEpoch: 0, subscribedTopicNames: [name] }
  await until(async () =>
    (await Promise.all(all.map(one => one.call(apis.shareGroupHeartbeat, 1, join)))).some(isAssigned)
  )
  const { brokers, topics } = await all[0]!.call(apis.metadata, 12, { topics: [{ name }] })
  const { topicId, partitions } = topics[0]!
  const { leaderId } = partitions[0]!

  async function fetch () {
    const connections = await connect()
    const topics = [{ topicId, partitions: [{ index: 0, acknowledgementBatches: [] }] }]
    const request = { ...member, shareSessionEpoch: 0, maxWaitMs: 100, maxRecords: 10, topics }
    for (let at = 0;; at = (at + 1) % connections.length) {
      const leader = connections[at]!
      const offset = (await leader.call(apis.shareFetch, 2, request)).topics[0]?.partitions[0]?.acquiredRecords[0]
        ?.firstOffset
      if (offset !== undefined) {
        return { offset, address: addresses()[at]!, finish: async () => await finish(leader, offset) }
      }
      await sleep(10)
    }
  }

  async function finish (leader: RawClient, offset: number): Promise<number> {
    await sleep(workMs)
    const acknowledgementBatches = [{
      firstOffset: offset,
      lastOffset: offset,
      acknowledgeTypes: [AcknowledgeType.accept]
    }]
    const topics = [{ topicId, partitions: [{ index: 0, acknowledgementBatches }] }]
    const response = await leader.call(apis.shareAcknowledge, 2, { ...member, shareSessionEpoch: 1, topics })
    return response.topics[0]!.partitions[0]!.errorCode
  }

  const others = brokers.map(({ nodeId }) => nodeId).filter(id => id !== leaderId)
  const reassign = async (replicas: number[]) =>
    await all[0]!.call(apis.alterPartitionReassignments, 0, {
      topics: [{ name, partitions: [{ index: 0, replicas }] }]
    })
  return { fetch, reassign, others }
}

t.test('in a cluster', async t => {
  // Raw clients follow no leader, so no stall of the machine may cause an election.
  const brokers = await Brokers.three(t, { ...flush, raftElectionRtt: 100 })
  const addresses = (): string[] => Array.from(brokers.running.values(), ({ address }) => address)

  for (const change of ['reassignment', 'stop']) {
    await t.test(`a ${change} waits for the acknowledgement, and the next leader continues`, async t => {
      const { fetch, reassign, others } = await openMember(t, addresses, change, 3)
      const first = await fetch()
      const [index] = [...brokers.running].find(([, { address }]) => address === first.address)!
      const changed = change === 'stop' ? brokers.stop(index) : Promise.resolve(await reassign(others))
      t.equal(await first.finish(), 0)
      await changed
      const second = await fetch()
      t.same([second.offset, await second.finish()], [1, 0])
    })
  }
})

t.test('a single broker waits for the acknowledgement before it stops', async t => {
  const options = {
    ...flush,
    port: 0,
    jobsPort: 0,
    threads: 2,
    loggingLevel: 'fatal',
    dataDir: await temporaryFolder(t)
  } as const
  let broker = await startBroker(options)
  t.teardown(async () => await broker.close())
  const { fetch } = await openMember(t, () => [broker.address], 'single', 1)
  const first = await fetch()
  const [errorCode] = await Promise.all([first.finish(), broker.close()])
  broker = await startBroker(options)
  const second = await fetch()
  t.same([errorCode, second.offset, await second.finish()], [0, 1, 0])
})
