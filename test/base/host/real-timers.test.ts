// own process: it fakes the timers before the module under test is loaded
import { syncBuiltinESMExports } from 'node:module'
import { mock } from 'node:test'
import t from 'tap'

mock.timers.enable({ apis: ['setTimeout', 'setInterval'] })
syncBuiltinESMExports()
const { realDelay, realTimers } = await import('../../../src/base/host/real-timers.ts')
mock.timers.reset()

t.test('a timeout fires with its arguments although nobody advances the fakes, unless it was cleared', async t => {
  const fired: string[] = []
  const note = (name: string): number => fired.push(name)
  realTimers.clearTimeout(realTimers.setTimeout(note, 1, 'cleared'))
  realTimers.setTimeout(note, 1, 'refreshed').refresh()
  realTimers.setTimeout(note, 1, 'unreferenced').unref()
  await new Promise(resolve => realTimers.setTimeout(resolve, 1))
  t.same(fired, ['refreshed', 'unreferenced'])
})

t.test('an interval repeats until it is cleared', async t => {
  const [wanted, ended] = [3, Promise.withResolvers<void>()]
  let count = 0
  const interval = realTimers.setInterval(() => {
    if (++count === wanted) ended.resolve(realTimers.clearInterval(interval))
  }, 1)
  await ended.promise
  await realDelay(10)
  t.equal(count, wanted)
})
