/** The coordinator stores share states and settings, whatever the order in which requests and commits happen. */
import t from 'tap'
import { remoteKinds } from '../../../../../src/broker/reactor/remote-kinds.ts'
import type { TopicId } from '../../../../../src/base/ids.ts'
import { ErrorCode } from '../../../../../src/protocol/domain/error-code.ts'
import { newLevel } from '../../../../../src/protocol/domain/versions.ts'
import { groupId, join, key, Kit, leave, open, reset, save, type Sent, set, topicId } from './share-kit.ts'

const { NONE, FENCED_STATE_EPOCH, GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP, COORDINATOR_NOT_AVAILABLE } = ErrorCode

t.test('a state opens only for a subscribed topic, and a later partition starts at 0', async t => {
  const kit = new Kit()
  t.same(kit.codes(open), [GROUP_ID_NOT_FOUND])
  t.equal(kit.log.table.form, 'groups-1')
  t.same(kit.codes(join, open, { ...open, topicId: 'b' as TopicId }), [NONE, NONE, GROUP_ID_NOT_FOUND])
  t.same([kit.reopen(1), kit.reopen(2)], [[-1, '', ''], [0, '', '']])
})

t.test('the newest saves survive late ones and a change of coordinator', async t => {
  const kit = new Kit()
  const epoch = kit.start()
  const first = save(epoch, 1, 'whole')
  kit.send(first)
  first.bytes.fill(0)
  t.same(kit.log.table.snapshot(), kit.log.replica.snapshot(), 'the coordinator has copied the bytes')
  t.same(kit.codes(save(epoch, 3, 'newer', 1), save(epoch, 2, 'older', 1)), [NONE, NONE])
  kit.takeOver()
  t.same(kit.codes(save(epoch, 3, 'newer', 1), save(epoch, 1, 'whole')), [NONE, NONE])
  t.same(kit.codes(save(epoch, 5, 'no base', 4)), [FENCED_STATE_EPOCH], 'changes build on a missing whole state')
  t.same(kit.ask('share-offsets-described', { kind: 'describe-share-offsets', groupId }).topics, [{
    id: topicId,
    offsets: [[0, 30, 3]]
  }])
  t.same(kit.reopen(), [30, 'whole', 'newer'])
  kit.send(save(kit.start(), 1, 'again'))
  t.same(kit.reopen(), [10, 'again', ''])
})

t.test('an open fences the previous leader, even before it is committed', async t => {
  const kit = new Kit()
  const stateEpoch = kit.start()
  const check = { kind: 'check-share-state', ...key, stateEpoch } as const
  const { length } = kit.log.entries
  t.match(kit.ask('share-state-checked', check), { errorCode: NONE, members: 1, settings: { lockMs: 30_000 } })
  t.equal(kit.log.entries.length, length, 'a check writes nothing')
  t.same(kit.codes(save(stateEpoch, 1, 'in time'), open, save(stateEpoch, 2, 'late')), [NONE, NONE, FENCED_STATE_EPOCH])
  t.same(kit.codes(check), [FENCED_STATE_EPOCH])
  t.same(kit.reopen(), [10, 'in time', ''])
})

t.test('a save is not acknowledged unless it is committed', async t => {
  const kit = new Kit()
  const epoch = kit.start()
  kit.commits = false
  const lost = kit.send(save(epoch, 1, 'lost'))
  t.ok(kit.waits(lost))
  kit.takeOver()
  t.ok(kit.isSentOn(lost))
})

for (
  const [request, startOffset] of [
    [reset, 3],
    [{ kind: 'delete-share-offsets', groupId, topicIds: [topicId] }, -1],
    [{ kind: 'delete-groups', groupIds: [groupId] }, -1]
  ] as const
) {
  t.test(`${request.kind} needs an empty group, and no late save undoes it`, async t => {
    const kit = new Kit()
    const epoch = kit.start()
    t.equal(kit.codes(request, save(epoch, 1, 'kept'))[1], NONE)
    kit.send(leave)
    t.equal(kit.codes(request, save(epoch, 2, 'late'))[1], FENCED_STATE_EPOCH)
    t.equal(kit.log.table.shares.bytes, 0)
    kit.takeOver()
    t.ok(kit.start() > epoch)
    t.same(kit.reopen(), [startOffset, '', ''])
  })
}

