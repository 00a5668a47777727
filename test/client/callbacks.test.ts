import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { guarded } from '../../src/client/callbacks.ts'

t.test('what a listener throws or rejects with is reported, and its caller goes on', async t => {
  const reported: unknown[] = []
  const report = (failure: unknown): void => {
    reported.push(failure)
  }
  guarded((text: string) => {
    throw new Error(text)
  }, report)('thrown')
  guarded(async (text: string) => {
    throw new Error(text)
  }, report)('rejected')
  guarded(() => 'a result', report)()
  await setImmediate()
  t.match(reported, [{ message: 'thrown' }, { message: 'rejected' }])
  t.equal(reported.length, 2)
})

t.test('by default the failure is printed', async t => {
  const printed = t.capture(console, 'error')
  guarded(() => {
    throw new Error('no')
  })()
  t.match(printed.args(), [[/callback/, { message: 'no' }]])
})
