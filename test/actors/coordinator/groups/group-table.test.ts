import t from 'tap'
import fc from '../../../support/properties.ts'
import type { GroupEntry, SavedMember, SavedOffset } from '../../../../src/actors/coordinator/groups/group-entry.ts'
import { GroupTable } from '../../../../src/actors/coordinator/groups/group-table.ts'
import type { TopicId } from '../../../../src/base/ids.ts'
import { decode, encode } from '../../../../src/base/encoding/msgpack.ts'
import { bytes } from './group-kit.ts'
import { OffsetsModel } from './offsets-model.ts'

const id = fc.constantFrom('a', 'b', 'c')
const topic = fc.constantFrom('t', 'u', 'v') as fc.Arbitrary<TopicId>
const at = fc.integer({ min: 1e12, max: 1e12 + 3 })
const partition = fc.nat(5)
const offset: fc.Arbitrary<SavedOffset> = fc.tuple(
  partition,
  fc.nat(2 ** 40),
  fc.integer({ min: -1, max: 9 }),
  fc.constantFrom('', '', 'note', 'ü')
)
const memberId = fc.constantFrom('m', 'n')
const assignment = fc.constantFrom('', 'x', 'yy').map(bytes)
const member: fc.Arbitrary<SavedMember> = fc.record({
  memberId,
  instanceId: fc.constantFrom(null, 'i'),
  clientId: fc.constant('client'),
  clientHost: fc.constant('/127.0.0.1'),
  sessionTimeoutMs: fc.constant(10_000),
  rebalanceTimeoutMs: fc.constant(60_000),
  protocols: fc.array(fc.tuple(fc.constantFrom('range', 'sticky'), assignment), { maxLength: 2 }),
  assignment
})
const offsets = fc.array(fc.tuple(topic, fc.array(offset, { maxLength: 4 })), { maxLength: 2 })
const producerId = fc.constantFrom(7, 8)
const number = fc.integer({ min: 1, max: 6 })
const offsetEntries = [
  fc.record({ kind: fc.constant('offsets' as const), id, at, topics: offsets }),
  fc.record({
    kind: fc.constant('offsets-pending' as const),
    id,
    at,
    producerId,
    epoch: fc.nat(2),
    number,
    topics: offsets
  }),
  fc.record({ kind: fc.constant('offsets-ended' as const), producerId, number, isCommit: fc.boolean(), at }),
  fc.record({
    kind: fc.constant('offsets-gone' as const),
    id,
    topics: fc.array(fc.tuple(topic, fc.array(partition, { maxLength: 4 })), { maxLength: 2 })
  }),
  fc.record({ kind: fc.constant('topic-gone' as const), id: topic })
]
const entry: fc.Arbitrary<GroupEntry> = fc.oneof(
  ...offsetEntries,
  fc.record({
    kind: fc.constant('group' as const),
    id,
    generation: fc.nat(3),
    protocolType: fc.constantFrom('consumer', null),
    protocolName: fc.constantFrom('range', null),
    leader: memberId,
    members: fc.uniqueArray(member, { maxLength: 2, selector: ({ memberId }) => memberId }),
    assigned: fc.boolean(),
    at
  }),
  fc.record({
    kind: fc.constant('assigned' as const),
    id,
    generation: fc.nat(3),
    assignments: fc.array(fc.tuple(memberId, assignment), { maxLength: 2 })
  }),
  fc.record({
    kind: fc.constant('offsets-expired' as const),
    id,
    topics: fc.array(fc.tuple(topic, at), { maxLength: 2 })
  }),
  fc.record({ kind: fc.constant('gone' as const), id, at: fc.oneof(fc.constant(null), at) })
)

const copy = (table: GroupTable): GroupTable => {
  const other = new GroupTable()
  other.restore(decode(encode(table.snapshot())))
  return other
}

t.test('every replica comes to the same table, from the entries or from a snapshot in between', t => {
  const property = fc.property(fc.array(entry, { maxLength: 60, size: 'max' }), fc.nat(60), (entries, cut) => {
    const [leader, follower] = [new GroupTable(), new GroupTable()]
    let late = new GroupTable()
    for (const [index, entry] of entries.entries()) {
      if (index === cut) late = copy(leader)
      leader.apply(entry)
      leader.checkInvariants()
      follower.apply(decode(encode(entry)))
      if (index >= cut) late.apply(decode(encode(entry)))
    }
    if (cut >= entries.length) late = copy(leader)
    const [one, ...others] = [leader, follower, late].map(table => Buffer.from(encode(table.snapshot())))
    if (!others.every(other => other.equals(one!))) throw new Error('the tables differ')
    for (const table of [follower, late]) {
      if (JSON.stringify(table.usage) !== JSON.stringify(leader.usage)) throw new Error('the accounts differ')
    }
    for (const producerId of [7, 8]) {
      leader.apply({ kind: 'offsets-ended', producerId, number: 9, isCommit: false, at: 1 })
    }
    for (const id of ['a', 'b', 'c']) leader.apply({ kind: 'gone', id, at: null })
    if (Object.values(leader.usage).some(count => count !== 0)) {
      throw new Error(`something is left behind: ${JSON.stringify(leader.usage)}`)
    }
  })
  t.doesNotThrow(() => fc.assert(property, { numRuns: Number(process.env.RINGMQ_TEST_RUNS ?? 400) }))
  t.end()
})