t.test('a deleted topic takes its states with it', async t => {
  const kit = new Kit()
  const epoch = kit.start()
  kit.deliver({ kind: 'forget-topic', id: topicId })
  t.same(kit.codes(save(epoch, 1, 'late')), [FENCED_STATE_EPOCH])
  t.same([kit.log.table.shares.bytes, kit.coordinator.usage.committedPartitions], [0, 0])
})

t.test('a reset creates a share group, but does not take over a consumer group', async t => {
  const kit = new Kit()
  t.same(kit.codes(reset, join, reset), [NONE, NONE, NON_EMPTY_GROUP])
  t.same(kit.reopen(), [3, '', ''])
  const consumer = { ...join, type: 'consumer', groupId: 'c', rebalanceTimeoutMs: 1000, owned: [] } as const
  t.same(kit.codes(consumer, { ...consumer, epoch: -1 }, { ...reset, groupId: 'c' }), [NONE, NONE, GROUP_ID_NOT_FOUND])
})

t.test("a group from before level 19 keeps Kafka's defaults, and a new one has those that lose nothing", async t => {
  const kit = new Kit()
  const settings = () => kit.ask('share-state-opened', open).settings
  const deletion = { kind: 'delete-groups', groupIds: [groupId] } as const
  kit.send(join)
  kit.metadata.featureLevel = newLevel
  kit.codes(leave, join)
  t.has(settings(), { committedOnly: false, deliveryLimit: 5, backoffMs: 0 })
  for (const creation of [join, reset]) {
    for (const request of [leave, deletion]) kit.send(request)
    t.equal(kit.coordinator.usage.bytes, 0, 'a deleted group leaves nothing')
    kit.codes(creation, join, set({ 'share.delivery.count.limit': '3' }), { ...set({}), replaces: true })
    kit.takeOver()
    t.has(settings(), { committedOnly: true, deliveryLimit: 0, backoffMs: 1000 })
  }
})

t.test('unlike in Kafka, the isolation level changes only in an empty group', async t => {
  const committed = set({ 'share.isolation.level': 'read_committed' })
  t.same(new Kit().codes(join, committed, leave, committed), [NONE, NON_EMPTY_GROUP, NONE, NONE])
})

t.test('the order changes only in an empty group, fences its leaders, and outlives the group', async t => {
  const kit = new Kit()
  const ordered = set({ 'ringmq.share.order': 'key' })
  t.same(kit.codes(join, ordered, set({ 'ringmq.share.order': 'none' })), [NONE, NON_EMPTY_GROUP, NONE])
  const epoch = kit.start()
  kit.send(set({ 'share.record.lock.duration.ms': '2000' }))
  t.match(kit.ask('share-state-checked', save(epoch, 1, 'kept')), { errorCode: NONE, settings: { lockMs: 2000 } })
  t.same(kit.codes(leave, ordered, join, ordered), [NONE, NONE, NONE, NONE])
  t.same(kit.codes(save(epoch, 2, 'late'), { ...set({}), replaces: true }), [FENCED_STATE_EPOCH, NON_EMPTY_GROUP])
  t.same(kit.reopen(), [10, 'kept', ''])
  kit.send(leave)
  kit.send({ kind: 'delete-groups', groupIds: [groupId] })
  kit.takeOver()
  kit.send(join)
  t.match(kit.ask('share-state-opened', open).settings, { isOrdered: true, deliveryLimit: 0, lockMs: 2000 })
})

