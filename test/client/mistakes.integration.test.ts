/** Plausible mistakes in calls, and endings that are no failures: what the program is told about them. */
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { producerSettings } from '../../src/client/producer/producer-options.ts'
import { RingMQ } from '../../src/index.ts'
import { JobQueue, MemoryStorage, Task } from '../../src/jobs/index.ts'
import { until } from '../support/until.ts'
import { group, openNumbers } from './consumer-kit.ts'
import { openProxiedBroker } from './outage-kit.ts'
import { resetWarnings } from '../support/warnings.ts'

resetWarnings(t)

const message = { topic: 'numbers', value: '1' }

function warningsOf (t: Test): string[] {
  const warnings: string[] = []
  t.capture(process, 'emitWarning', (text: string) => {
    warnings.push(text)
  })
  return warnings
}

t.test('close refuses a bare duration, but not what a listener gets', async t => {
  const { client } = await openNumbers(t)
  for (const argument of ['SIGTERM', 0, new Event('abort')]) await client.consumer(group).close(argument as never)
  const refusal = { code: 'INVALID_ARGUMENT', message: /\{ timeout/ }
  await t.rejects(client.consumer(group).close('2s' as never), refusal)
  await t.rejects(client.close(2000 as never), refusal)
})

t.test('the durations of jobs that were probably meant in seconds are refused', async t => {
  await using queue = await new JobQueue().start()
  const refusal = (start: string) => ({ code: 'INVALID_ARGUMENT', message: new RegExp(`^${start} needs a unit`) })
  await t.rejects(queue.put('a', '', { ttr: 30 }), refusal('ttr: 30'))
  await t.rejects(queue.put('a', '', { keep: 3600 }), refusal('keep: 3600'))
  await t.rejects(queue.put('a', '', { keepFailed: 604_800 }), refusal('keepFailed: 604800'))
  await t.rejects(queue.setLimits('a', { rate: 5, per: 1 }), refusal('per: 1'))
  t.throws(() => new Task(queue, { topic: 'a', timeout: 999 }), refusal('timeout: 999'))
  await queue.put('a', '1', { ttr: 1000, keep: 60_000, keepFailed: '30ms' })
  const failure = new Promise(resolve => {
    new Task(queue, { topic: 'a', retries: 0, handler: (_, { postpone }) => postpone(900), onError: resolve }).start()
  })
  t.match(await failure, refusal('postpone: 900'))
})

t.test('a session timeout that the brokers refuse is named with the usual range', async t => {
  const { client } = await openNumbers(t)
  const running = client.consumer({ ...group, sessionTimeout: 30, retries: 0 }).forEach(() => {})
  await t.rejects(running, { code: 'INVALID_SESSION_TIMEOUT', message: /reject 30 ms.*'6s' to '30m'/ })
})

t.test('sizes can be text', async t => {
  const settings = producerSettings({ batchBytes: '2MB', compressionThreshold: '2KiB' })
  t.match(settings, { batchBytes: 2_000_000, compressionThreshold: 2048 })
  t.throws(() => producerSettings({ batchBytes: '2GB' }), { code: 'INVALID_ARGUMENT' })
  await using queue = await new JobQueue({ storage: new MemoryStorage({ bytesMax: '1KB' }) }).start()
  await t.rejects(queue.put('a', 'x'.repeat(2000)), { code: 'QUEUE_FULL', message: /1000 bytes/ })
})

t.test('a handler that the timeout of a stop interrupts is not printed as a failure', async t => {
  await using queue = await new JobQueue().start()
  const printed = t.capture(console, 'error', () => {})
  const { promise: begun, resolve: begin } = Promise.withResolvers<void>()
  const task = new Task<void>(queue, {
    topic: 'a',
    handler: async (_, { cutoff }) => await Promise.all([sleep(600_000, undefined, { signal: cutoff }), begin()])
  })
  task.start()
  const id = await task.put()
  await begun
  await task.close({ timeout: 0 })
  t.same(printed.args(), [[`job ${id} of a was interrupted by the timeout of a stop, and will run again`]])
})

for (const kind of ['consumer', 'retryingConsumer'] as const) {
  t.test(`a ${kind} that stops during an outage says that its work will come again`, async t => {
    const { proxy } = await openProxiedBroker(t)
    const client = new RingMQ({ brokers: [proxy.address] })
    await client.producer().send(message)
    const warnings = warningsOf(t)
    const { promise: handled, resolve: handle } = Promise.withResolvers<void>()
    const running = client[kind]({ ...group, onError: undefined }).forEach(() => handle(proxy.goAway()))
    await handled
    await Promise.all([client.close({ timeout: 50 }), running])
    await until(() => warnings.length > 0)
    t.match(warnings, [/^group readers: the consumer has stopped, but its finished work was not committed/])
  })
}
