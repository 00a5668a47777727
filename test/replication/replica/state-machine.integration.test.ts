/**
 * A state machine on a replicated log has the same state on every replica, and each request gets exactly one reply,
 * despite leader changes and disk failures.
 */
import t from 'tap'
import type { Message } from '../../../src/base/effect.ts'
import { offsetName } from '../../../src/storage/log/segments/segment.ts'
import { LogEntries } from '../../../src/replication/replica/log-entries.ts'
import {
  type StateMachine,
  StateMachineHost,
  type StateMachineOptions
} from '../../../src/replication/replica/state-machine.ts'
import type { Actor, Outbox } from '../../../src/runtime/actor.ts'
import { Cluster, type ClusterOptions, directory, type Node, type Dependencies } from './kit.ts'

/** Adds up, so that an entry that is applied twice, or in another order, shows. */
class Sums implements StateMachine<[key: string, add: number]> {
  readonly form = 'sums'
  values = new Map<string, number>()
  /** A negative number removes all keys. */
  apply ([key, add]: [string, number]): void {
    if (add < 0) this.values.clear()
    else this.values.set(key, (this.values.get(key) ?? 0) * 3 % 1_000_003 + add)
  }

  snapshot (): Array<[string, number]> {
    return [...this.values]
  }
  restore (values: ReadonlyArray<[string, number]>): void {
    this.values = new Map(values)
  }
  toString (): string {
    return JSON.stringify([...this.values].toSorted())
  }
}

type State = LogEntries<[string, number], Sums>
type Wishes = Pick<StateMachineOptions<[string, number], Sums>, 'compaction' | 'leadsWithFullDisk' | 'snapshotBytesMin'>
interface Ask extends Message {
  readonly act: (owner: Owner, out: Outbox) => void
}

class Owner implements Actor {
  readonly host: StateMachineHost<[string, number], Sums>
  readonly log: string[]

  constructor ({ replica, state }: Dependencies<State>, log: string[], wishes: Wishes) {
    this.log = log
    this.host = new StateMachineHost({
      replica,
      entries: state,
      snapshotBytesMin: 2000,
      ...wishes,
      led: () => log.push(`led ${replica.term}`),
      deposed: () => log.push(`deposed ${replica.self}`)
    })
  }

  started (out: Outbox): void {
    this.host.started(out)
  }
  receive (message: Message, out: Outbox, now: number): void {
    if (message.kind === 'ask') (message as Ask).act(this, out)
    else this.host.receive(message, out, now)
  }

  async close (): Promise<void> {
    await this.host.close()
  }
}

class Sum {
  readonly events: string[] = []
  readonly cluster: Cluster<State>

  constructor (wishes: Wishes = {}, { config, ...options }: ClusterOptions = {}) {
    this.cluster = new Cluster<State>(
      { state: () => new LogEntries(new Sums()), actor: dependencies => new Owner(dependencies, this.events, wishes) },
      { ...options, config: { segmentBytesMax: 2000, ...config } }
    )
  }

  told = { true: 0, false: 0 }
  rejected = 0

  add (node: Node<State>, key: string, add: number): void {
    node.tell({
      kind: 'ask',
      act: ({ host }: Owner, out: Outbox) => {
        if (host.canDecide) {
          host.decide([[key, add]], committed => {
            this.told[`${committed}`]++
          }, out)
        } else this.rejected++
      }
    } as Message)
  }

  read (node: Node<State>): { state: string | undefined, known?: boolean } {
    const reply: { state: string | undefined, known?: boolean } = { state: undefined }
    node.tell({
      kind: 'ask',
      act: ({ host }: Owner, out: Outbox) =>
        host.read(known => {
          Object.assign(reply, { known, state: String(host.machine) })
        }, out)
    } as Message)
    return reply
  }

  /** The leader, once it decides. */
  async deciding (): Promise<Node<State>> {
    const { cluster } = this
    await cluster.until(
      () => cluster.leader?.replica.established === true && this.events.includes(`led ${cluster.leader.replica.term}`),
      'a leader that decides'
    )
    return cluster.leader!
  }

