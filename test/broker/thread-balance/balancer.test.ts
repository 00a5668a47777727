/** Which partitions a thread gives away, and the sequences of events that the model meets rarely or never. */
import t from 'tap'
import type { ActorId } from '../../../src/base/ids.ts'
import { Balancer } from '../../../src/broker/thread-balance/balancer.ts'
import { createLoadBoard, LoadBoard } from '../../../src/runtime/threads/load-board.ts'
import { planShedding } from '../../../src/broker/thread-balance/shedding.ts'

/** Returns `WORK>TARGET` for each move of a saturated thread. A negative work marks a partition that cannot move. */
function plan (works: number[], targets: number[]): string[] {
  const partitions = works.map(work => ({ work: Math.abs(work), mayLeave: work > 0 }))
  return Array.from(planShedding(1, partitions, new Map(targets.entries())), ([{ work }, to]) => `${work}>${to}`)
}

t.test('a thread gives about half of its load to the least busy threads', async t => {
  t.strictSame(plan(Array(8).fill(100), [0.2, 0, 0.45]), ['100>1', '100>1', '100>0', '100>1'])
  t.strictSame(plan([9000, 900, 50], [0]), ['900>0'], 'the busiest partition and the quiet one stay')
  t.strictSame(plan([400, -300, -300], [0]), ['400>0'], 'the busiest leaves if others must stay')
  t.strictSame(plan([500, 500], [0.4]), [], 'the target would be overloaded')
  t.strictSame(plan([4, 4, 4], [0]), [], 'the load is not that of the partitions')
  t.equal(plan(Array(1000).fill(100), [0]).length, 32)
})

/** Thread 0 of two, with two equally busy partitions that stay in place when they are moved. */
function open (timesGiven = 0, isNew = false) {
  const board = new LoadBoard(createLoadBoard(2), 2)
  const moves: string[] = []
  let now = 0
  const balancer = new Balancer({ thread: 0, board, now: () => now, onShed: () => {} })
  for (const id of [0, 1] as ActorId[]) {
    board.setTimesGiven(id, timesGiven)
    const move = async (_to: number, reason: string): Promise<void> => {
      moves.push(`${reason} at ${now / 1000}`)
    }
    balancer.add({
      id,
      name: '',
      canMove: () => true,
      size: () => 1,
      hasBacklog: () => false,
      takeWork: () => 100,
      move
    }, isNew)
  }
  /** @param other  the load that thread 1 reports, if it does */
  const run = async (seconds: number, own: number, other?: number, follows = false): Promise<string[]> => {
    for (let second = 0; second < seconds; second++) {
      now += 1000
      if (other !== undefined) board.publish(1, other, now)
      if (follows) balancer.follow(0 as ActorId, 1)
      balancer.measure(own, own === 1)
      await new Promise(setImmediate)
    }
    return moves.splice(0)
  }
  return { board, run }
}

t.test('a thread has just given load away, its target stops reporting, or a lock outlives its thread', async t => {
  t.strictSame(await open().run(4, 1, 0), ['load at 1', 'load at 3'], 'it awaits a whole sample after a move')
  const blocked = open()
  await blocked.run(2, 0)
  t.strictSame(await blocked.run(5, 1), [], 'the other thread has stopped reporting')
  const locked = open()
  locked.board.tryLock(1)
  t.strictSame(await locked.run(30, 1, 0), ['load at 30'], "a dead thread's lock ends")
})

