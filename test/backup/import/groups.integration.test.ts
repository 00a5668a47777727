/** A final import neither omits a group's position, nor takes one that is about to change. */
import t, { type Test } from 'tap'
import { kafkaWaits } from '../../../src/backup/kafka/kafka-io.ts'
import { assignmentBytes } from '../../../src/client/consumer/assignment.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { runHere } from '../../cli/in-process.ts'
import { override } from '../../support/override.ts'
import { openSite } from './site.ts'

/** Kafka has the topics `orders` and `clicks`, and the group `bi`, whose fields serve all responses about it. */
async function siteWith (t: Test, groupType: string) {
  const site = await openSite(t)
  const { kafka } = site
  override(t, kafkaWaits, { outageMs: 1 })
  for (const name of ['orders', 'clicks']) kafka.create(name)
  const lists = { members: [] as object[], topics: [] as object[] }
  const group = { groupId: 'bi', groupType, groupState: 'Empty', protocolType: 'consumer', protocolData: '', ...lists }
  const describing = { describeGroups: 5, consumerGroupDescribe: 0, shareGroupDescribe: 1 }
  const versions = { ...describing, listGroups: 5, offsetFetch: 8, describeShareGroupOffsets: 0 }
  Object.assign(kafka.versions, versions)
  const respond = (fieldsOf: (api: string, request: any) => object | false): void => {
    kafka.intercept = (api, request) => {
      if (api === 'listTransactions') {
        return {
          errorCode: 0,
          unknownStates: [],
          transactions: [{ transactionalId: 'pay', producerId: 1, state: 'Ongoing' }]
        }
      }
      if (api === 'describeTransactions') return { transactions: [] }
      if (!(api in versions) || (api === 'offsetFetch' && request.groups[0].groupId !== 'bi')) return undefined
      return { errorCode: 0, groups: [{ ...group, errorCode: 0, ...fieldsOf(api, request) }] }
    }
  }
  respond(() => false)
  return { ...site, group, respond }
}

