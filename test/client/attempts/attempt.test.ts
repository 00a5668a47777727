/** The signals, the timer and the reports that tasks, share consumers and retrying consumers have in common. */
import { getEventListeners } from 'node:events'
import { mock } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { inspect } from 'node:util'
import t, { type Test } from 'tap'
import type { MessageContext } from '../../../src/client/attempts/contexts.ts'
import { type GroupListeners, MessageAttempt, runnerOf } from '../../../src/client/attempts/message-attempt.ts'
import { checkedBackOff } from '../../../src/client/attempts/retry-rules.ts'
import type { SharedMessage } from '../../../src/client/share/share-handler.ts'
import { resetWarnings } from '../../support/warnings.ts'

resetWarnings(t)

const message = { topic: 'mail' } as SharedMessage
const limit = { timeoutMs: 600_000, graceMs: 30_000 }
const backOffMs = 10_000
const never = (): Promise<never> => new Promise(() => {})
const timerCount = (): number => process.getActiveResourcesInfo().filter(name => name === 'Timeout').length

/** Starts a handler that hangs. */
function start (t: Test, onGiveUp?: GroupListeners['onGiveUp'], postponements = 0) {
  mock.timers.enable({ apis: ['setTimeout', 'Date'] })
  const calls = t.capture(process, 'emitWarning')
  const errors: unknown[] = []
  const expiry = new AbortController()
  const rules = { retries: 3, waits: checkedBackOff(backOffMs, 30) }
  const runner = runnerOf({ group: 'g', onError: error => errors.push(error), onGiveUp }, rules, expiry.signal)
  const attempt = new MessageAttempt({ runner, limit, refuse: () => {} }, postponements)
  let context!: MessageContext
  const ended = attempt.run((_, given) => (context = given) && never(), message) as Promise<void>
  t.teardown(() => {
    attempt.end()
    mock.timers.reset()
  })
  const aborted = (): string[] => (['signal', 'cutoff'] as const).filter(name => attempt.isAborted(name))
  const warnings = (): string[] => calls().map(({ args }) => String(args[0]))
  return { runner, attempt, context, ended, aborted, errors, expiry, warnings }
}

t.test('a graceful stop leaves cutoff alone, and abandonment aborts it', async t => {
  const { attempt, aborted } = start(t)
  attempt.interrupt()
  t.same(aborted(), ['signal'])
  attempt.abandon()
  t.same(aborted(), ['signal', 'cutoff'])
})

t.test('the timeout aborts cutoff, even during a stop, and the grace period ends the wait', async t => {
  const { attempt, context, aborted, ended } = start(t)
  attempt.interrupt()
  mock.timers.tick(limit.timeoutMs)
  t.same(aborted(), ['signal', 'cutoff'])
  t.equal(context.cutoff.reason.code, 'TIMEOUT')
  mock.timers.tick(limit.graceMs)
  await t.rejects(ended, { code: 'TIMEOUT', message: /ignored its signal/ })
})

t.test('an attempt that has ended has no timer, and its signals are detached', async t => {
  const { attempt, aborted } = start(t)
  const before = timerCount()
  attempt.end()
  t.equal(timerCount(), before - 1)
  attempt.abandon()
  t.same(aborted(), [])
})

t.test('cutoff is detached while the outcome is stored', async t => {
  const { attempt, context } = start(t)
  attempt.postponedMs()
  attempt.abandon()
  t.notOk(context.cutoff.aborted)
})

const copies: Record<string, (context: MessageContext) => MessageContext> = {
  spread: context => ({ ...context }),
  inherited: context => Object.create(context),
  frozen: context => Object.freeze(context)
}
for (const [name, copy] of Object.entries(copies)) {
  t.test(`a context that is ${name} has its cutoff`, async t => {
    const { attempt, context } = start(t)
    t.equal(copy(context).cutoff, attempt.signalOf('cutoff'))
  })
}

t.test('a printed context shows its unread cutoff as a signal', async t => {
  t.match(inspect(start(t).context), /cutoff: \[AbortSignal\]/)
})

t.test('postpone without a delay waits for a back-off that doubles', async t => {
  const { attempt, context } = start(t, undefined, 1)
  await context.postpone()
  t.ok(attempt.postponedMs()! >= 2 * backOffMs)
})

t.test('postpone is refused after its handler has ended', async t => {
  const { attempt, context } = start(t)
  attempt.postponedMs()
  t.throws(() => context.postpone('1s'), { code: 'INVALID_ARGUMENT', message: /after its handler had ended/ })
})

t.test('a handler that keeps postponing by 0 is slowed down', async t => {
  const { attempt, context } = start(t, undefined, 100)
  await context.postpone(Number(null))
  t.ok(attempt.postponedMs()! > 0)
})

t.test('a consumer refuses holdKey and other options', async t => {
  const { attempt, context } = start(t)
  const postpone = context.postpone as (delay: string, options: object) => Promise<void>
  t.throws(() => postpone('1h', { holdKey: true }), { code: 'INVALID_ARGUMENT', message: /holdKey/ })
  t.throws(() => postpone('1s', { holdkey: true }), { code: 'INVALID_ARGUMENT', message: /no option holdkey/ })
  t.equal(attempt.postponedMs(), undefined)
})

t.test('failures cause one warning a minute', async t => {
  const { runner, warnings } = start(t)
  for (const text of ['first', 'second', 'third']) runner.warnOfFailure('mail', new Error(text))
  t.same(warnings(), ['group g has failed to process a message of mail: Error: first'])
  mock.timers.tick(60_000)
  runner.warnOfFailure('mail', new Error('fourth'))
  t.match(warnings(), [/\(3 failures since the last warning\): Error: fourth/])
})

t.test('onGiveUp gets an Error when crashes have left only a text', async t => {
  const given: unknown[] = []
  start(t, error => given.push(error)).runner.gaveUp('consumers crashed', message)
  t.same(given.map(String), ['Error: consumers crashed'])
})

t.test('an onGiveUp that fails is reported, and leaves no listener', async t => {
  const { runner, errors, expiry } = start(t, error => Promise.reject(error))
  runner.gaveUp(new Error('oops'), message)
  await runner.listenersEnded
  t.match(errors, [{ code: 'LISTENER_FAILED', message: /onGiveUp of group g threw: Error: oops/ }])
  t.same(getEventListeners(expiry.signal, 'abort'), [])
})

t.test('a stop waits for an onGiveUp that hangs until close times out', async t => {
  const { runner, expiry } = start(t, never)
  runner.gaveUp(new Error('oops'), message)
  t.equal(await Promise.race([runner.listenersEnded, nextTurn('waits')]), 'waits')
  expiry.abort()
  t.not(await Promise.race([runner.listenersEnded, nextTurn('waits')]), 'waits')
})
