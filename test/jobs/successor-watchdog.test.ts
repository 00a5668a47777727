/** A closed storage repairs no more debounced jobs. */
import t from 'tap'
import { realTimers } from '../../src/base/host/real-timers.ts'
import { SuccessorWatchdog } from '../../src/jobs/storage/successor-watchdog.ts'

t.test('a watchdog is stopped while it waits, and while it repairs', async t => {
  const started = t.capture(realTimers, 'setTimeout', realTimers.setTimeout)
  const cleared = t.capture(realTimers, 'clearTimeout', realTimers.clearTimeout)
  const repaired: string[] = []
  const watchdog = new SuccessorWatchdog(async topic => {
    repaired.push(topic)
    watchdog.stop()
    return true
  })
  watchdog.add('a')
  watchdog.stop()
  t.equal(cleared.calls[0]!.args[0], (started.calls[0] as { returned: unknown }).returned)
  for (const topic of ['b', 'c']) watchdog.add(topic)
  await (started.calls[1]!.args[0] as () => Promise<void>)()
  t.same(repaired, ['b'])
})
