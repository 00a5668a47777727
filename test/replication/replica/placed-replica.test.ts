/** A state machine that is placed as a partition is: assigned, elected, asked to hand over. */
import t, { type Test } from 'tap'
import type { MemberId, PartitionIndex, TopicId } from '../../../src/base/ids.ts'
import { LogEntries } from '../../../src/replication/replica/log-entries.ts'
import { PlacedReplica, type PlacedOwner } from '../../../src/replication/replica/placed-replica.ts'
import type { LeaderElected } from '../../../src/replication/replica/placement-messages.ts'
import { type StateMachine, StateMachineHost } from '../../../src/replication/replica/state-machine.ts'
import type { Message, Outbox, Request } from '../../../src/runtime/actor.ts'
import { clientId, Cluster, controllerId, type Node, type Dependencies } from './kit.ts'
import { fields, flip } from './repair/kit.ts'

const id = { topicId: '000102030405060708090a0b0c0d0e0f' as TopicId, partition: 0 as PartitionIndex }

class Words implements StateMachine<string> {
  readonly form = 'words'
  words: string[] = []
  apply (word: string): void {
    this.words.push(word)
  }
  snapshot (): string[] {
    return this.words
  }
  restore (words: readonly string[]): void {
    this.words = [...words]
  }
}
type State = LogEntries<string, Words>

interface Say extends Request {
  readonly kind: 'say'
  readonly word: string
}

class Placed implements PlacedOwner {
  readonly calls: string[] = []
  hasLocks = false
  readonly #host: StateMachineHost<string, Words>
  readonly #placed: PlacedReplica

  constructor ({ replica, state }: Dependencies<State>) {
    this.#host = new StateMachineHost({ replica, entries: state, led: () => {}, deposed: () => {} })
    this.#placed = new PlacedReplica({
      ...id,
      replica,
      controller: controllerId,
      owner: this,
      onLeading: leads => {
        this.calls.push(leads ? 'leads' : 'leads no more')
      }
    })
  }

  started (out: Outbox, now: number): void {
    this.#host.started(out)
    this.#placed.started(out, now)
  }

  receive (message: Message, out: Outbox, now: number): void {
    if (this.#placed.receive(message, out, now)) return
    if (message.kind === 'say') this.#say(message as Say, out)
    else {
      this.#host.receive(message, out, now)
      this.#placed.handled(message, out, now)
    }
  }

  get isDraining (): boolean {
    return this.#placed.isDraining
  }
  awaitsAcknowledgements (): boolean {
    return this.hasLocks
  }
  deposed (): void {
    this.calls.push('deposed')
  }
  advanced (out: Outbox, now: number): void {
    this.#host.follow(out, now)
  }

  async close (): Promise<void> {
    this.#placed.close()
    await this.#host.close()
  }

  #say ({ replyTo, correlation, word }: Say, out: Outbox): void {
    const respond = (said: boolean, out: Outbox): void =>
      out.tell(replyTo, { kind: 'said', correlation, said } as Message)
    if (this.#host.canDecide) this.#host.decide([word], respond, out)
    else respond(false, out)
  }
}

async function setUp (): Promise<
  { cluster: Cluster<State>, actors: Map<Node<State>, Placed>, leader: Node<State>, next: Node<State> }
> {
  const actors = new Map<Node<State>, Placed>()
  const cluster = new Cluster<State>({
    state: () => new LogEntries(new Words()),
    actor: parts => {
      const actor = new Placed(parts)
      actors.set(parts.node, actor)
      return actor
    }
  })
  const leader = await cluster.elected()
  return { cluster, actors, leader, next: cluster.followers[0]! }
}

function say (node: Node<State>, ...words: string[]): void {
  words.forEach((word, correlation) => node.tell({ kind: 'say', replyTo: clientId, correlation, word }))
}

t.test('it says that it is there and who leads, and goes where it is assigned', async t => {
  const { cluster, leader, next } = await setUp()
  t.match(leader.told, [
    { kind: 'partition-started', ...id },
    { kind: 'leader-elected', ...id, leader: leader.member, voters: [1, 2, 3], generation: -1 }
  ])
  t.match(next.told, [{ kind: 'partition-started', ...id }])
  cluster.add(4).start()
  await cluster.until(() => cluster.at(4).isUp, 'a fourth')
  const voters = [leader.member, next.member, 4 as MemberId]
  for (const node of cluster.live) {
    node.tell({ kind: 'partition-assigned', voters, generation: 4, settled: false, certain: true })
  }
  await cluster.until(() => {
    const { generation, joint } = leader.told.at(-1) as LeaderElected
    return generation === 4 && joint === false
  }, 'the group is as assigned')
  t.same((leader.told.at(-1) as LeaderElected).voters!.toSorted(), voters.toSorted())
  await cluster.close()
  t.same(cluster.crashes, [])
})