  get states (): Set<string> {
    return new Set(this.cluster.live.map(({ state }) => String(state.machine)))
  }
}

t.test('what is decided is the same everywhere, and told once', async t => {
  const sum = new Sum()
  const leader = await sum.deciding()
  for (let i = 0; i < 50; i++) sum.add(leader, `k${i % 7}`, i)
  await sum.cluster.even()
  t.same(sum.told, { true: 50, false: 0 })
  t.equal(sum.states.size, 1)
  t.equal(leader.state.machine.values.size, 7)
  await sum.cluster.close()
})

t.test('a partitioned leader reports unknown outcomes to waiting callers, and serves no stale reads', async t => {
  const sum = new Sum()
  const { cluster } = sum
  const first = await sum.deciding()
  sum.add(first, 'a', 1)
  await cluster.even()
  cluster.links.apart.add(first.member)
  for (let i = 0; i < 5; i++) sum.add(first, 'a', 1000 + i)
  const old = sum.read(first)
  await cluster.until(
    () =>
      cluster.live.some(node =>
        node !== first && sum.events.includes(`led ${node.replica.term}`) && node.replica.role === 'leader'
      ),
    'another leader'
  )
  const second = cluster.live.find(node => node !== first && node.replica.role === 'leader')!
  sum.add(second, 'a', 500)
  await cluster.run(100)
  t.equal(sum.told.true, 2)
  cluster.links.apart.clear()
  await cluster.even()
  t.same(sum.told, { true: 2, false: 5 }, 'also where its successor has committed something at the same offsets')
  t.equal(old.known, false)
  t.ok(sum.events.includes(`deposed ${first.member}`))
  t.equal(sum.states.size, 1)
  t.match([...sum.states][0]!, '503')
  const now = sum.read(await sum.deciding())
  await cluster.run(100)
  t.equal(now.known, true)
  t.equal(now.state, [...sum.states][0])
  await cluster.close()
})

t.test('the log stays short; who was away, and all after a loss of power, have the same state', async t => {
  const sum = new Sum()
  const { cluster } = sum
  await sum.deciding()
  const away = cluster.followers[0]!
  away.crash(true)
  for (let round = 0; round < 12; round++) {
    const leader = await sum.deciding()
    for (let i = 0; i < 40; i++) sum.add(leader, `k${i % 5}`, round * 40 + i)
    await cluster.run(1100)
  }
  const leader = await sum.deciding()
  t.ok(leader.log.firstOffset > 100, `it begins at ${leader.log.firstOffset} of ${leader.log.logEndOffset}`)
  away.start()
  await cluster.until(() => away.isUp && away.replica.highWatermark === cluster.leader?.log.logEndOffset, 'it has all')
  await cluster.even()
  t.equal(sum.states.size, 1)
  const [before] = sum.states
  for (const node of cluster.live) node.crash(true)
  for (const node of cluster.nodes.values()) node.start()
  await sum.deciding()
  await cluster.even()
  t.same([...sum.states], [before])
  t.equal(sum.told.true + sum.rejected, 480)
  t.same(cluster.crashes, [])
  await cluster.close()
})

const largeSegments: ClusterOptions = { config: { segmentBytesMax: 1 << 30 } }

/** The size of a replica's segments and snapshots. */
async function storedBytes ({ cluster, disk }: Node<State>): Promise<number> {
  const names = (await cluster.within(disk.list(directory))).filter(name => /\.(log|snapshot)$/.test(name))
  return names.reduce((bytes, name) => bytes + disk.peek(`${directory}/${name}`).length, 0)
}

t.test('a log that is written steadily stays short with large segments, also on a leader with a slow disk', async t => {
  const sum = new Sum({}, largeSegments)
  const { cluster } = sum
  const leader = await sum.deciding()
  leader.disk.delayMs = () => 30
  for (let ms = 0; ms < 15_000; ms += 20) {
    sum.add(leader, 'a', ms)
    await cluster.run(20)
  }
  for (const { log } of cluster.live) t.ok(log.firstOffset > log.logEndOffset / 2, `it begins at ${log.firstOffset}`)
  t.equal(cluster.leader, leader)
  t.same(cluster.crashes, [])
  await cluster.close()
})

