/** The migration of in-memory groups into the partitions of `__consumer_offsets`. */
import assert from 'node:assert/strict'
import t from 'tap'
import { GroupsInMemory, groupsInMemory } from '../../../../src/actors/coordinator/groups/groups-in-memory.ts'
import type { Joined, OffsetCommit, OffsetsFetched } from '../../../../src/actors/coordinator/groups/messages.ts'
import { groupPartition } from '../../../../src/protocol/domain/group-partition.ts'
import type { ActorId, TopicId } from '../../../../src/base/ids.ts'
import { seededRandom } from '../../../../src/base/prng.ts'
import type { Message } from '../../../../src/runtime/actor.ts'
import { ActorKit, KitOutbox } from '../../../runtime/kit.ts'

const client = 50 as ActorId
const controller = 51 as ActorId
const to = [10, 11, 12] as ActorId[]
const notes: object[] = []
const options = {
  controller,
  warn: (fields: object) => {
    notes.push(fields)
  },
  random: seededRandom(1),
  wallMs: (now: number) => 1e12 + now
}
const topics = (offset: number, partitions = 1): OffsetCommit['topics'] =>
  ['a', 'b'].map(id => ({
    id: id.repeat(32) as TopicId,
    partitions: Array.from({ length: partitions }, (_, partition) => ({
      partition,
      offset,
      leaderEpoch: 3,
      metadata: 'm'
    }))
  }))
const commit = (groupId: string, offset: number, partitions?: number): Message =>
  ({
    kind: 'offset-commit',
    replyTo: client,
    correlation: 1,
    groupId,
    generation: -1,
    memberId: '',
    instanceId: null,
    topics: topics(offset, partitions)
  }) as Message
const handOver = { kind: 'hand-over-groups', replyTo: controller, correlation: 9, to } as Message
const join = (memberId: string): Message =>
  ({
    kind: 'join-group',
    replyTo: client,
    correlation: 2,
    groupId: 'live',
    memberId,
    instanceId: null,
    clientId: 'c',
    clientHost: '/',
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: new Uint8Array(1) }],
    memberIdRequired: false,
    canSkipAssignment: false
  }) as Message

t.test("each group's offsets are committed in its partition; waiting and later requests are redirected", async t => {
  const kit = new ActorKit(new GroupsInMemory(options))
  const partitions = new Map(to.map(id => [id, new ActorKit<any>(groupsInMemory(options))]))
  const groups = Array.from({ length: 150 }, (_, index) => `group-${index}`)
  for (const [index, groupId] of groups.entries()) kit.feed(commit(groupId, index, groupId === 'group-7' ? 2500 : 1))
  t.same(kit.feed(join('')).told, [], 'the first member waits for others')
  const done: Message[] = []
  /** @param isLost  whether the answer never comes */
  const carry = (out: KitOutbox, isLost: (groupId: string) => boolean = () => false): void => {
    done.push(...out.toldTo(controller))
    for (const { to, message } of out.requested) {
      const { correlation, groupId } = message as OffsetCommit
      assert.equal(to, 10 + groupPartition(groupId, 3))
      const [reply] = partitions.get(to)!.feed(message).told
      carry(
        kit.feed(
          isLost(groupId) ? { kind: 'undeliverable', correlation, reason: 'expired' } as Message : reply!.message
        ),
        isLost
      )
    }
  }
  const first = kit.feed(handOver)
  t.match(first.toldTo(client), [{ kind: 'undeliverable', correlation: 2 }])
  t.equal(first.requested.length, 100)
  t.same(kit.feed(handOver).requested, [], 'no more at a time')
  carry(first, groupId => groupId === 'group-5')
  t.match(kit.feed(commit('group-1', 77)).toldTo(client), [{ kind: 'undeliverable', correlation: 1, reason: 'moved' }])
  t.same(done, [])
  const last = kit.feed(handOver)
  t.ok(last.requested.length > 0)
  carry(last)
  t.match(done, [{ kind: 'groups-handed-over', correlation: 9 }])
  for (const [index, groupId] of groups.entries()) {
    const [reply] = partitions.get(to[groupPartition(groupId, 3)]!)!.feed({
      kind: 'offset-fetch',
      replyTo: client,
      correlation: 1,
      groups: [{ groupId, topics: null, isPartial: false }]
    }).told
    const [{ topics: fetched }] = (reply!.message as OffsetsFetched).groups as [OffsetsFetched['groups'][number]]
    // Unlike tap, this compares thousands of offsets quickly.
    assert.deepEqual(
      fetched.toSorted((a, b) => a.id < b.id ? -1 : 1),
      topics(index, index === 7 ? 2500 : 1).map(({ id, partitions }) => ({
        id,
        partitions: partitions.map(one => ({ ...one, errorCode: 0 }))
      }))
    )
  }
})

