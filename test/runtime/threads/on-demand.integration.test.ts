/** Threads that start beside running ones: whatever becomes of them, the others go on. */
import t, { type Test } from 'tap'
import type { ThreadIndex } from '../../../src/base/ids.ts'
import type { RuntimeEvent } from '../../../src/runtime/runtime-event.ts'
import { Supervisor, type SupervisorOptions } from '../../../src/runtime/threads/supervisor.ts'
import { until } from '../../support/until.ts'
import { type FloodSpec, post, reached } from './program.ts'

const [gate, arrivals] = [60, 61]

/** Two threads run, and an actor on one keeps asking an actor on the other. */
async function start (t: Test, options: Partial<SupervisorOptions> = {}) {
  const board = new Int32Array(new SharedArrayBuffer(256))
  const events: RuntimeEvent[] = []
  const supervisor = await Supervisor.start({
    threads: 5,
    firstThreads: 2,
    program: new URL('hesitant-thread.ts', import.meta.url),
    init: { board: board.buffer },
    gateway: { type: 'network' },
    silentMs: 60_000,
    demandMs: 60_000,
    demandPauseMs: 1,
    onEvent: event => events.push(event),
    ...options
  })
  t.teardown(async () => await supervisor.close())
  const target = await supervisor.place('echo', { type: 'echo' }, 1 as ThreadIndex)
  const words = { responses: 0, errors: 1, undelivered: 2 }
  const flood: FloodSpec = {
    type: 'flood',
    target,
    count: 1e6,
    sizeMax: 600,
    seed: 1,
    window: 8,
    pauses: 0.5,
    retry: true,
    ...words
  }
  await supervisor.place('flood', flood, 0 as ThreadIndex)
  /** Returns the thread on which the actor answers after the move. */
  const move = async (to: number): Promise<number | undefined> => {
    await supervisor.move('echo', to as ThreadIndex)
    await reached(board, words.responses, board[words.responses]! + 20)
    t.equal(board[words.errors], 0)
    return supervisor.threadOf('echo')
  }
  const running = async (): Promise<number[]> => (await supervisor.stats()).map(({ thread }) => thread)
  return { supervisor, board, move, running, events, kinds: () => events.map(({ kind }) => kind) }
}

t.test('threads start together while an actor moves, and each can reach all others', async t => {
  const { supervisor, move, running, kinds } = await start(t)
  t.same([await running(), await move(4)], [[0, 1], 1])
  const starts = Promise.all([supervisor.startThreads(5, 5), supervisor.startThreads(4, 1)])
  for (let round = 0; kinds().length < 3; round++) await move(round % 2)
  await starts
  t.same(kinds(), ['thread-started', 'thread-started', 'thread-started'])
  for (const to of [2, 3, 4]) t.equal(await move(to), to)
  await supervisor.move('flood', 3 as ThreadIndex)
  t.equal(await move(2), 2)
})

t.test('a thread is slow to start: nothing is placed on it, and no move or caller waits for it', async t => {
  const { supervisor, board, move, running, kinds } = await start(t, { demandMs: 10 })
  board[gate] = 1
  await supervisor.startThreads(3, 1)
  await reached(board, arrivals, 1)
  for (const name of 'abcd') await supervisor.place(name, { type: 'echo' })
  t.ok([...'abcd'].every(name => supervisor.threadOf(name)! < 2))
  t.same([await move(2), await move(0), kinds()], [1, 0, []])
  post(board, gate, -1)
  await until(async () => (await running()).length === 3)
  t.equal(await move(2), 2)
})

t.test('a later thread is quicker than an earlier one: it runs only after that, and not if that fails', async t => {
  const { supervisor, board, running, events } = await start(t, { demandMs: 1000 })
  board[gate] = 1
  await supervisor.startThreads(4, 2)
  await reached(board, arrivals, 1)
  t.same(await running(), [0, 1])
  post(board, gate, 1)
  await until(() => events.length > 0)
  t.same(await running(), [0, 1])
  board[gate] = 0
  await until(async () => await supervisor.startThreads(4, 2).then(running).then(({ length }) => length === 4))
  t.match(events.filter(({ kind }) => kind === 'thread-started'), [{ thread: 2 }, { thread: 3 }])
})

t.test('a thread fails to start: no other is replaced, and a later demand starts it', async t => {
  const { supervisor, board, move, running, events } = await start(t)
  board[gate] = 2
  await supervisor.startThreads(3, 1)
  t.same(events, [{ kind: 'thread-not-started', thread: 2, reason: 'no luck' }])
  t.same([await running(), await move(0)], [[0, 1], 0])
  board[gate] = 0
  await until(async () => await supervisor.startThreads(3, 1).then(running).then(({ length }) => length === 3))
  t.equal(await move(2), 2)
})

t.test('the files are replaced while a thread loads them: it opens nothing, and is not tried again at once', async t => {
  let checks = 0
  const checkStart = (): void => {
    if (++checks > 1) throw new Error('another version')
  }
  const { supervisor, board, running, kinds } = await start(t, { checkStart, demandPauseMs: 600_000 })
  for (const count of [3, 5]) await supervisor.startThreads(count, 1)
  t.same([await running(), board[arrivals], checks, kinds()], [[0, 1], 0, 2, ['thread-not-started']])
})

t.test('the stop is clean, although a thread is starting and others never have', async t => {
  const { supervisor, board, kinds } = await start(t)
  board[gate] = 1
  const starting = supervisor.startThreads(3, 1)
  await reached(board, arrivals, 1)
  t.ok(await supervisor.close())
  await starting
  t.notOk(kinds().some(kind => kind.startsWith('thread-')))
})
