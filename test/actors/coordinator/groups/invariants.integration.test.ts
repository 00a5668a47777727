/**
 * Random requests and waits against a group. Whatever the clients and the log do, every request gets exactly one reply,
 * generations only grow, a generation has one leader and one assignment, acknowledged commits stay, and nothing leaks.
 */
import t from 'tap'
import fc from '../../../support/properties.ts'
import type { GroupReply, Joined, Synced } from '../../../../src/actors/coordinator/groups/messages.ts'
import type { TopicId } from '../../../../src/base/ids.ts'
import { bytes, GroupKit, text } from './group-kit.ts'
import { LogKit } from './log-kit.ts'

const topic = 't' as TopicId
const config = { membersMax: 4, emptyRetentionMs: 1e9, offsetsRetentionMs: 1e9 }

const clientCount = 5
const actions = [
  'join',
  'join',
  'join',
  'join-anew',
  'sync',
  'sync',
  'sync',
  'heartbeat',
  'commit',
  'leave',
  'change',
  'wait',
  'stale-timer'
] as const
/** The log stalls, resumes, or gets another leader. */
const logActions = ['stop', 'go-on', 'go-on', 'take-over'] as const
type Step = { client: number, action: (typeof actions | typeof logActions)[number], amount: number }
const stepOf = (...actions: Step['action'][]): fc.Arbitrary<Step> =>
  fc.record({ client: fc.nat(clientCount - 1), action: fc.constantFrom(...actions), amount: fc.nat(99) })
const step = stepOf(...actions)

/** The state of one client: the last JoinGroup response that it saw, and its static id if it has one. */
class Client {
  memberId = ''
  joined: Joined | undefined
  metadata = 'm'
  readonly instanceId: string | null

  constructor (instanceId: string | null) {
    this.instanceId = instanceId
  }
}

class World<Kit extends GroupKit> {
  readonly kit: Kit
  /** Two static members share an instance id, so that they fence each other. */
  readonly clients = Array.from({ length: clientCount }, (_, index) => new Client(index >= 3 ? 'static' : null))
  generation = 0
  readonly leaders = new Map<number, Set<string>>()
  /** Generation → the members that made its assignment. */
  readonly assigners = new Map<number, Set<string>>()
  /** What to do with the answer to a request. */
  readonly #requested = new Map<number, (reply: GroupReply) => void>()
  #seen = 0
  #committing = 0
  /** The newest offset whose commit was acknowledged. */
  #committed = -1

  constructor (kit: Kit) {
    this.kit = kit
    this.kit.acrossThreads = true
  }

  run ({ client: index, action, amount }: Step): void {
    const client = this.clients[index]!
    const { kit } = this
    const { instanceId, memberId, joined } = client
    const generation = joined?.generation
    switch (action) {
      case 'join':
      case 'join-anew':
      case 'change': {
        if (action === 'change') client.metadata = `m${amount}`
        if (action === 'join-anew') client.memberId = ''
        this.#requested.set(
          kit.sendJoin({
            memberId: client.memberId,
            instanceId,
            rebalanceTimeoutMs: 15_000 + amount,
            memberIdRequired: amount < 80,
            protocols: [
              { name: 'range', metadata: bytes(client.metadata) },
              { name: `own-${amount % 3}`, metadata: bytes('x') }
            ]
          }),
          reply => {
            if (reply.kind === 'joined') this.#joined(client, reply)
          }
        )
        break
      }
      case 'sync': {
        if (joined === undefined) break
        // Everybody sends an assignment that names its sender: only the leader's may ever be handed out.
        const all = Object.fromEntries(
          this.clients.filter(({ memberId }) => memberId !== '').map((
            { memberId: to }
          ) => [to, `${joined.generation} ${joined.memberId} ${to}`])
        )
        this.#requested.set(kit.sync(joined, all, { instanceId: instanceId! }), reply => {
          if (reply.kind === 'synced') this.#synced(joined.generation, reply)
        })
        break
      }
      case 'heartbeat':
        kit.send({ kind: 'heartbeat', groupId: 'g', memberId, generation: generation ?? 1, instanceId })
        break
      case 'commit': {
        const offset = ++this.#committing
        this.#requested.set(
          kit.send({
            kind: 'offset-commit',
            groupId: 'g',
            memberId,
            generation: generation ?? -1,
            instanceId: null,
            topics: [{ id: topic, partitions: [{ partition: 0, offset, leaderEpoch: 1, metadata: null }] }]
          }),
          reply => {
            if (reply.kind === 'offsets-committed' && reply.errorCodes[0] === 0) this.#committed = offset
          }
        )
        break
      }
      case 'leave':
        kit.send({ kind: 'leave-group', groupId: 'g', members: [{ memberId, instanceId }] })
        break
      case 'wait':
        kit.advance(amount ** 2)
        break
      case 'stale-timer':
        kit.deliver({ kind: 'group-timer' })
        break
      default:
        if (kit instanceof LogKit) runLog(kit, action, amount)
    }
    this.check()
  }

  /** Processes and checks the new replies, in order of arrival. */
  check (): void {
    const replies = [...this.kit.replies.entries().drop(this.#seen)]
    this.#seen += replies.length
    for (const [correlation, reply] of replies) this.#requested.get(correlation)?.(reply)
    for (const [generation, assigners] of this.assigners) {
      if (assigners.size > 1) throw new Error('two members assigned')
      for (const assigner of assigners) {
        if (!this.leaders.get(generation)?.has(assigner)) throw new Error('a follower assigned')
      }
    }
  }

  #joined (client: Client, joined: Joined): void {
    if (joined.memberId !== '') client.memberId = joined.memberId
    if (joined.errorCode !== 0) return
    client.joined = joined
    if (joined.generation < this.generation) throw new Error('a generation went back')
    this.generation = joined.generation
    const names = joined.members.map(({ memberId }) => memberId)
    if (new Set(names).size !== names.length || names.length > 4) throw new Error('a roster is wrong')
    if (joined.members.length > 0) add(this.leaders, joined.generation, joined.memberId)
  }

  #synced (generation: number, { errorCode, assignment }: Synced): void {
    if (errorCode !== 0 || assignment.length === 0) return
    const [of, by] = text(assignment).split(' ')
    if (Number(of) !== generation) throw new Error('an assignment of another generation')
    add(this.assigners, generation, by!)
  }

  /** Everybody goes away: then nothing may wait, and nothing may be kept but the offsets. */
  end (): void {
    this.kit.advance(1_000_000)
    this.check()
    for (let correlation = 1; correlation <= this.kit.requested; correlation++) {
      if (this.kit.waits(correlation)) throw new Error('a request was never answered')
    }
    const state = this.kit.state()
    if (state !== 'Empty' && state !== 'Dead') throw new Error(`left ${state}`)
    const [committed] = this.kit.committed()
    if (this.#committed >= 0 && !(Number(committed?.split('=')[1]) >= this.#committed)) {
      throw new Error('an acknowledged commit is gone')
    }
    if (this.kit.timers.size > 1) throw new Error('timers are left')
    this.kit.ask('groups-deleted', { kind: 'delete-groups', groupIds: ['g'] })
    const { bytes, committedPartitions } = this.kit.coordinator.usage
    if (bytes !== 0 || committedPartitions !== 0 || this.kit.timers.size !== 0) {
      throw new Error('something is left behind')
    }
  }
}