t.test('what a partition refuses is kept, and tried again when the controller asks again', t => {
  const kit = new ActorKit(new GroupsInMemory(options))
  kit.feed(commit('large', 7, 100))
  kit.feed(commit('small', 8))
  const rejecting = new ActorKit<any>(groupsInMemory({ ...options, config: { bytesMax: 3000 } }))
  const taking = new ActorKit<any>(groupsInMemory(options))
  const carry = (out: KitOutbox, partition: ActorKit<any>): Message[] => [
    ...out.toldTo(controller),
    ...out.requested.flatMap(({ message }) => carry(kit.feed(partition.feed(message).told[0]!.message), partition))
  ]
  notes.length = 0
  for (let i = 0; i < 3; i++) t.same(carry(kit.feed(handOver), rejecting), [])
  t.match(notes, [{ commits: 2, groups: ['large'] }], 'said once')
  t.match(carry(kit.feed(handOver), taking), [{ kind: 'groups-handed-over' }])
  t.end()
})

t.test('what a partition goes on refusing is given up at last', t => {
  const kit = new ActorKit(new GroupsInMemory(options))
  kit.feed(commit('large', 7, 100))
  kit.feed(commit('small', 8))
  const rejecting = new ActorKit<any>(groupsInMemory({ ...options, config: { bytesMax: 3000 } }))
  notes.length = 0
  const carry = (out: KitOutbox): Message[] => [
    ...out.toldTo(controller),
    ...out.requested.flatMap(({ message }) => carry(kit.feed(rejecting.feed(message).told[0]!.message)))
  ]
  let requested = 0
  while (carry(kit.feed(handOver)).length === 0 && requested < 100) requested++
  t.equal(requested, 10)
  t.match(notes, [{ commits: 2, groups: ['large'] }, { commits: 2, groups: ['large'] }])
  const again = kit.feed(handOver)
  t.match(again.toldTo(controller), [{ kind: 'groups-handed-over', isLost: false }], 'asked again')
  t.same(again.requested, [], 'the topic may be open by now, and have newer offsets')
  t.end()
})

t.test('while their topic cannot be used groups go on in memory; it may be made anew if they are not there', t => {
  const cannot = { ...handOver, to: [] } as Message
  const kit = new ActorKit(new GroupsInMemory(options))
  kit.feed(commit('g', 1))
  t.same(kit.feed(cannot).told, [])
  t.match(kit.feed(commit('g', 2)).toldTo(client), [{ kind: 'offsets-committed' }])
  // One of the partitions is lost on the way.
  notes.length = 0
  t.equal(kit.feed(handOver).requested.length, 2)
  for (let i = 0; i < 2; i++) {
    t.match(kit.feed(cannot).told, [{ to: controller, message: { kind: 'groups-handed-over', isLost: true } }])
  }
  t.match(notes, [{ groups: 1 }], 'said once')

  const restarted = new ActorKit(new GroupsInMemory(options))
  t.match(restarted.feed(cannot).told, [{ to: controller, message: { kind: 'groups-handed-over', isLost: true } }])
  t.match(restarted.feed(commit('g', 1)).told, [{ message: { kind: 'undeliverable' } }], 'nothing begins here any more')
  t.end()
})

t.test('groups that one partition could not hold stay in memory', t => {
  notes.length = 0
  const kit = new ActorKit(new GroupsInMemory({ ...options, partitionBytesMax: 2000 }))
  for (let i = 0; i < 10; i++) kit.feed(commit(`group-${i}`, 1))
  for (let i = 0; i < 3; i++) t.same([kit.feed(handOver).requested, kit.feed(handOver).told], [[], []])
  t.equal(notes.length, 1)
  t.match(kit.feed(commit('group-1', 2)).toldTo(client), [{ kind: 'offsets-committed' }])
  kit.feed(
    {
      kind: 'delete-groups',
      replyTo: client,
      correlation: 3,
      groupIds: Array.from({ length: 9 }, (_, index) => `group-${index}`)
    } as Message
  )
  t.equal(kit.feed(handOver).requested.length, 2)
  t.end()
})