for (const compaction of [undefined, { changesMax: 1000, overhead: 1000 }]) {
  const kind = compaction === undefined ? 'bytes' : 'entries'
  t.test(`an idle log in one large segment is removed after a start (snapshots by ${kind})`, async t => {
    const wishes = { snapshotBytesMin: 1 << 30, ...compaction === undefined ? {} : { compaction } }
    const sum = new Sum(wishes, largeSegments)
    const { cluster } = sum
    const restart = async (between: (node: Node<State>) => void = () => {}): Promise<void> => {
      await cluster.close()
      for (const node of cluster.nodes.values()) {
        between(node)
        node.start()
      }
      await sum.deciding()
      await cluster.even()
    }
    const leader = await sum.deciding()
    for (let i = 0; i < 500; i++) sum.add(leader, `key ${i % 3}`.padEnd(100), i)
    await cluster.even()
    const before = [...sum.states]
    await restart()
    t.ok(cluster.live.every(({ log }) => log.segmentCount === 1 && log.bytes > 50_000))
    wishes.snapshotBytesMin = 2000
    await restart()
    await cluster.run(15_000)
    for (const node of cluster.live) t.ok(await storedBytes(node) < 2000)
    const writes = (): unknown => cluster.live.map(({ disk }) => disk.counts.get('write'))
    const written = writes()
    await cluster.run(15_000)
    t.same(writes(), written, 'nothing more is written')
    await restart(({ disk, log }) =>
      disk.poke(`${directory}/${offsetName(log.snapshotOffset)}.snapshot`, new Uint8Array(9))
    )
    t.same([...sum.states], before, 'the newest snapshot is not the only one')
    t.same(cluster.crashes, [])
    await cluster.close()
  })
}

t.test('a log that is used lightly is emptied long before a snapshot is due', async t => {
  const sum = new Sum({ snapshotBytesMin: 256 << 10 }, { ...largeSegments, initial: [1] })
  const { cluster } = sum
  const node = await sum.deciding()
  for (let i = 0; i < 600; i++) {
    sum.add(node, 'a', i)
    await cluster.run(5000)
  }
  t.ok(node.log.bytes < 16_000, `${node.log.bytes} bytes`)
  await cluster.close()
})

t.test('a log that was to be emptied while its disk was full is trimmed when there is room', async t => {
  const sum = new Sum({}, { ...largeSegments, initial: [1] })
  const { cluster } = sum
  const node = await sum.deciding()
  for (let i = 0; i < 100; i++) sum.add(node, 'a'.padEnd(100), i)
  await cluster.even()
  node.disk.capacity = node.disk.usedBytes
  sum.add(node, 'a'.repeat(100_000), 1)
  await cluster.until(() => node.log.rejection === 'full', 'the disk is full')
  await cluster.run(6 * 60_000)
  node.disk.capacity = Infinity
  await cluster.until(() => node.log.rejection === undefined, 'there is room')
  sum.add(await sum.deciding(), 'b', 1)
  await cluster.run(6 * 60_000)
  t.ok(node.log.bytes < 2000)
  t.same(cluster.crashes, [])
  await cluster.close()
})

t.test('a log that is synced by interval stays short if writes resume while it is emptied', async t => {
  const config = { ...largeSegments.config, flush: 'interval', flushIntervalMs: 500 } as const
  const sum = new Sum({}, { config, initial: [1] })
  const { cluster } = sum
  const node = await sum.deciding()
  await cluster.run(6 * 60_000)
  for (let i = 0; i < 100; i++) sum.add(node, 'a', i)
  await cluster.until(() => node.log.snapshotOffset >= 100, 'the quiet log has its snapshot')
  for (let i = 0; i < 300; i++) {
    sum.add(node, 'a'.padEnd(100), i)
    await cluster.run(100)
  }
  t.ok(node.log.bytes < 16_000, `${node.log.bytes} bytes`)
  await cluster.close()
})