t.test('a request during a leadership transfer is answered when the next leader is known', async t => {
  const { cluster, actors, leader, next } = await setUp()
  leader.tell({ kind: 'transfer-leader', to: next.member })
  say(leader, 'a', 'b')
  t.same(leader.replies, [], 'they wait')
  await cluster.until(() => leader.replies.length === 2, 'both are answered')
  t.equal(leader.replica.leader, next.member)
  t.same(leader.replies, [0, 1].map(correlation => ({ kind: 'said', correlation, said: false })))
  t.same(actors.get(leader)!.calls, ['leads', 'deposed', 'leads no more'])
  await cluster.until(() => next.told.length > 1 && next.replica.canAppend, 'the next one leads')
  t.match(next.told.at(-1), { kind: 'leader-elected', leader: next.member })
  say(next, 'c')
  await cluster.even()
  t.match(next.replies, [{ said: true }])
  t.same(leader.state.machine.words, ['c'])
  await cluster.close()
  t.same(actors.get(next)!.calls, ['leads', 'leads no more'])
  t.same(cluster.crashes, [])
})

t.test('a hand-over that comes to nothing: what waited is decided', async t => {
  const { cluster, actors, leader, next } = await setUp()
  cluster.links.apart.add(next.member)
  leader.tell({ kind: 'transfer-leader', to: next.member })
  say(leader, 'a', 'b')
  await cluster.until(() => leader.replies.length === 2, 'both are answered')
  t.match(leader.replies, [{ said: true }, { said: true }])
  t.same(leader.state.machine.words, ['a', 'b'])
  t.same(actors.get(leader)!.calls, ['leads'])
  await cluster.close()
  t.same(cluster.crashes, [])
})

/** A leader whose clients have yet to acknowledge. */
async function setUpDrain (t: Test) {
  const parts = await setUp()
  const { cluster, actors, leader } = parts
  const actor = actors.get(leader)!
  actor.hasLocks = true
  await cluster.even()
  t.teardown(async () => await cluster.close())
  const acknowledge = async (): Promise<void> => {
    actor.hasLocks = false
    say(leader, 'acknowledged')
    await cluster.run(1500)
  }
  const assign = (nodes: ReadonlyArray<Node<State>>, generation: number): void =>
    leader.tell({
      kind: 'partition-assigned',
      voters: nodes.map(({ member }) => member),
      generation,
      settled: false,
      certain: true
    })
  const transfer = (): void => leader.tell({ kind: 'transfer-leader', to: parts.next.member })
  const state = (): string => `${leader.replica.role}${actor.isDraining ? ', draining' : ''}`
  return { ...parts, acknowledge, assign, transfer, state }
}
type DrainParts = Awaited<ReturnType<typeof setUpDrain>>

const changes: Record<string, (parts: DrainParts) => void> = {
  'a transfer': ({ transfer }) => transfer(),
  'a removal': ({ assign, cluster }) => assign(cluster.followers, 1)
}
for (const [name, change] of Object.entries(changes)) {
  t.test(`${name} waits for acknowledgements, and requests are served meanwhile`, async t => {
    const parts = await setUpDrain(t)
    change(parts)
    say(parts.leader, 'a')
    await parts.cluster.run(900)
    t.match(parts.leader.replies, [{ said: true }])
    t.equal(parts.state(), 'leader, draining')
    await parts.acknowledge()
    t.equal(parts.state(), 'follower')
  })

  t.test(`${name} waits at most four seconds, even if it is ordered again`, async t => {
    const parts = await setUpDrain(t)
    change(parts)
    await parts.cluster.run(3800)
    change(parts)
    t.equal(parts.state(), 'leader, draining')
    await parts.cluster.run(600)
    t.equal(parts.state(), 'follower')
  })
}

