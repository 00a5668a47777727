/** The limits of isolating a stalled job. What tasks do with it is in tasks/stalls.integration.test.ts. */
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { Isolation } from '../../src/jobs/tasks/isolation.ts'
import { VirtualClock } from './virtual-clock.ts'

const never = new AbortController().signal

t.test('neither a long neighbour nor a long stalled job stalls the process for ever', async t => {
  const isolation = new Isolation(1, new VirtualClock())
  isolation.enter()
  const worker = isolation.enter()
  const { promise: ended, resolve: end } = Promise.withResolvers<void>()
  let isRunning = false
  const running = isolation.run(worker, 'last', never, async () => {
    isRunning = true
    await ended
  })
  t.strictSame([isolation.closed.aborted, isRunning], [true, false])
  await isolation.opened(never)
  t.strictSame([isolation.closed.aborted, isRunning], [false, true])
  t.equal(isolation.admits('last'), false, 'only stalled jobs must still wait')
  end()
  await running
  t.equal(isolation.admits('last'), true)
})

t.test('a stop ends the waits', async t => {
  const isolation = new Isolation(Infinity)
  const stopping = new AbortController()
  isolation.enter()
  const worker = isolation.enter()
  const waits = [isolation.run(worker, 'last', stopping.signal, async () => {}), isolation.opened(stopping.signal)]
  stopping.abort()
  await Promise.all(waits)
  t.equal(isolation.closed.aborted, false)
})

t.test('a neighbour that has outlasted the wait of one stalled job does not hold up the next', async t => {
  const isolation = new Isolation(1, new VirtualClock())
  isolation.enter()
  const worker = isolation.enter()
  await isolation.run(worker, 'last', never, async () => {})
  let isRunning = false
  const running = isolation.run(worker, 'last', never, async () => {
    isRunning = true
  })
  t.equal(isRunning, true)
  await running
})

t.test('after stalled jobs have held the other jobs back for a whole phase, those get as much time', async t => {
  const clock = new VirtualClock()
  const isolation = new Isolation(60_000, clock)
  const worker = isolation.enter()
  let runs = 0
  for (; isolation.admits('last') && runs < 100; runs++) {
    await isolation.run(worker, 'last', never, async () => clock.advance(5000))
  }
  t.equal(runs, 12)
  clock.advance(59_999)
  t.strictSame([isolation.closed.aborted, isolation.admits('last')], [false, false])
  clock.advance(1)
  t.equal(isolation.admits('last'), true)
})

t.test('a suspect excludes other suspects, and a last chance excludes every stalled job', async t => {
  const kinds = ['stalled', 'suspect', 'last'] as const
  const admitted: Record<string, string[]> = {}
  for (const kind of kinds) {
    const isolation = new Isolation(60_000)
    await isolation.run(isolation.enter(), kind, never, async () => {
      admitted[kind] = kinds.filter(other => isolation.admits(other))
      t.equal(isolation.closed.aborted, kind === 'last')
    })
  }
  t.strictSame(admitted, { stalled: ['stalled', 'suspect'], suspect: ['stalled'], last: [] })
})

t.test('a stalled job does not start while a crash would count against a job that is being postponed', async t => {
  const isolation = new Isolation(60_000)
  const events: string[] = []
  const running = isolation.run(isolation.enter(), 'stalled', never, async () => {
    events.push('started')
  })
  await isolation.postpone(async () => {
    await sleep(100)
    events.push('postponed')
  })
  await running
  t.strictSame(events, ['postponed', 'started'])
})