function runLog (kit: LogKit, action: Step['action'], amount: number): void {
  kit.commits = action === 'go-on'
  if (action === 'take-over') kit.takeOver(amount % 4)
  if (action === 'go-on') kit.commitAll()
}

function add (map: Map<number, Set<string>>, generation: number, name: string): void {
  map.set(generation, (map.get(generation) ?? new Set()).add(name))
}

t.test('whatever clients do, the invariants hold', t => {
  const property = fc.property(
    fc.constantFrom(0, 50),
    fc.array(step, { maxLength: 120, size: 'max' }),
    (delayMs, steps) => {
      const world = new World(new GroupKit({ ...config, initialRebalanceDelayMs: delayMs }))
      for (const each of steps) world.run(each)
      world.end()
    }
  )
  t.doesNotThrow(() => fc.assert(property, { numRuns: Number(process.env.RINGMQ_TEST_RUNS ?? 400) }))
  t.end()
})

t.test('whatever the log does, too', t => {
  const property = fc.property(
    fc.constantFrom(0, 50),
    fc.array(stepOf(...actions, ...logActions), { maxLength: 150, size: 'max' }),
    (delayMs, steps) => {
      const world = new World(new LogKit({ ...config, initialRebalanceDelayMs: delayMs }))
      for (const each of steps) world.run(each)
      runLog(world.kit, 'go-on', 0)
      world.end()
    }
  )
  t.doesNotThrow(() => fc.assert(property, { numRuns: Number(process.env.RINGMQ_TEST_RUNS ?? 400) }))
  t.end()
})

t.test('clients that behave reach a stable generation with everybody in it', t => {
  const property = fc.property(
    fc.constantFrom(0, 50),
    fc.integer({ min: 1, max: 4 }),
    fc.array(step, { maxLength: 60, size: 'max' }),
    (delayMs, count, steps) => {
      const world = new World(new GroupKit({ ...config, initialRebalanceDelayMs: delayMs }))
      for (const each of steps) world.run(each)
      world.kit.advance(1_000_000)
      world.check()
      const members = Array.from({ length: count }, () => world.kit.enter())
      let joins = members.map(({ joining }) => joining)
      for (let round = 0; round < 8; round++) {
        world.kit.advance(1_000)
        joins = joins.map((joining, index) => {
          if (world.kit.waits(joining)) return joining
          const joined = world.kit.respond('joined', joining)
          return world.kit.heartbeat(joined) === 0
            ? joining
            : world.kit.sendJoin({ memberId: members[index]!.memberId })
        })
      }
      const joined = joins.map(joining => world.kit.respond('joined', joining))
      const followers = joined.filter(({ leader, memberId }) => leader !== memberId).map(each => world.kit.sync(each))
      const leader = joined.find(({ leader, memberId }) => leader === memberId)!
      world.kit.sync(leader, Object.fromEntries(leader.members.map(({ memberId }) => [memberId, memberId])))
      for (const sync of followers) {
        if (world.kit.respond('synced', sync).errorCode !== 0) throw new Error('a follower was refused')
      }
      if (world.kit.state() !== 'Stable' || leader.members.length !== count) throw new Error('not everybody came in')
    }
  )
  t.doesNotThrow(() => fc.assert(property, { numRuns: 100 }))
  t.end()
})