t.test('members go on in the partition as they are, when it has their offsets', t => {
  const quick = { ...options, config: { initialRebalanceDelayMs: 0 } }
  const kit = new ActorKit(new GroupsInMemory(quick))
  const partition = new ActorKit<any>(groupsInMemory(quick))
  const [{ memberId }] = kit.feed(join('')).toldTo(client) as [Joined]
  const asMember = { replyTo: client, correlation: 3, groupId: 'live', memberId, instanceId: null, generation: 1 }
  kit.feed(
    {
      ...asMember,
      kind: 'sync-group',
      protocolType: 'consumer',
      protocolName: 'range',
      assignments: [{ memberId, assignment: new Uint8Array([7]) }]
    } as Message
  )
  kit.feed({ ...asMember, kind: 'offset-commit', topics: topics(5) } as Message)
  const moves: Message[] = []
  const carry = (out: KitOutbox): Message[] => [
    ...out.toldTo(controller),
    ...out.requested.flatMap(({ message }) => {
      moves.push(message)
      return carry(kit.feed(partition.feed(message).told[0]!.message))
    })
  ]
  t.match(carry(kit.feed(handOver)), [{ kind: 'groups-handed-over' }])
  t.same(moves.map(({ kind }) => kind), ['offset-commit', 'offset-commit', 'continue-group'])
  t.match(partition.feed({ ...asMember, kind: 'heartbeat' } as Message).toldTo(client), [{ errorCode: 0 }])
  t.match(partition.feed({ ...asMember, kind: 'offset-commit', topics: topics(6) } as Message).toldTo(client), [{
    errorCodes: [0, 0]
  }])
  t.match(
    partition.feed(
      { ...asMember, kind: 'sync-group', protocolType: 'consumer', protocolName: 'range', assignments: [] } as Message
    ).toldTo(client),
    [{ errorCode: 0, assignment: new Uint8Array([7]) }]
  )
  t.match(partition.feed(join(memberId)).toldTo(client), [{ kind: 'joined', generation: 2 }])
  partition.feed(moves.at(-1)!)
  t.match(partition.feed({ ...asMember, kind: 'heartbeat', generation: 2 } as Message).toldTo(client), [{
    errorCode: 0
  }], 'a late repetition changes nothing')
  t.end()
})

t.test('where there are none it is over at once', async t => {
  const kit = new ActorKit(new GroupsInMemory(options))
  t.match(kit.feed(handOver).told, [{ to: controller, message: { kind: 'groups-handed-over' } }])
  t.match(kit.feed(handOver).told, [{ to: controller, message: { kind: 'groups-handed-over' } }])
})

t.test('the groups migrate only if the fullest partition can hold its members and offsets', async t => {
  const migrates = (partitionBytesMax: number): boolean => {
    const config = { initialRebalanceDelayMs: 0 }
    const kit = new ActorKit(new GroupsInMemory({ ...options, config, partitionBytesMax }))
    kit.feed(commit('live', 1))
    kit.feed(join(''))
    return kit.feed(handOver).requested.length > 0
  }
  // The group, two topics with one offset each, and the member.
  const bytes = 512 + 4 + 2 * (256 + 32 + 1) + 512 + 2 + 128 + 6
  t.same([bytes, bytes - 1].map(migrates), [true, false])
})

t.test('a migration that meets no obstacle sends full commits, and warns of nothing', async t => {
  notes.length = 0
  const kit = new ActorKit(new GroupsInMemory(options))
  kit.feed(commit('g', 1, 1000))
  const follow = (): boolean => (kit.actor as GroupsInMemory).followDate(new KitOutbox(kit), kit.now)
  t.same([follow(), follow()], [true, false])
  const { requested } = kit.feed(handOver)
  const told = requested.flatMap(({ message }) =>
    kit.feed({ ...message, kind: 'offsets-committed', errorCodes: [0] } as Message).toldTo(controller)
  )
  new ActorKit(new GroupsInMemory(options)).feed({ ...handOver, to: [] } as Message)
  t.same([requested.length, told.length, notes], [2, 1, []])
})
