/** How a link finds its thread of the peer. All tests but the last run in virtual time, on a network in memory. */
import t, { type Test } from 'tap'
import type { Message } from '../../../src/base/effect.ts'
import { metrics, peerDropReasons } from '../../../src/runtime/metrics/metrics.ts'
import { FrameKey } from '../../../src/net/peers/frames.ts'
import { VirtualScheduler } from '../../runtime/virtual-scheduler.ts'
import { until } from '../../support/until.ts'
import { MemoryNetwork, type Side } from './memory-network.ts'
import { Broker, type BrokerOptions, groupIds, groups, openPair } from './peer-kit.ts'
import { transportOf } from './transport-kit.ts'

const job = { tube: 'mail', priority: 1, delayMs: 0, ttrMs: 60_000, ownId: '', body: Buffer.from('hello') }
const put = { kind: 'put-jobs', jobs: [job] }
const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index)

/** Broker `a` sends to `b`. Their first connections to `b` all reach its last thread. */
class World {
  readonly scheduler = new VirtualScheduler()
  readonly network = new MemoryNetwork(this.scheduler)
  a!: Broker
  b!: Broker
  /** The thread of `b` that accepts the next connections, or undefined for a random one. */
  accepting: number | undefined = -1
  #sent = 0

  static async open (t: Test, first: Partial<BrokerOptions>, second: Partial<BrokerOptions>): Promise<World> {
    const world = new World()
    const { scheduler, network } = world
    const random = network.choose
    network.choose = (count, port) =>
      port === 2 && world.accepting !== undefined ? (world.accepting + count) % count : random(count, port)
    const open = async (member: number, options: Partial<BrokerOptions>): Promise<Broker> =>
      await Broker.open(t, { member, port: member, scheduler, transport: network.transport(member), ...options })
    const a = world.a = await open(1, first)
    const b = world.b = await open(2, second)
    a.know(b)
    b.know(a)
    await scheduler.advance(10)
    return world
  }

  /** Sends the next of a series of numbered Raft messages. */
  send (thread = 0): void {
    const heartbeat = { kind: 'heartbeat', highWatermark: 0, sentEnd: this.#sent++, readRound: 0, quiesce: false }
    this.a.raft({ ...heartbeat, to: this.b.member } as never, undefined, thread)
  }

  async sendFor (ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += 5) {
      this.send()
      await this.scheduler.advance(5)
    }
  }

  /** Returns the connection that carries a thread's messages. */
  async sideOf (thread = 0): Promise<Side> {
    let carrier: Side | undefined
    this.network.withheld = (side, key) => {
      if (key === FrameKey.raft) carrier = side
      return false
    }
    this.send(thread)
    await this.scheduler.advance(5)
    return carrier!
  }

  /** Returns the thread of `b` that each thread of `a` reaches. */
  async reached (): Promise<number[]> {
    const threads: number[] = []
    for (const thread of this.a.links.keys()) threads.push((await this.sideOf(thread)).listener!)
    return threads
  }

  async connectsWithin (ms: number): Promise<number> {
    const before = this.network.connects
    await this.scheduler.advance(ms)
    return this.network.connects - before
  }

  /** Begins a switch from thread 1 to thread 0 that takes 800 ms, and returns both connections. */
  async beginSwitch (): Promise<{ old: Side, next: Side }> {
    const old = await this.sideOf()
    old.lateMs = 800
    this.accepting = 0
    await this.scheduler.advance(1050)
    return { old, next: [...this.network.sides].findLast(side => side.remote === old.remote && side.listener === 0)! }
  }

  get arrived (): number[] {
    return this.b.raftOf(groupIds[0]!).map(message => (message as { sentEnd: number }).sentEnd)
  }

