// own process: it expects warnings, some of which a process gives only once
/** The scheduler keeps its delays within the range of Node.js's timers. */
import t from 'tap'
import { nodeScheduler } from '../../src/runtime/actors/scheduler.ts'

t.test('a deadline in the past fires, a distant one does not, and neither causes a warning', async t => {
  const warnings = t.capture(process, 'emitWarning')
  const cancel = nodeScheduler.later(2 ** 40, () => t.fail('the distant timer has fired'))
  await new Promise<void>(resolve => nodeScheduler.later(-5, resolve))
  cancel()
  t.same(warnings(), [])
})