for (const groupType of ['classic', 'consumer', 'share']) {
  t.test(`a ${groupType} group without offsets passes --final only if its topic is excluded`, async t => {
    const { kafka, run, refuses, group, respond } = await siteWith(t, groupType)
    const [{ topicId }, partitions] = [kafka.topics.get('clicks')!, [0]]
    const assignment = { topicPartitions: [{ topicId, topicName: 'clicks', partitions }] }
    const client = { memberId: 'a', memberEpoch: 1, clientId: '', clientHost: '', subscribedTopicNames: [] }
    const bytes = {
      memberMetadata: new Uint8Array(),
      memberAssignment: assignmentBytes([{ topic: 'clicks', partitions }])
    }
    const member = { ...client, ...bytes, assignment, targetAssignment: assignment }
    Object.assign(group, { groupState: 'Stable', members: [member] })
    const flags = ['--final', '--exclude', 'clicks']
    await refuses(/groups have members.*\(bi/, '--final', '--exclude', 'orders')
    t.match((await run(...flags)).stderr, /only excluded topics: group bi/)
    group.members = []
    await refuses(/groups have members.*\(bi/, '--final', '--exclude', 'clcks')
    respond(api => /describeGroups|GroupDescribe/.test(api) && { errorCode: ErrorCode.NOT_COORDINATOR })
    await refuses(/even after.*NOT_COORDINATOR/, ...flags)
    if (groupType === 'classic') return
    respond(() => ({ members: [{ ...member, subscribedTopicNames: ['orders'] }] }))
    await refuses(/groups have members.*\(bi/, ...flags)
  })
}

t.test('an offset beyond the end continues at the end, which the comparison expects', async t => {
  const { kafka, run, restore, group } = await siteWith(t, 'classic')
  const entry = { index: 0, errorCode: 0, committedOffset: 3, metadata: 'note' }
  kafka.topics.get('orders')!.logs[0]!.write('a b')
  group.topics = [{ name: 'orders', partitions: [entry] }]
  const { address } = await restore((await run()).id)
  const compare = () =>
    runHere(t, ['backup', 'compare', '--broker', address, '--kafka', `127.0.0.1:${kafka.port}`, '--timeout', '1m'])
  t.match(await compare(), { code: 0, stdout: /group bi: the offset 3 .* has become 2/ })
  entry.committedOffset = 1
  t.match(await compare(), { code: 1, stdout: /is 1 in Kafka, but 2 in RingMQ/ })
})

t.test('two brokers that list a group must agree about its offsets', async t => {
  const { refuses, respond } = await siteWith(t, 'classic')
  let offset = 0
  respond(() => ({ topics: [{ name: 'orders', partitions: [{ index: 0, errorCode: 0, committedOffset: offset++ }] }] }))
  await refuses(/even after.*two coordinators disagree about bi/)
})

t.test('a rebalance is awaited unless offsets show what the group reads', async t => {
  const { run, refuses, group } = await siteWith(t, 'classic')
  group.groupState = 'PreparingRebalance'
  await run('--exclude', 'clicks')
  await refuses(/even after.*bi is rebalancing/, '--final', '--exclude', 'clicks')
  group.topics = [{ name: 'clicks', partitions: [{ index: 0, errorCode: 0, committedOffset: 0 }] }]
  t.match((await run('--final', '--exclude', 'clicks')).stderr, /only excluded topics: group bi/)
})

t.test('an offset in an open transaction fails --final, whether or not Kafka lists transactions', async t => {
  const { kafka, run, refuses, respond } = await siteWith(t, 'classic')
  const partitions = [{ index: 0, errorCode: ErrorCode.UNSTABLE_OFFSET_COMMIT, committedOffset: -1 }]
  respond((_, { requireStable, groups }) =>
    requireStable && groups[0].topics.some(({ name }: any) => name === 'orders') &&
    { topics: [{ name: 'orders', partitions }] }
  )
  await refuses(/open transactions hold offsets of groups \(bi/, '--final')
  Object.assign(kafka.versions, { listTransactions: 0, describeTransactions: 0 })
  await refuses(/open transactions hold offsets of groups \(bi/, '--final', '--exclude', 'clicks')
  t.match((await run('--final', '--exclude', 'orders')).stderr, /only excluded topics: transaction pay/)
})

t.test('a share group may lack a start offset only if the log of its coordinator has none', async t => {
  const { kafka, run, refuses, group } = await siteWith(t, 'share')
  group.topics = [{ name: 'orders', partitions: [{ index: 0, startOffset: -1 }] }]
  const log = kafka.create('__share_group_state')
  const store = (kind: 'snapshot' | 'update', startOffset: bigint | null, topic = 'orders'): void => {
    const key = Buffer.from(`000${Number(kind === 'update')}00026269${kafka.topics.get(topic)!.topicId}00000000`, 'hex')
    const value = startOffset === null ? null : Buffer.alloc(40)
    value?.writeBigInt64BE(startOffset!, kind === 'update' ? 10 : 14)
    log.write('', { records: [{ key, value }] })
  }
  store('snapshot', -1n)
  store('snapshot', 3n, 'clicks')
  t.match((await run('--final')).stderr, /no start offset of the share group bi/)
  store('update', 0n)
  store('update', -1n)
  await refuses(/even after.*share coordinator on broker 0 .* offsets of bi/, '--final')
  store('snapshot', null)
  await run('--final')
  log.hasLeader = false
  await refuses(/__share_group_state-0 has no leader/, '--final')
})

t.test('a list is missing only if no broker serves it', async t => {
  const { kafka, run } = await openSite(t)
  Object.assign(kafka.versions, { describeClientQuotas: 1, listTransactions: 0 })
  let count = 0
  kafka.intercept = api => {
    const unserved = { errorCode: ErrorCode.UNSUPPORTED_VERSION, entries: [], unknownStates: [], transactions: [] }
    if (api === 'describeClientQuotas') return count++ % 2 === 0 ? unserved : { errorCode: 0, entries: [] }
    return api === 'listTransactions' ? unserved : undefined
  }
  const { stderr } = await run('--final')
  t.match(stderr, /does not list transactions/)
  t.notMatch(stderr, /quotas/)
})
