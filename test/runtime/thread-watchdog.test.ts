// own process: it fakes the timers
/** The watchdog tells a thread that hangs from one that waits for a core. */
import { existsSync } from 'node:fs'
import { mock } from 'node:test'
import t from 'tap'
import { systemClock } from '../../src/base/clock.ts'
import { realTimers } from '../../src/base/host/real-timers.ts'
import { ownTaskId, type ThreadTimes, threadTimes } from '../../src/runtime/threads/thread-times.ts'
import { ThreadWatchdog } from '../../src/runtime/threads/thread-watchdog.ts'
import type { Thread } from '../../src/runtime/threads/thread.ts'

/** Returns the seconds after which a thread without a beat is reported, with checks `gapsMs` apart in turn. */
function secondsToReport (timesAt: (nowMs: number) => ThreadTimes | undefined, gapsMs = [1000]): number | undefined {
  let nowMs = 0
  const reported: number[] = []
  const thread = { beat: 1, readTimes: () => timesAt(nowMs) } as Thread
  mock.timers.enable({ apis: ['setInterval'] })
  mock.method(realTimers, 'setInterval', setInterval)
  mock.method(realTimers, 'clearInterval', clearInterval)
  mock.method(systemClock, 'monotonicMs', () => nowMs)
  const watchdog = new ThreadWatchdog({
    silentMs: 5000,
    threads: () => [thread],
    onEvent: () => {},
    onSilent: () => reported.push(nowMs / 1000)
  })
  for (let check = 0; nowMs < 100_000; nowMs += gapsMs[check++ % gapsMs.length]!) mock.timers.tick(1000)
  watchdog.close()
  mock.reset()
  return reported[0]
}

t.test('time in which a thread waits for a core is no silence, up to a bound', async t => {
  t.equal(secondsToReport(() => undefined), 60, 'the system does not tell')
  t.equal(secondsToReport(now => ({ isRunnable: true, ranMs: now, waitedMs: 0 })), 5, 'it spins')
  t.equal(secondsToReport(() => ({ isRunnable: false, ranMs: 1, waitedMs: 0 })), 5, 'it is blocked')
  t.equal(secondsToReport(now => ({ isRunnable: true, ranMs: now / 10, waitedMs: 0 })), 41, 'it gets a tenth of a core')
  t.equal(secondsToReport(now => ({ isRunnable: false, ranMs: 1, waitedMs: now / 2 })), 9, 'it waits half of the time')
  t.equal(secondsToReport(() => ({ isRunnable: true, ranMs: 1, waitedMs: 0 })), 60, 'it never runs')
})

t.test('stalls of the watchdog itself neither count as silence nor hide it', async t => {
  t.equal(secondsToReport(() => ({ isRunnable: false, ranMs: 1, waitedMs: 0 }), [1000, 1000, 10_000]), 25)
})

t.test('the kernel reports this thread as running', { skip: !existsSync('/proc/self/schedstat') }, async t => {
  t.match(threadTimes(ownTaskId()), { isRunnable: true })
  t.equal(threadTimes(0), undefined)
})