t.test('settings are validated, and count against the limit', async t => {
  const kit = new Kit({ bytesMax: 1000 })
  for (
    const [name, value, errorMessage] of [
      ['constructor', '1', /Unknown group config name: constructor/],
      ['share.auto.offset.reset', 'by_duration:PT1H', /latest or earliest/],
      ['share.record.lock.duration.ms', '1e4', /an integer from 1000/],
      ['share.session.timeout.ms', '5000', /greater than share.heartbeat.interval.ms \(5000\)/]
    ] as const
  ) {
    t.match(kit.ask('group-altered', set({ [name]: value })), { errorCode: ErrorCode.INVALID_CONFIG, errorMessage })
  }
  const valid = set({ 'share.auto.offset.reset': 'earliest' })
  t.same([kit.codes({ ...valid, validateOnly: true }), kit.log.entries], [[NONE], []])
  t.same(kit.codes(valid, { ...valid, groupId: 'other' }), [NONE, ErrorCode.POLICY_VIOLATION])
  kit.send(set({ 'share.auto.offset.reset': null }))
  t.same([kit.coordinator.usage.bytes, kit.log.table.form], [0, 'groups-1'])
})

t.test('a full coordinator creates no states, and lets the existing ones shrink', async t => {
  const kit = new Kit()
  const large = kit.ask('share-state-checked', save(kit.start(), 1, 'x'.repeat(8 << 20)))
  t.match(large, { errorCode: NONE, isFull: true })
  t.same(kit.codes({ ...open, partition: 1 }), [COORDINATOR_NOT_AVAILABLE])
  const epoch = kit.start()
  t.same(kit.codes(save(epoch, 1, 'x'.repeat(12 << 20)), save(epoch, 2, 'x')), [COORDINATOR_NOT_AVAILABLE, NONE])
  t.same(kit.codes({ ...open, partition: 1 }), [NONE])
})

t.test('other brokers accept all replies, and reject malformed saves', async t => {
  const kit = new Kit()
  const isValid = (message: { kind: string }): boolean => remoteKinds.get(message.kind)!.isValid(message)
  t.ok(isValid(kit.ask('share-state-opened', open)))
  const valid = save(kit.start(), 1, '')
  t.ok([valid, kit.ask('share-state-checked', valid), kit.ask('share-state-opened', open)].every(isValid))
  t.ok(isValid({ ...valid, partition: 2 ** 31 - 1 } as typeof valid))
  for (const wrong of [
    { stateEpoch: 0 },
    { partition: 2 ** 31 },
    { startOffset: -1 },
    { bytes: 'text' },
    { topicId: 'orders' }
  ]) {
    t.notOk(isValid({ ...valid, ...wrong }))
  }
})

t.test('other brokers accept settings only as texts', async t => {
  const accepted = (kind: string, messages: object[]): boolean[] =>
    messages.map(message => remoteKinds.get(kind)!.isValid({ ...message, kind }))
  const changes = ['1', null, 1].map(value => set({ a: value as string }))
  t.same(accepted('alter-group-settings', changes), [true, true, false])
  const described = [{ a: '1' }, { a: 1 }, null, 'text'].map(values => ({ values }))
  t.same(accepted('group-settings-described', described), [true, false, false, false])
})

t.test('a leader that asks learns how many leaders its members have, and which have left or renew', async t => {
  const kit = new Kit()
  kit.send(set({ 'ringmq.share.order': 'key' }))
  const epoch = kit.start()
  const factsOf = (request: Sent): unknown => (kit.replies.get(kit.send(request)) as { holders?: unknown }).holders
  const holders = { overdue: ['m', 'other'], renewing: ['m', 'other'] }
  t.equal(factsOf(save(epoch, 1, 'a')), undefined)
  t.same(factsOf({ ...save(epoch, 2, 'a'), holders }), { leaders: 2, gone: ['other'], renewing: ['m'] })
  kit.send(leave)
  t.same(factsOf({ ...save(epoch, 3, 'a'), holders }), { leaders: 1, gone: ['m', 'other'], renewing: [] })
})
