// own process: it changes the modules that the process loads
/** Tests the events on the SDK's diagnostics channels, in a process without OpenTelemetry. */
import { execFile } from 'node:child_process'
import { channel, tracingChannel } from 'node:diagnostics_channel'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import {
  type CommitEvent,
  type ConnectionEvent,
  type FailureEvent,
  type ProcessEvent,
  type RequestRetryEvent,
  RingMQ,
  RingMQError,
  type SendEvent
} from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { group, openNumbers, put, valuesOf } from '../consumer-kit.ts'
import { closedAddresses } from '../kit.ts'
import { run } from '../retries/kit.ts'

/** The events of a channel, until the test ends. */
function heard<E> (t: Test, name: string): E[] {
  const events: E[] = []
  const listen = (event: unknown): void => {
    events.push(event as E)
  }
  const told = channel(name)
  told.subscribe(listen)
  t.teardown(() => told.unsubscribe(listen))
  return events
}

/** The events of operations that have ended, well or not. */
function ended<E extends object> (t: Test, name: string): E[] {
  const events: E[] = []
  const listeners = {
    asyncEnd: (event: E) => {
      events.push(event)
    }
  }
  const told = tracingChannel<E>(name)
  told.subscribe(listeners)
  t.teardown(() => told.unsubscribe(listeners))
  return events
}

t.test('calls that send, work on messages, and commits', async t => {
  const { client } = await openNumbers(t)
  const [sent, processed, committed] = [
    ended<SendEvent>(t, 'ringmq:send'),
    ended<ProcessEvent>(t, 'ringmq:process'),
    ended<CommitEvent>(t, 'ringmq:commit')
  ]
  const message = { topic: 'numbers', value: '1' }
  const result = await client.producer().send(message)
  await client.producer().sendBatch([message, message])
  await t.rejects(client.producer().send({ topic: 'numbers', value: Buffer.alloc(2 ** 21) }), RingMQError)
  t.match(sent, [
    { messages: [message], result },
    { messages: [message, message], result: [{ offset: 1 }, { offset: 2 }] },
    { error: { code: 'MESSAGE_TOO_LARGE' } }
  ])
  const failure = new Error('once')
  const stop = new AbortController()
  let attempts = 0
  await client.consumer(group).run(async messages => {
    if (++attempts === 1) throw failure
    if (messages.at(-1)!.offset === 2) stop.abort()
  }, { signal: stop.signal })
  t.equal(processed[0]!.error, failure)
  t.same(processed.slice(1).flatMap(({ messages }) => valuesOf(messages)), ['1', '1', '1'])
  t.match(committed.at(-1), {
    group: 'readers',
    offsets: [{ topic: 'numbers', partition: 0, offset: 3 }],
    error: undefined
  })
})

for (const mode of ['later', 'wait'] as const) {
  t.test(`messages that fail, with the mode ${mode}`, async t => {
    const { client, raw } = await openNumbers(t)
    const [retried, givenUp] = [
      heard<FailureEvent>(t, 'ringmq:message:retry'),
      heard<FailureEvent>(t, 'ringmq:message:dead-letter')
    ]
    await put(raw, ['a:1'])
    const error = new Error('no number')
    const { stop } = run(t, client, { ...group, retry: { mode, maxRetries: 1, initialDelay: 20 } }, () => {
      throw error
    })
    await until(() => givenUp.length === 1)
    await stop()
    const message = { topic: 'numbers', partition: 0, offset: 0, key: Buffer.from('a'), value: Buffer.from('a:1') }
    t.match(retried, [{ group: 'readers', message, attempts: 1, error, due: Date }])
    t.match(givenUp, [{ group: 'readers', message, attempts: 2, error, due: null }])
  })
}

t.test('connections, and requests that are sent again', async t => {
  const [opened, closed, retried] = [
    heard<ConnectionEvent>(t, 'ringmq:connection:open'),
    heard<ConnectionEvent>(t, 'ringmq:connection:close'),
    heard<RequestRetryEvent>(t, 'ringmq:request:retry')
  ]
  const { address } = await openBroker(t)
  const client = new RingMQ({ brokers: address })
  await client.producer().send({ topic: 'numbers', value: '1' })
  await client.close()
  t.match(opened[0], { address })
  t.same(closed, opened.map(({ address }) => ({ address, error: undefined })))
  const [nowhere] = await closedAddresses(1)
  const lost = new RingMQ({ brokers: `127.0.0.1:${nowhere!.port}`, timeout: 300 })
  await t.rejects(lost.producer().send({ topic: 'numbers', value: '1' }), { code: 'ECONNREFUSED' })
  await lost.close()
  t.match(closed.at(-1), { address: `127.0.0.1:${nowhere!.port}`, error: { code: 'ECONNREFUSED' } })
  t.match(retried.at(-1), { error: { code: 'ECONNREFUSED' } })
})

t.test('without @opentelemetry/api nothing is missing', async t => {
  const { address } = await openBroker(t)
  const program = `
    import { registerHooks } from 'node:module'
    registerHooks({ resolve (name, context, next) { if (name.startsWith('@opentelemetry/')) throw new Error('not installed'); return next(name, context) } })
    const { RingMQ } = await import('${pathToFileURL(join(import.meta.dirname, '../../../src/index.ts')).href}')
    await using client = new RingMQ({ brokers: '${address}' })
    const sent = []
    const send = async () => sent.push((await client.producer().send({ topic: 'numbers', value: '1' })).offset)
    await send()
    globalThis[Symbol.for('opentelemetry.js.api.1')] = { version: '1.9.0', trace: {} } // what an SDK does
    await send()
    await send()
    const stop = new AbortController()
    await client.consumer({ group: 'readers', topics: ['numbers'] }).forEach(({ offset }) => { if (offset === 2) stop.abort() }, { signal: stop.signal })
    console.log(sent.join())`
  const { stdout, stderr } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], {
    env: { ...process.env, NODE_OPTIONS: '' },
    timeout: 300_000
  })
  t.equal(stdout, '0,1,2\n')
  t.match(
    stderr,
    /^\(node:\d+\) RingMQWarning: messages are not traced, as the package @opentelemetry\/api cannot be loaded: not installed\n\(Use [^\n]+\n$/,
    'one warning, once there is an SDK'
  )
})