t.test('the files of a state that has shrunk shrink too', async t => {
  const sum = new Sum({}, { ...largeSegments, initial: [1] })
  const { cluster } = sum
  const node = await sum.deciding()
  for (let round = 0; round < 5; round++) {
    for (let i = 0; i < 500; i++) sum.add(node, `key ${i}`.padEnd(100), i)
    await cluster.run(2500)
  }
  t.ok(await storedBytes(node) > 100_000)
  sum.add(node, '', -1)
  await cluster.run(6 * 60_000)
  t.ok(await storedBytes(node) < 2000)
  t.same(cluster.crashes, [])
  await cluster.close()
})

t.test('a decision without entries is told with all that was decided before it', async t => {
  const sum = new Sum()
  const { cluster } = sum
  const leader = await sum.deciding()
  await cluster.even()
  const told: string[] = []
  const act = (
    work: (decide: (name: string, ...entries: Array<[string, number]>) => void, host: Owner['host']) => void
  ): void => {
    leader.tell(
      {
        kind: 'ask',
        act: ({ host }: Owner, out: Outbox) =>
          work((name, ...entries) =>
            host.decide(entries, committed => {
              told.push(`${name} ${committed}`)
            }, out), host)
      } as Message
    )
  }
  act((decide, host) => {
    decide('nothing before it')
    t.same(told.splice(0), ['nothing before it true'])
    decide('a', ['a', 1])
    decide('in the same turn')
    t.notOk(host.isSettled)
  })
  act(decide => decide('in the next turn'))
  t.same(told, [])
  await cluster.even()
  t.same(told.splice(0), ['a true', 'in the same turn true', 'in the next turn true'])
  cluster.links.apart.add(leader.member)
  act(decide => {
    decide('b', ['b', 1])
    decide('with what is lost')
  })
  await cluster.until(() => told.length === 2, 'it leads no more')
  t.same(told, ['b false', 'with what is lost false'])
  await cluster.close()
})

t.test('a log that is kept short by the number of its entries begins a little below the older snapshot', async t => {
  const sum = new Sum({ compaction: { changesMax: 10, overhead: 3 }, snapshotBytesMin: 256 << 10 })
  const { cluster } = sum
  const { log } = await sum.deciding()
  const snapshots = [log.snapshotOffset]
  for (let i = 0; i < 45; i++) {
    sum.add(cluster.leader!, 'a', i)
    await cluster.run(300)
    if (log.snapshotOffset !== snapshots.at(-1)) snapshots.push(log.snapshotOffset)
  }
  await cluster.run(3000)
  t.ok(snapshots.length > 3)
  for (const [index, offset] of snapshots.slice(1).entries()) {
    t.ok(offset - snapshots[index]! >= 10 && offset - snapshots[index]! < 15, `from ${snapshots[index]} to ${offset}`)
  }
  t.equal(log.logStartOffset, log.oldestSnapshotOffset - 3)
  t.equal(log.oldestSnapshotOffset, snapshots.at(-2))
  await cluster.close()
})

t.test('a large decision while the lead is handed over is told of after the turn', async t => {
  const sum = new Sum()
  const { cluster } = sum
  const leader = await sum.deciding()
  await cluster.even()
  const told: string[] = []
  leader.tell({
    kind: 'ask',
    act: ({ host }: Owner, out: Outbox) => {
      leader.replica.transfer(cluster.followers[0]!.member, out)
      for (const key of ['a', 'b']) {
        host.decide([[key.repeat(2 << 20), 1]], committed => {
          told.push(`${key} ${committed}`)
        }, out)
      }
      told.push('end')
    }
  } as Message)
  await cluster.until(() => told.length === 3, 'all are told')
  t.same(told, ['end', 'a false', 'b false'])
  t.same(cluster.crashes, [])
  await cluster.close()
})