  /** Asserts that all messages have arrived in order, and that neither broker has noticed any trouble. */
  async isUndisturbed (t: Test): Promise<void> {
    await this.scheduler.advance(1000)
    t.same(this.arrived, range(this.#sent))
    for (const broker of [this.a, this.b]) {
      t.same(broker.lines.filter(({ level }) => level !== 'debug').map(({ text }) => text), ['peer is up'])
      t.same(peerDropReasons.filter((_, reason) => broker.count(metrics.peerDropped, reason) > 0), [])
      t.same(broker.crashes, [])
    }
  }
}

t.test('a link works at once on any thread, later reaches its own, and then dials no more', async t => {
  const world = await World.open(t, { threads: 4 }, { threads: 4 })
  t.same(await world.reached(), [3, 3, 3, 3])
  world.accepting = undefined
  await world.scheduler.advance(33_000)
  t.same(await world.reached(), [0, 1, 2, 3])
  t.equal(await world.connectsWithin(20_000), 0)
  t.equal(world.network.sides.size, 2 * 2 * (4 + 1), 'each thread keeps one connection, and thread 0 one for beats')
  await world.isUndisturbed(t)
})

t.test('the peer has another number of threads', async t => {
  for (const [threads, peerThreads, expected] of [[6, 2, [0, 1, 0, 1, 1, 1]], [2, 3, [0, 1]]] as const) {
    const world = await World.open(t, { threads }, { threads: peerThreads })
    world.accepting = undefined
    await world.scheduler.advance(25_000)
    t.same(await world.reached(), expected)
  }
})

t.test('messages are still on their way when the new connection opens', async t => {
  const world = await World.open(t, {}, { threads: 2 })
  const old = await world.sideOf()
  old.lateMs = 300
  world.accepting = 0
  await world.sendFor(2000)
  t.same([await world.reached(), old.closed], [[0], true])
  await world.isUndisturbed(t)
})

t.test('a request waits for its reply during the switch', async t => {
  let reply = (): void => {}
  const world: World = await World.open(
    t,
    {},
    {
      threads: 2,
      partition: ({ replyTo, correlation }) => {
        const found = { kind: 'pending-keys-found', correlation, errorCode: 0, hasKeys: true }
        reply = () => world.b.system.tell(replyTo, found)
      }
    }
  )
  const correlation = world.a.ask(world.b.member, { kind: 'find-pending-keys' })
  world.accepting = 0
  await world.scheduler.advance(3000)
  t.same(await world.reached(), [0])
  reply()
  await world.scheduler.advance(10)
  t.match(world.a.responsesTo(correlation), [{ kind: 'pending-keys-found', hasKeys: true }])
})

t.test('a job command may still be in the ring of a stalled thread, so the link keeps its connection', async t => {
  const world = await World.open(t, {}, { threads: 2 })
  const { a, b, scheduler, network } = world
  const message = { kind: 'end-claim', token: 9 }
  const tell = (): void => a.tell({ kind: 'tell-partition', to: b.member, group: groups[1], message } as Message)
  const choose = network.choose
  world.accepting = 0
  network.choose = (count, port) => {
    tell()
    return choose(count, port)
  }
  await scheduler.advance(1100)
  t.same(await world.reached(), [1], 'a request during the handshake prevents the switch')
  network.choose = choose
  t.equal(await world.connectsWithin(20_000), 0)
  for (const isAsked of [true, false]) {
    world.accepting = 1
    ;(await world.sideOf()).other!.destroy('reset')
    await scheduler.advance(60)
    if (isAsked) a.ask(b.member, put)
    world.accepting = 0
    await scheduler.advance(5000)
    t.same(await world.reached(), [isAsked ? 1 : 0], 'each connection begins anew')
  }
})

t.test('the last probe on the old connection is lost', async t => {
  const world = await World.open(t, {}, { threads: 2 })
  const old = await world.sideOf()
  world.accepting = 0
  world.network.withheld = (side, key) => side === old && key === FrameKey.hello
  await world.sendFor(1500)
  world.network.withheld = () => false
  await world.sendFor(1000)
  t.same(await world.reached(), [0])
  await world.isUndisturbed(t)
})

for (const which of ['old', 'next'] as const) {
  t.test(`the ${which} connection ends during the switch`, async t => {
    const world = await World.open(t, {}, { threads: 2 })
    const sides = await world.beginSwitch()
    const correlation = world.a.ask(world.b.member, put)
    sides[which].other!.destroy('reset')
    await world.scheduler.advance(100)
    t.match(world.a.responsesTo(correlation), [{ kind: 'undeliverable' }])
    t.equal(world.a.count(metrics.peerDropped, peerDropReasons.indexOf('lost')), 1)
    t.same([sides.old.closed, sides.next.closed, await world.reached()], [true, true, [0]])
    t.same([world.arrived, world.b.got('put-jobs'), world.a.crashes], [[0, 1], [], []])
  })
}

t.test('the peer is removed during the switch', async t => {
  const world = await World.open(t, {}, { threads: 2 })
  const { old, next } = await world.beginSwitch()
  world.a.know()
  t.equal(await world.connectsWithin(5000), 0)
  t.same([old.closed, next.closed], [true, true])
})

t.test('the old thread stalls during the switch', async t => {
  const world = await World.open(t, {}, { threads: 2 })
  const { old, next } = await world.beginSwitch()
  old.lost = true
  await world.scheduler.advance(4100)
  t.same([next.closed, await world.reached(), world.arrived], [true, [0], [0, 1]])
  t.equal(world.a.said(/the peer has read nothing for 3 s/).length, 1)
})

t.test('the wanted thread stalls, and later recovers', async t => {
  const world = await World.open(t, {}, { threads: 2 })
  world.accepting = 0
  world.network.withheld = side => side.listener === 0 && side.remote === 'memory:2'
  await world.sendFor(5000)
  t.equal(world.arrived.length, 1000)
  world.network.withheld = () => false
  await world.sendFor(3000)
  t.same(await world.reached(), [0])
  await world.isUndisturbed(t)
})

t.test('a paired link is lost, and its successor reaches another thread', async t => {
  const world = await World.open(t, {}, { threads: 2 })
  world.accepting = 0
  await world.scheduler.advance(1100)
  world.accepting = 1
  ;(await world.sideOf()).other!.destroy('reset')
  await world.scheduler.advance(60)
  t.same(await world.reached(), [1])
  world.accepting = 0
  await world.scheduler.advance(1000)
  t.same(await world.reached(), [0])
})

t.test('a proxy leads every connection to the thread that already has the link', async t => {
  const world = await World.open(t, {}, { threads: 2 })
  const first = await world.sideOf()
  t.equal(await world.connectsWithin(60_000), 16)
  t.equal(await world.sideOf(), first)
  await world.isUndisturbed(t)
})

t.test('the peer starts the partner later, and a link in use finds it', async t => {
  let started = 1
  const world = await World.open(t, { threads: 2 }, { threads: 2, startedThreads: () => started })
  world.accepting = 0
  const reached = async (seconds: number): Promise<number[]> => {
    while (seconds-- > 0) {
      world.send(1)
      await world.scheduler.advance(1000)
    }
    return await world.reached()
  }
  t.same(await reached(12), [0, 0])
  started = 2
  world.accepting = 1
  t.same(await reached(12), [0, 1])
})

t.test('the peer has no room for another connection', async t => {
  const world = await World.open(t, {}, { threads: 2, limits: { connectionsMax: 2 } })
  await world.sendFor(3000)
  t.same([world.arrived.length, world.b.count(metrics.peerConnections)], [600, 2])
  t.same(world.a.lines.filter(({ level }) => level === 'warn'), [])
})

t.test('only one thread of the peer listens', async t => {
  const world = await World.open(t, { threads: 3, sharesPort: false }, { threads: 3, sharesPort: false })
  t.equal(await world.connectsWithin(5000), 0)
  t.same(await world.reached(), [0, 0, 0])
})

t.test('the peer spreads its partitions', async t => {
  const world = await World.open(t, {}, { threads: 3, isPacking: false })
  t.equal(await world.connectsWithin(5000), 0)
  t.same(await world.reached(), [2])
})

t.test('brokers with 64 threads try a few connections a second, and leave the first threads to their pairs', async t => {
  const world = await World.open(t, { threads: 64 }, { threads: 64 })
  world.accepting = undefined
  await world.scheduler.advance(4000)
  const connects = await world.connectsWithin(10_000)
  t.ok(connects > 0 && connects <= 2 * 4 * 10, `${connects} connections in both directions`)
  world.accepting = 2
  ;(await world.sideOf(40)).other!.destroy('reset')
  await world.scheduler.advance(100)
  t.equal((await world.sideOf(40)).listener, 2)
  world.accepting = 9
  await world.scheduler.advance(1000)
  t.equal((await world.sideOf(40)).listener, 9)
})

t.test('the kernel chooses the threads of links with TLS, while messages flow', async t => {
  const options = (): Partial<BrokerOptions> => ({
    threads: 2,
    electionTimeoutMs: 10_000,
    transport: transportOf('on').transport
  })
  const [a, b] = await openPair(t, options(), options())
  const isPaired = (broker: Broker, thread: number): boolean =>
    broker.said(/link to a peer is open/).some(line =>
      line.thread === thread && line.fields.purpose === 'bulk' && line.fields.peerThread === thread
    )
  let sent = 0
  await until(() => {
    for (const thread of [0, 1]) {
      a.raft({ kind: 'timeout-now', to: b.member, term: sent } as never, groups[thread], thread)
    }
    sent++
    return [a, b].every(broker => isPaired(broker, 0) && isPaired(broker, 1))
  })
  await until(() => b.got('raft-in').length === 2 * sent)
  for (const thread of [0, 1]) t.same(b.raftOf(groupIds[thread]!).map(({ term }) => term), range(sent))
  t.same([...a.lines, ...b.lines].filter(({ level }) => level === 'warn'), [])
})
