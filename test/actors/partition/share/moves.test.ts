/** Plays the sequences of events of a partition that moves to another thread with its share states. */
import t from 'tap'
import { ShareLoader } from '../../../../src/actors/partition/share/share-loader.ts'
import { shareLimits } from '../../../../src/actors/partition/share/limits.ts'
import { packWindow, unpackWindow } from '../../../../src/actors/partition/share/moved-window.ts'
import { Parking } from '../../../../src/actors/partition/share/parking/parking.ts'
import { undelivered } from '../../../../src/actors/partition/share/record-state.ts'
import { Window } from '../../../../src/actors/partition/share/window.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { Codec } from '../../../../src/protocol/record/compression.ts'
import { frameBatch } from '../../../../src/protocol/record/records.ts'
import { ActorKit, KitOutbox } from '../../../runtime/kit.ts'
import { PartitionCluster } from '../replicated-kit.ts'
import { batchesOf, Leader, lowerLimits, range } from './kit.ts'

const lockMs = 10_000

t.test('a member works on its records during the move, in a group that inherits no locks', async t => {
  const leader = new Leader('none', { lockMs, locksMax: 3 }).append('abcd')
  leader.take('anna', 2)
  leader.move()
  t.same(leader.take('ben'), [2], 'the locks hold, and count against the limit')
  t.ok(leader.groups.awaitsAcknowledgements)
  t.equal(leader.acknowledge('anna', 'accept', [0, 1]).errorCode, ErrorCode.NONE)
  t.same([leader.stateEpoch, leader.saves.at(-1)!.startOffset], [1, 2], 'the state is saved without another open')
})

t.test('a key waits for its head, whose lock ends when it would have ended', async t => {
  const leader = new Leader('key', { lockMs }).append('aab')
  leader.take('anna', 1)
  for (let move = 0; move < 9; move++) {
    leader.pass(lockMs / 10)
    leader.move()
  }
  t.same(leader.drain('ben'), [[2]])
  leader.pass(lockMs / 10)
  leader.move()
  t.same(leader.take('anna'), [], 'her bar has moved too')
  t.same(leader.acquire('ben').ranges, [0, 0, 2])
})

t.test('the new thread reads only the records that it delivers', async t => {
  const leader = new Leader('key').append('ab', 'cd', 'ef', 'ga')
  leader.take('anna', 6)
  leader.move()
  leader.batches[0] = leader.batches[0]!.slice().fill(0xff, 61)
  t.same([leader.take('ben'), leader.reports], [[6], []])
})

t.test('a batch that cannot be opened still holds up all later records', async t => {
  const opaque = frameBatch({ records: [{}, {}], attributes: Codec.gzip }, new Uint8Array(30).fill(0xff))
  const leader = new Leader('key').append(opaque, 'bc')
  t.same(leader.take('anna'), [0])
  leader.acknowledge('anna', 'accept', [0])
  t.same(leader.take('anna'), [1])
  leader.move()
  t.same(leader.take('ben'), [])
})

t.test('a parked key keeps its order', async t => {
  lowerLimits(t, { windowMax: 20, parkAfterMs: 0 })
  const leader = new Leader('key', { lockMs }).append(...batchesOf('a'.repeat(60), 10), 'b')
  leader.take('anna', 1)
  const done: number[] = []
  for (let step = 0; step < 80; step++) {
    if (step === 10) leader.acknowledge('anna', 'accept', [0])
    const offsets = leader.take('ben')
    leader.move()
    leader.acknowledge('ben', 'accept', offsets)
    done.push(...offsets)
    leader.pass(10)
  }
  t.same(done, [60, ...range(1, 60)])
})

t.test('the locks of a client that buffers responses still allow for all its leaders', async t => {
  const leader = new Leader('key', { lockMs }).append('ab')
  leader.leaders = 3
  leader.takeAhead('anna')
  leader.move()
  leader.takeAhead('ben')
  leader.pass(3.5 * lockMs)
  t.same(leader.take('carl'), [])
})