t.test('a new leader whose disk is full takes decisions when there is room', async t => {
  const sum = new Sum()
  const { cluster } = sum
  const leader = await sum.deciding()
  sum.add(leader, 'a', 1)
  // Nothing has been written for a while.
  await cluster.run(5000)
  const next = cluster.followers[0]!
  next.disk.fault = (operation, path) => operation === 'write' && path.endsWith('.log') ? 'ENOSPC' : undefined
  leader.tell({
    kind: 'ask',
    act: (_owner: Owner, out: Outbox) => {
      leader.replica.transfer(next.member, out)
    }
  } as Message)
  await cluster.until(() => next.log.rejection === 'full', 'its first entry does not fit')
  next.disk.fault = undefined
  await cluster.until(() => next.log.rejection === undefined, 'there is room')
  sum.add(await sum.deciding(), 'b', 1)
  await cluster.even()
  t.equal(sum.states.size, 1)
  t.same(cluster.crashes, [])
  await cluster.close()
})

t.test('the only member answers reads with a full disk, if its owner wants to lead without room', async t => {
  const sum = new Sum({ leadsWithFullDisk: true }, { initial: [1] })
  const { cluster } = sum
  const node = await sum.deciding()
  sum.add(node, 'a', 1)
  await cluster.even()
  node.disk.capacity = node.disk.usedBytes
  sum.add(node, 'a'.repeat(100_000), 1)
  await cluster.until(
    () => node.log.rejection === 'full' && sum.events.at(-1) === `led ${node.replica.term}`,
    'it leads again'
  )
  const read = sum.read(node)
  sum.add(node, 'a', 1)
  await cluster.run(100)
  t.same(read, { known: true, state: '[["a",1]]' })
  t.same({ ...sum.told, rejected: sum.rejected }, { true: 1, false: 1, rejected: 1 })
  node.disk.capacity = Infinity
  await cluster.until(() => node.log.rejection === undefined, 'there is room')
  sum.add(node, 'b', 1)
  await cluster.even()
  t.equal(String(node.state.machine), '[["a",1],["b",1]]')
  t.same(cluster.crashes, [])
  await cluster.close()
})

t.test('a leader whose disk fails a write gives up what it decided, and decides again in another term', async t => {
  const sum = new Sum()
  const { cluster } = sum
  const leader = await sum.deciding()
  sum.add(leader, 'a', 1)
  await cluster.even()
  let fails = 1
  leader.disk.fault = operation => operation === 'write' && fails-- > 0 ? 'EIO' : undefined
  for (let i = 0; i < 3; i++) sum.add(leader, 'a', 7)
  await cluster.run(50)
  const next = await sum.deciding()
  sum.add(next, 'b', 2)
  await cluster.even()
  t.equal(sum.told.true + sum.told.false, 5, 'everybody was told')
  t.equal(sum.states.size, 1)
  t.same(cluster.crashes, [])
  await cluster.close()
})

t.test('a replica alone whose sync fails keeps what it has applied', async t => {
  const sum = new Sum(undefined, { initial: [1], config: { flush: 'interval', flushIntervalMs: 1000 } })
  const { cluster } = sum
  const node = await sum.deciding()
  let fails = 1
  node.disk.fault = (operation, path) =>
    operation === 'sync' && path.endsWith('.log') && fails-- > 0 ? 'EIO' : undefined
  for (let i = 0; i < 5; i++) {
    sum.add(node, 'a', 1)
    await cluster.run(20)
  }
  t.equal(node.state.machine.values.size, 1)
  await cluster.until(() => sum.events.filter(event => event.startsWith('led')).length === 2, 'it leads again')
  t.equal(node.state.machine.values.size, 1)
  sum.add(node, 'b', 1)
  await cluster.even()
  t.same(sum.told, { true: 6, false: 0 })
  t.match(cluster.crashes, [/EIO/])
  const before = String(node.state.machine)
  node.crash(false)
  node.start()
  await sum.deciding()
  await cluster.even()
  t.equal(String(node.state.machine), before)
  await cluster.close()
})
