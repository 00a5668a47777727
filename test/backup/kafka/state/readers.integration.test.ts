/** The readers against RingMQ, whose responses are changed to those of a Kafka in trouble or of a managed service. */
import t from 'tap'
import { KafkaIo } from '../../../../src/backup/kafka/kafka-io.ts'
import { readState } from '../../../../src/backup/kafka/state/state.ts'
import { clusterAt } from '../../../../src/client/cluster/cluster-options.ts'
import { Cluster } from '../../../../src/client/cluster/cluster.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { groupPartition } from '../../../../src/protocol/domain/group-partition.ts'
import { RingMQ } from '../../../../src/index.ts'
import { apis } from '../../../../src/protocol/apis.ts'
import { openBroker, openClient } from '../../../broker/kit.ts'
import { until } from '../../../support/until.ts'

const broker = await openBroker(t)
const [client, cluster] = [new RingMQ({ brokers: broker.address }), new Cluster(clusterAt({ brokers: broker.address }))]
t.teardown(async () => {
  cluster.close()
  await client.close()
})
const names = ['_schemas', 'orders']
for (const name of names) await client.admin().createTopic({ name, partitions: 1 })
await client.admin().alterGroup('later', { 'share.auto.offset.reset': 'earliest' })
const raw = await openClient(t, broker)
const groupCount = 250
for (let committedOffset = 0; committedOffset < groupCount; committedOffset++) {
  const topics = names.map(name => ({ name, partitions: [{ index: 0, committedOffset }] }))
  const request = { groupId: `g${1000 + committedOffset}`, memberId: '', topics }
  await until(async () => (await raw.call(apis.offsetCommit, 8, request)).topics[0]!.partitions[0]!.errorCode === 0)
}

/** By the name of an API, a function that changes its responses, or null if it is not served */
type Edits = Record<string, ((response: any) => unknown) | null>

function ioWith (edits: Edits, waitMs = 0): KafkaIo {
  const [io, real] = [new KafkaIo(cluster, { waitMs }), new KafkaIo(cluster)]
  const metadata = io.metadata.bind(io)
  const edited = <Response>(name: string, response: Response): Response => {
    const copy = structuredClone(response)
    edits[name]?.(copy)
    return copy
  }
  io.metadata = async topics => edited('metadata', await metadata(topics))
  io.request = async (node, api, ...rest) => edited(api.name, await real.request(node, api, ...rest))
  io.versionOf = async (node, api) => edits[api.name] === null ? undefined : await real.versionOf(node, api)
  return io
}

const coordinatorIn = ({ topics }: any) =>
  topics.find(({ name }: any) => name === '__consumer_offsets')?.partitions[3] ?? {}

t.test('all groups are read, without their offsets in excluded topics', async t => {
  const state = await readState(ioWith({}, 60_000), ['orders'])
  t.strictSame([state.topics, state.excludedTopics].map(all => all.map(({ name }) => name)), [['_schemas'], ['orders']])
  t.strictSame(state.groups.flatMap(({ offsets }) => offsets.map(({ offset }) => offset)), [
    ...Array(groupCount).keys()
  ])
  t.match(state.groupSettings.get('later'), { 'share.auto.offset.reset': { value: 'earliest', source: 'own' } })
})

t.test('a coordinator that stays away ends the run', async t => {
  const fails = async (edits: Edits, message: RegExp) =>
    await t.rejects(readState(ioWith(edits)), { problem: 'unreachable', message })
  await fails({ metadata: response => (coordinatorIn(response).leaderId = -1) }, /__consumer_offsets-3 has no leader/)
  await fails(
    { listGroups: response => (response.errorCode = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) },
    /LOAD_IN_PROGRESS/
  )
  // Kafka 4 lists nothing and no error for a partition that has failed to load.
  await fails({
    listGroups: response => (response.groups = []),
    offsetFetch: ({ groups }) => (groups.at(-1).errorCode = ErrorCode.NOT_COORDINATOR)
  }, /list the groups.*NOT_COORDINATOR/)
})

t.test('a list from the time of an election is read again', async t => {
  let elections = 0
  const io = ioWith({
    metadata: response => (coordinatorIn(response).leaderEpoch += elections),
    listGroups: ({ groups }) => (elections ||= groups.splice(0, 1).length)
  }, 60_000)
  t.equal((await readState(io)).groups.length, groupCount)
})

t.test('groups are found even if a service pretends to have no internal topics', async t => {
  const metadata = ({ topics: [first, second] }: any): void => {
    if (second === undefined && first?.isInternal === true) first.errorCode = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  }
  t.equal((await readState(ioWith({ metadata, listTransactions: null }))).groups.length, groupCount)
  const offsetFetch = ({ groups }: any): void => {
    for (const one of groups) if (isAway(one)) one.errorCode = ErrorCode.NOT_COORDINATOR
  }
  const isAway = ({ groupId }: any): boolean => groupPartition(groupId, 50) === 7
  const listGroups = (response: any) => (response.groups = response.groups.filter((one: any) => !isAway(one)))
  await t.rejects(readState(ioWith({ metadata, offsetFetch, listGroups })), { message: /has no coordinator/ })
})

t.test('if a disk is not listed, the login must be allowed to see any topic', async t => {
  const metadata = ({ topics }: any): void => {
    for (const one of topics) if (!/^(_|orders)/.test(one.name)) one.errorCode = ErrorCode.TOPIC_AUTHORIZATION_FAILED
  }
  await t.resolves(readState(ioWith({ metadata })), 'rights on the existing topics suffice otherwise')
  const troubles: Edits[] = [
    { describeLogDirs: null },
    { describeLogDirs: ({ results }: any) => (results[0].errorCode = ErrorCode.KAFKA_STORAGE_ERROR) },
    { describeCluster: ({ brokers }: any) => brokers.push({ brokerId: 77, isFenced: true }) }
  ]
  for (const trouble of troubles) {
    await t.resolves(readState(ioWith(trouble)))
    await t.rejects(readState(ioWith({ ...trouble, metadata })), { problem: 'denied', message: /topic \*.*Describe/ })
  }
})

t.test('a list that is not served counts as unknown, not as empty', async t => {
  const { acls, quotas, users, hasAuthorizer } = await readState(ioWith({
    describeAcls: null,
    describeUserScramCredentials: null,
    listConfigResources: null,
    describeClientQuotas: response => (response.errorCode = ErrorCode.UNSUPPORTED_VERSION)
  }))
  t.strictSame([acls, quotas, users, hasAuthorizer], [undefined, undefined, undefined, true])
})