t.test('all threads learn how much time a move has lost while long turns hold it up', async t => {
  const board = new LoadBoard(createLoadBoard(2), 2)
  const moved = Promise.withResolvers<void>()
  let now = 10_000
  const balancer = new Balancer({ thread: 0, board, now: () => now, onShed: () => {} })
  const partition = { id: 0 as ActorId, name: '', canMove: () => true, size: () => 1, hasBacklog: () => false }
  balancer.add({ ...partition, takeWork: () => 0, move: () => moved.promise }, true)
  const lagAfter = (ms: number, turnMs?: number): number => {
    now += ms
    if (turnMs !== undefined) balancer.noteLongTurn(now - turnMs)
    return board.moveLagMs(now)
  }
  t.equal(lagAfter(100, 100), 0, 'nothing moves')
  board.publish(1, 0, now)
  balancer.follow(partition.id, 1)
  t.equal(lagAfter(700), 0, 'the move only waits for the disk')
  t.equal(lagAfter(100, 100), 100, 'a long turn holds it up')
  t.equal(lagAfter(200, 300), 300, 'the same turn goes on')
  t.equal(lagAfter(1000), 0, 'the turns are short again')
  moved.resolve()
  await new Promise(setImmediate)
  t.equal(lagAfter(100, 100), 0, 'the move has ended')
})

t.test('a partition that is passed on again and again stays longer, up to an hour', async t => {
  for (const [times, seconds] of [[2, 1], [3, 15], [4, 60], [1000, 3600]] as const) {
    t.strictSame(await open(times).run(seconds, 1, 0), [`load at ${seconds}`])
  }
})

t.test('a partition that was given away follows its clients only once both threads are calm', async t => {
  const { run } = open(1)
  t.strictSame(await run(20, 0.3, 0.3, true), [])
  await run(20, 0, 0)
  t.strictSame(await run(5, 0.2, 0.2, true), ['clients at 45'], 'a pause of the clients does not count')
  t.strictSame(await run(1, 0.7, 0.7, true), ['clients at 46'], 'afterwards it follows like any other')
  t.strictSame(await run(1, 0.7, 0.9, true), [], 'but never to a busy thread')
  t.strictSame(await open(1, true).run(1, 0.7, 0.7, true), ['clients at 1'], 'a new partition inherits nothing')
})

t.test('large partitions move one at a time, and small ones beside them', async t => {
  const board = new LoadBoard(createLoadBoard(2), 2)
  const balancer = new Balancer({ thread: 0, board, now: () => 0, onShed: () => {} })
  const moving: Array<{ size: number, end: () => void }> = []
  for (const [id, size] of [50, 50, 50, 50, 1, 1, 1, 1].entries()) {
    const move = async (): Promise<void> => await new Promise(resolve => moving.push({ size, end: resolve }))
    const takeWork = (): number => size === 1 ? 100 : 200
    balancer.add({
      id: id as ActorId,
      name: '',
      canMove: () => true,
      size: () => size,
      hasBacklog: () => size > 1,
      takeWork,
      move
    }, true)
  }
  board.publish(1, 0, 0)
  balancer.measure(1, true)
  const large: number[] = []
  for (; moving.length > 0; await new Promise(setImmediate)) {
    large.push(moving.filter(({ size }) => size > 1).length)
    for (const { end } of moving.splice(0)) end()
  }
  t.same(large, [1, 1, 1])
})

t.test('a slow plan keeps its locks, and begins no move after a minute', async t => {
  const board = new LoadBoard(createLoadBoard(2), 2)
  let now = 0
  const balancer = new Balancer({ thread: 0, board, now: () => now, onShed: () => {} })
  const ends: Array<() => void> = []
  const move = async (): Promise<void> => await new Promise(resolve => ends.push(resolve))
  const traits = { name: '', canMove: () => true, size: () => 1, hasBacklog: () => false, takeWork: () => 200, move }
  for (let id = 0; id < 8; id++) balancer.add({ id: id as ActorId, ...traits }, true)
  const endMoveAt = async (endsAt: number): Promise<void> => {
    for (; now < endsAt; now += 1000) {
      board.publish(1, 0, now)
      balancer.measure(1, true)
    }
    t.notOk(board.tryLock(1), 'the target is still locked')
    ends.at(-1)!()
    await new Promise(setImmediate)
  }
  await endMoveAt(40_000)
  t.equal(ends.length, 2)
  await endMoveAt(80_000)
  t.equal(ends.length, 2)
  await endMoveAt(85_000)
  t.equal(ends.length, 4, 'a new plan has begun')
})