const failures: Record<string, (parts: DrainParts) => unknown> = {
  'is cut off': ({ cluster, next }) => cluster.links.apart.add(next.member),
  'is reported down': ({ leader, next }) => leader.tell({ kind: 'peer-status', member: next.member, up: false }),
  'begins to stop': ({ leader, next }) => leader.tell({ kind: 'cancel-transfer', to: next.member })
}
for (const [name, fail] of Object.entries(failures)) {
  t.test(`grants resume if the successor ${name}`, async t => {
    const parts = await setUpDrain(t)
    parts.transfer()
    fail(parts)
    await parts.acknowledge()
    t.equal(parts.state(), 'leader')
  })
}

t.test('a removal drains only once the new replica has caught up, and can be cancelled', async t => {
  const { cluster, leader, assign, acknowledge, state } = await setUpDrain(t)
  const { followers } = cluster
  const added = cluster.add(4)
  assign([...followers, added], 1)
  await cluster.run(1000)
  t.equal(state(), 'leader')
  added.start()
  await cluster.until(() => state() === 'leader, draining', 'the drain begins')
  assign([leader, ...followers], 2)
  await acknowledge()
  t.equal(state(), 'leader')
})

t.test('an unfit leader does not wait', async t => {
  const { cluster, leader, transfer, state } = await setUpDrain(t)
  Object.defineProperty(leader.replica, 'isUnfit', { value: true })
  transfer()
  await cluster.run(500)
  t.equal(state(), 'follower')
})

t.test('the leader on a stopping broker reports the end of its drain, and never grants again', async t => {
  const { cluster, leader, acknowledge, state } = await setUpDrain(t)
  const reports = (): number => leader.told.filter(({ kind }) => kind === 'partition-drained').length
  leader.tell({ kind: 'drain-partition' })
  await cluster.run(1000)
  t.equal(reports(), 0)
  await acknowledge()
  t.same([reports(), state()], [1, 'leader, draining'])
})

const alphabet = [...'abcdefghij']

/** Writes each word in a batch of its own, so that the first ten lie at their own index. */
async function sayEach (cluster: Cluster<State>, words: readonly string[]): Promise<void> {
  for (const word of words) {
    say(await cluster.elected(), word)
    await cluster.run(20)
  }
  await cluster.run(2000)
}

async function healed (t: Test, cluster: Cluster<State>, words: readonly string[]): Promise<void> {
  const nodes = [...cluster.nodes.values()]
  let hasLostVote = false
  await cluster.until(() => {
    hasLostVote ||= cluster.live.some(({ replica }) => replica.hasLogLoss)
    for (const { state: { machine }, replica } of cluster.live) {
      if (machine.words.some((word, index) => word !== words[index])) throw new Error('a state has passed the damage')
      if (replica.established && machine.words.length < alphabet.length) throw new Error('a stale state is current')
    }
    return nodes.every(({ isUp, state, log }) =>
      isUp && state.end === state.appliedEnd && !state.isStopped && log.damage.count === 0
    )
  }, 'the repairs')
  await cluster.elected()
  await sayEach(cluster, ['last'])
  t.same(nodes.map(({ state }) => state.machine.words), nodes.map(() => [...words, 'last']))
  t.same([hasLostVote, cluster.difference(), cluster.crashes], [false, undefined, []])
}

for (const [name, offsets] of Object.entries({ 'the same batch of two': [4, 4], 'a batch of each': [0, 5, 9] })) {
  for (const field of ['offset', 'length', 'records'] as const) {
    t.test(`a bit flips in the ${field} of ${name} replicas, which keep their votes and heal`, async t => {
      const { cluster } = await setUp()
      await sayEach(cluster, alphabet)
      const nodes = cluster.live
      for (const node of nodes) await node.stop()
      offsets.forEach((offset, index) => flip(nodes[index]!, offset, fields[field]))
      for (const node of nodes) node.start()
      await healed(t, cluster, alphabet)
    })
  }
}

t.test('the only intact replica lacks the newest entries, so a damaged one must lead first', async t => {
  const { cluster, leader, next: intact } = await setUp()
  await sayEach(cluster, alphabet)
  await intact.stop()
  await sayEach(cluster, ['later'])
  for (const node of [...cluster.followers, leader]) {
    await node.stop()
    flip(node, 4)
  }
  for (const node of cluster.nodes.values()) node.start()
  await healed(t, cluster, [...alphabet, 'later'])
})
