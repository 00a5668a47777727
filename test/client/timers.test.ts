// own process: it fakes the timers
import { getEventListeners } from 'node:events'
import { mock } from 'node:test'
import t from 'tap'
import { programSleep, sleep, startProgramTimer, untilAborted } from '../../src/client/timers.ts'

t.test('a timer waits longer than Node.js can, and can be cancelled all the while', async t => {
  const dayMs = 86_400_000
  const fired: string[] = []
  mock.timers.enable({ apis: ['setTimeout'] })
  startProgramTimer(60 * dayMs, () => fired.push('long'))
  t.teardown(startProgramTimer(Infinity, () => fired.push('never')))
  const cancel = startProgramTimer(40 * dayMs, () => fired.push('cancelled'))
  const firedByDay = Array.from({ length: 70 }, (_, day) => {
    if (day === 30) cancel()
    mock.timers.tick(dayMs)
    return fired.length
  })
  mock.timers.reset()
  t.equal(firedByDay[58], 0)
  t.same(fired, ['long'])
})

t.test('a sleep ends at its time or its signal, and leaves no listener', async t => {
  const stop = new AbortController()
  await sleep(1, stop.signal)
  t.same(getEventListeners(stop.signal, 'abort'), [])
  const sleeping = sleep(Infinity, stop.signal)
  stop.abort()
  await t.resolves(sleeping)
  await t.resolves(sleep(Infinity, stop.signal))
})

t.test('untilAborted gives the outcome of work, or stops waiting for it', async t => {
  const stop = new AbortController()
  t.equal(await untilAborted(Promise.resolve(1), stop.signal), 1)
  await t.rejects(untilAborted(Promise.reject(new Error('no')), stop.signal), { message: 'no' })
  t.same(getEventListeners(stop.signal, 'abort'), [])
  const work = Promise.withResolvers<number>()
  const waiting = untilAborted(work.promise, stop.signal)
  stop.abort()
  t.equal(await waiting, undefined)
  t.equal(await untilAborted(work.promise, stop.signal), undefined)
  work.reject(new Error('a late failure is no unhandled rejection'))
})

t.test("a wait that outlives its fake timers ends in real time, and spares the next test's timers", async t => {
  mock.timers.enable({ apis: ['setTimeout'] })
  const waiting = programSleep(1)
  mock.timers.reset()
  mock.timers.enable({ apis: ['setTimeout'] })
  const next = mock.fn()
  setTimeout(next, 10)
  await waiting
  mock.timers.tick(10)
  mock.timers.reset()
  t.equal(next.mock.callCount(), 1)
})