t.test('offsets expire by topic, unless there was a later commit', t => {
  let table = new GroupTable()
  const commit = (topic: string, partition: number, at: number): void =>
    table.apply({ kind: 'offsets', id: 'g', at, topics: [[topic as TopicId, [[partition, 5, 1, '']]]] })
  const expire = (...topics: Array<[string, number]>): string[] => {
    table.apply({ kind: 'offsets-expired', id: 'g', topics: topics as Array<[TopicId, number]> })
    return [...table.groups.get('g')!.offsets.topics]
  }
  commit('t', 0, 1)
  commit('u', 0, 1)
  commit('t', 1, 2)
  t.same(expire(['t', 1], ['none', 1]), ['t', 'u'])
  table = copy(table)
  t.same(expire(['t', 1], ['u', 1]), ['t'])
  t.same(expire(['t', 2]), [])
  t.end()
})

t.test('offsets are those of a plain map', t => {
  const property = fc.property(
    fc.array(
      fc.oneof(
        fc.record({ commit: fc.array(offset, { maxLength: 5 }) }),
        fc.record({ remove: fc.array(partition, { maxLength: 3 }) })
      ),
      { maxLength: 40 }
    ),
    steps => {
      const table = new GroupTable()
      const model = new Map<number, SavedOffset>()
      table.apply({ kind: 'offsets', id: 'g', at: 1, topics: [] })
      for (const step of steps) {
        if ('commit' in step) {
          table.apply({ kind: 'offsets', id: 'g', at: 1, topics: [['t' as TopicId, step.commit]] })
          for (const each of step.commit) model.set(each[0], each)
        } else {
          table.apply({ kind: 'offsets-gone', id: 'g', topics: [['t' as TopicId, step.remove]] })
          for (const partition of step.remove) model.delete(partition)
        }
        const expected = [...model.values()].sort(([a], [b]) => a - b)
        const found = table.groups.get('g')!.offsets.fetch(null).flatMap(({ partitions }) =>
          partitions.map(({ partition, offset, leaderEpoch, metadata }) => [partition, offset, leaderEpoch, metadata])
        )
        if (JSON.stringify(found) !== JSON.stringify(expected)) {
          throw new Error(`${JSON.stringify(found)} and not ${JSON.stringify(expected)}`)
        }
        if (table.usage.committedPartitions !== model.size) throw new Error('miscounted')
      }
    }
  )
  t.doesNotThrow(() => fc.assert(property, { numRuns: 200 }))
  t.end()
})

t.test('of all that was committed for a partition the last counts, when its transaction is committed', t => {
  const steps = fc.array(
    fc.oneof(...offsetEntries, fc.record({ kind: fc.constant('gone' as const), id, at: fc.constant(null) })),
    { maxLength: 60, size: 'max' }
  )
  const property = fc.property(steps, fc.nat(60), (entries: readonly GroupEntry[], cut) => {
    let table = new GroupTable()
    const model = new OffsetsModel()
    for (const [index, entry] of entries.entries()) {
      if (index === cut) table = copy(table)
      table.apply(entry)
      model.apply(entry)
      const committed = [...table.groups].flatMap(([id, { offsets }]) =>
        offsets.fetch(null).flatMap(({ id: topic, partitions }) =>
          partitions.map(({ partition, offset }) => `${id} ${topic}-${partition}=${offset}`)
        )
      )
      if (JSON.stringify(committed.toSorted()) !== JSON.stringify(model.committed)) {
        throw new Error(`${committed.join()} and not ${model.committed.join()}`)
      }
      const staged = table.staged.save()[1].flatMap(([id, offsets]) =>
        offsets.map(([producerId, topic, [partition]]) => `${id} ${topic}-${partition} of ${producerId}`)
      )
      if (JSON.stringify(staged.toSorted()) !== JSON.stringify(model.staged)) {
        throw new Error(`${staged.join()} are pending, and not ${model.staged.join()}`)
      }
      if (table.usage.committedPartitions !== committed.length + staged.length) throw new Error('miscounted')
    }
  })
  t.doesNotThrow(() => fc.assert(property, { numRuns: Number(process.env.RINGMQ_TEST_RUNS ?? 400) }))
  t.end()
})

t.test('snapshots have the older form until the first transaction, and both forms are read', t => {
  const table = new GroupTable()
  table.apply({ kind: 'offsets', id: 'g', at: 1, topics: [['t' as TopicId, [[0, 5, 1, '']]]] })
  t.same([table.form, table.snapshot().length], ['groups-1', 1])
  const later = copy(table)
  later.apply({ kind: 'offsets-ended', producerId: 7, number: 1, isCommit: true, at: 2 })
  t.same([later.form, later.snapshot().length], ['groups-2', 2], 'a marker alone leaves its number')
  const next = copy(later)
  t.equal(next.form, 'groups-2')
  next.apply({
    kind: 'offsets-pending',
    id: 'g',
    at: 3,
    producerId: 7,
    epoch: 0,
    number: 1,
    topics: [['t' as TopicId, [[0, 9, 1, '']]]]
  })
  t.notOk(next.staged.has('g'), 'what comes behind its own marker is void')
  t.ok([table, later].every(({ form }) => table.forms.includes(form)))
  t.end()
})

t.test('ended transactions are forgotten after a week, also those of a snapshot without times', async t => {
  const day = 24 * 3_600_000
  const table = new GroupTable()
  table.restore([[], [[], [], [[1, 5]]]])
  const known = (): number[] => [1, 2, 3, 4].filter(producerId => table.staged.hasEnded(producerId, 5))
  const end = (producerId: number, days: number): void =>
    table.apply({ kind: 'offsets-ended', producerId, number: 5, isCommit: true, at: days * day })
  end(2, 100)
  end(3, 107)
  t.same(known(), [1, 2, 3])
  table.restore(table.snapshot())
  end(4, 108)
  t.same(known(), [3, 4])
})