t.test('a move waits for an open and for saves, and none begins while saves fail', async t => {
  const leader = new Leader('none').append('ab')
  const idleAfter = (coordinator: Leader['coordinator'], request = (): unknown => leader.pass(0)): boolean => {
    leader.coordinator = coordinator
    request()
    return leader.groups.isIdle
  }
  t.same([idleAfter('slow', () => leader.subscribe('anna')), idleAfter('up')], [false, true])
  t.same([idleAfter('slow', () => leader.acquire('anna')), idleAfter('up')], [false, true])
  t.same([idleAfter('up', () => leader.subscribe('ben')), leader.groups.movedItems], [true, 2])
  idleAfter('absent', () => leader.acknowledge('anna', 'accept', [0]))
  t.ok(leader.groups.mustStay)
})

t.test('the move does not wait any longer for a save, which arrives afterwards', async t => {
  const leader = new Leader('none').append('abc')
  leader.take('anna', 1)
  leader.coordinator = 'slow'
  leader.acknowledge('anna', 'accept', [0])
  leader.acquire('anna', 1)
  leader.move()
  leader.coordinator = 'up'
  t.same(leader.acquire('ben').ranges, [1, 2, 1], 'the accept holds, and the record that was never sent is given back')
  const sequences = leader.saves.map(({ sequence }) => sequence)
  t.same(sequences, range(1, sequences.length + 1))
})

t.test('another leader opens the state, or the offsets are reset, during the move', async t => {
  const leader = new Leader('none').append('ab')
  leader.take('anna', 1)
  leader.stateEpoch++
  leader.move()
  t.same([leader.take('ben'), leader.groups.count], [[], 0], 'the state is fenced')
})

t.test('the consumers have left, and the partition keeps moving', async t => {
  const leader = new Leader('none').append('a')
  leader.drain('anna')
  for (let move = 0; move < 6; move++) {
    leader.move()
    leader.pass(shareLimits.idleMs / 5)
  }
  t.same([leader.groups.exportState(), leader.memory.windowBytes], [[], 0])
})

t.test('a thread has its own address, so that a move would look like a change of leader', async t => {
  for (const hasThreadAddress of [false, true]) {
    const loadShareGroups = async (): Promise<undefined> => await new Promise(() => {})
    const cluster = new PartitionCluster({ initial: [1], partition: { hasThreadAddress, loadShareGroups } })
    const leader = await cluster.elected()
    const partition = cluster.partitions.get(leader.member)!
    t.ok(partition.canMove)
    cluster.ask(leader, { kind: 'share-watch', groupId: 'workers', memberId: 'anna' })
    t.equal(partition.canMove, !hasThreadAddress)
    await cluster.close()
  }
})

t.test('the partition moves again, drains or loses its term while the new thread loads the code', async t => {
  for (const term of [1, 2]) {
    const loader = new ShareLoader(async () => undefined, { replica: { role: 'leader', term } } as never, {
      onTraffic: () => {},
      onProgress: () => {}
    })
    const out = new KitOutbox(new ActorKit({ receive: () => {} }))
    const leader = new Leader('none').append('a')
    leader.take('anna')
    const moved = { term: 1, states: leader.groups.exportState() }
    loader.takeOver(moved, out)
    t.same([loader.exportState(), loader.isIdle, loader.awaitsAcknowledgements], [moved, false, true])
    loader.receive({ kind: 'share-loaded', groups: new Leader('none').append('a').groups }, out, 1)
    t.same([loader.isInUse, loader.awaitsAcknowledgements], [term === 1, term === 1])
  }
})

t.test("a blocked key's backlog can still be parked after a move", async t => {
  const records = new Map(Array.from({ length: 9900 }, (_, slot) => [2 * slot, undelivered]))
  const before = new Window(
    2 * records.size,
    records.set(0, { ...undelivered, deliveryCount: 3, failedAt: 1, until: 1e9 })
  )
  for (let slot = 0; slot < 9900; slot++) before.add(7)
  const window = unpackWindow(structuredClone(packWindow(before)))
  while (window.count < 10_000) window.add(7)
  new Parking(window).makeRoom(10_000, 5000)
  t.equal(window.count, 1)
})
