/** A program without types that uses a removed name fails before it changes anything, and learns the replacement. */
import t from 'tap'
import { RingMQ } from '../../src/index.ts'
import { BrokerStorage, Task } from '../../src/jobs/index.ts'
import { openBroker } from '../broker/kit.ts'
import { runHere } from '../cli/in-process.ts'
import { apiOf } from '../console/api/kit.ts'
import { until } from '../support/until.ts'

const { address } = await openBroker(t, { httpConsole: 'auto' })
const client = new RingMQ({ brokers: address })
t.teardown(async () => await client.close())
const topic = 'orders'
await client.admin().createTopic({ name: topic })
const [sdk, producer, delayed, queue]: any[] = [client, client.producer(), client.delayedProducer(), client.jobs()]
const task: any = new Task(queue, { topic })
const message = { topic, value: 'x' }
const job = { topic, body: 'x', uniqueId: 'a' }
const group = { group: 'g', topics: [topic] }

const calls: Array<[replacement: string, call: () => unknown]> = [
  ['timeout', () => new RingMQ({ brokers: address, timeoutMs: 5000 } as never)],
  ['timeout', () => new BrokerStorage({ brokers: address, timeoutMs: 5000 } as never)],
  ['retries', () => sdk.shareConsumer({ ...group, maxRetries: 1 })],
  ['backOff', () => sdk.shareConsumer({ ...group, retryDelay: '1s' })],
  ['idempotencyKey', () => queue.put(topic, 'x', { uniqueId: 'a' })],
  ['idempotencyKey', () => queue.add(topic, 'x', { uniqueId: 'a' })],
  ['idempotencyKey', () => queue.putBatch([job])],
  ['idempotencyKey', () => queue.putFlow(job)],
  ['idempotencyKey', () => queue.cancel({ topic, uniqueId: 'a' })],
  ['idempotencyKey', () => task.put('x', { uniqueId: 'a' })],
  ['idempotencyKey', () => task.putBatch([{ value: 'x', uniqueId: 'a' }])],
  ['idempotencyKey', () => task.putFlow('x', { uniqueId: 'a' })],
  ['idempotencyKey', () => task.cancel({ uniqueId: 'a' })],
  ['delayName', () => delayed.produceDelayedAfter(message, '1h', { ownId: 'a' })],
  ['delayName', () => delayed.produceDelayedAfter({ ...message, ownId: 'a' }, '1h')],
  ['delayName', () => delayed.cancel({ topic, ownId: 'a' })],
  ['delayName', () => delayed.produceDelayedAfter(message, '1h', { idempotencyKey: 'a' })],
  ['delayName', () => delayed.query({ topic, idempotencyKey: 'a' })],
  ['delayName', () => delayed.cancelNamed({ topic, idempotencyKey: 'a' })],
  ['delayName', () => producer.send({ ...message, delay: '1h', idempotencyKey: 'a', replace: true })],
  ['key', () => producer.send({ ...message, delay: '1h', partitionBy: 'a' })],
  ['delayName', () => producer.send({ ...message, delay: '1h', ownId: 'a' })]
]

const commands: Array<[replacement: string, line: string]> = [
  ['--delay', 'produce orders x --after 1h'],
  ['--delay', 'jobs put orders x --after=1h'],
  ['--delay-name', 'delay send orders x --delay 1h --own-id a'],
  ['--delay-name', 'delay cancel --topic orders --idempotency-key a'],
  ['--key', 'delay send orders x --delay 1h --partition-by a'],
  ['--idempotency-key', 'jobs put orders x --own-id a'],
  ['--client-threads', 'bench produce --duration 1s --threads 1']
]

const requests: Array<[replacement: string, line: string, body?: string | object]> = [
  ['idempotencyKey', 'POST /tubes/orders/jobs?ownId=a', 'x'],
  ['idempotencyKey', 'POST /flows', { tube: topic, body: 'x', ownId: 'a' }],
  ['idempotency-keys', 'GET /tubes/orders/own-ids/a'],
  ['idempotency-keys', 'POST /tubes/orders/own-ids/a/cancel'],
  ['delayName', 'POST /topics/orders/messages?delay=1h&ownId=a', 'x'],
  ['delayName', 'POST /topics/orders/messages/batch', { messages: [{ value: 'x', delay: '1h', ownId: 'a' }] }],
  ['key', 'POST /topics/orders/messages?delay=1h&partitionBy=a', 'x'],
  ['name:', 'DELETE /topics/orders/delayed/own:a']
]

t.test('a removed option, field, flag or route is an error that names its replacement', async t => {
  for (const [replacement, call] of calls) {
    const message = new RegExp(`\\b${replacement}\\b`)
    await t.rejects(async () => await call(), { code: 'INVALID_ARGUMENT', message }, String(call))
  }
  for (const [replacement, line] of commands) {
    const result = await runHere(t, [...line.split(' '), '--broker', address])
    t.match(result, { code: 2, stderr: `Did you mean ${replacement}?` }, line)
  }
  for (const [replacement, line, body] of requests) {
    t.match(await apiOf(address)(line, body), { status: 400, json: { detail: replacement } }, line)
  }
  t.same((await client.reader({ topic }).fetch({ partition: 0, offset: 0 })).messages, [], 'no message is stored')
  t.equal((await delayed.stats({ topic })).total, 0, 'no delayed message is stored')
  t.equal(await queue.put(topic, 'x'), 1, 'no job is stored')
})

t.test('a task whose handler reads signal stops, names cutoff, and uses up no retry', async t => {
  const errors: unknown[] = []
  const handler = (_: unknown, { signal }: any): unknown => signal
  await using worker = new Task(queue, { topic: 'mails', handler, retries: 0, onError: error => errors.push(error) })
  await worker.putBatch([{ value: 'x' }, { value: 'y' }])
  worker.start()
  await until(async () => errors.length > 0 && (await queue.stats('mails')).ready === 2)
  t.match(errors, [{ code: 'INVALID_ARGUMENT', message: /has stopped.*no signal; use cutoff/ }])
  t.throws(() => worker.start(), { code: 'CLOSED' })
})
