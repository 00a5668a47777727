// own process: it collects garbage
/** The signals that outlast an attempt fire if anything can notice that, and otherwise hold no memory. */
import { getEventListeners } from 'node:events'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import t from 'tap'
import type { MessageContext } from '../../../src/client/attempts/contexts.ts'
import { MessageAttempt, type MessageRules } from '../../../src/client/attempts/message-attempt.ts'
import type { SharedMessage } from '../../../src/client/share/share-handler.ts'
import { until } from '../../support/until.ts'

setFlagsFromString('--expose-gc')
const gc = runInNewContext('gc') as () => void
const collect = async (): Promise<void> => await nextTurn().then(() => gc())

/** Runs a handler to its end, in a partition whose signals are both `source`. */
function finish<T> (source: AbortSignal, handler: (context: MessageContext) => T): T {
  const attempt = new MessageAttempt({} as MessageRules, 0)
  const result = attempt.run((_, context) => handler(context), {} as SharedMessage)
  attempt.handOver({ signal: source, abandoned: source })
  return result as T
}

for (const name of ['signal', 'abandoned'] as const) {
  t.test(`${name} fires after its handler has ended`, async t => {
    const stop = new AbortController()
    const fired: string[] = []
    const listen = (signal: AbortSignal, how: string): void => signal.addEventListener('abort', () => fired.push(how))
    finish(stop.signal, context => listen(context[name], 'directly'))
    finish(stop.signal, context => listen(AbortSignal.any([context[name]]), 'combined'))
    listen(finish(stop.signal, context => context[name]), 'listened to later')
    listen(finish(stop.signal, context => context)[name], 'read later')
    const polled = finish(stop.signal, context => context[name])
    const unread = finish(stop.signal, context => context)
    await collect()
    stop.abort('stop')
    t.same(fired, ['directly', 'combined', 'listened to later', 'read later'])
    t.equal(polled.reason, 'stop')
    t.equal(unread[name].reason, 'stop')
    t.notOk(unread.cutoff.aborted)
  })
}

t.test('a signal without a listener is freed, and leaves none on its source', async t => {
  const { signal: source } = new AbortController()
  const reference = finish(source, ({ signal }) => new WeakRef(signal))
  await collect()
  t.equal(reference.deref(), undefined)
  await until(() => getEventListeners(source, 'abort').length === 0)
})

t.test('signals whose listeners are removed later do not pile up', async t => {
  const { signal: source } = new AbortController()
  const listener = (): void => {}
  const references = Array.from({ length: 3000 }, () => {
    const signal = finish(source, context => context.signal)
    signal.addEventListener('abort', listener)
    signal.removeEventListener('abort', listener)
    return new WeakRef(signal)
  })
  await collect()
  t.ok(references.filter(one => one.deref() !== undefined).length <= 1024)
  t.notOk(source.aborted)
})
