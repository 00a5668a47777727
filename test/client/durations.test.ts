/** The warning for waits without a unit. */
import t from 'tap'
import { checkedDelay, warnIfSeconds } from '../../src/client/durations.ts'
import { warned } from '../../src/client/warnings.ts'

t.test('a computed wait is not taken for seconds', async t => {
  const wait = 314.333251953125
  const warnings = t.capture(process, 'emitWarning')
  warned.clear()
  t.teardown(() => warned.clear())
  warnIfSeconds('postpone', wait)
  t.strictSame(warnings.args(), [])
  warnIfSeconds('postpone', Math.round(wait))
  t.match(warnings.args()[0]?.[0], /give a computed wait its unit/)
  t.equal(checkedDelay(`${wait}ms`), Math.round(wait), 'the advice works with a fraction too')
})
