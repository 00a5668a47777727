/** How clients of each protocol meet a broker that is short of memory, and how they drain it. */
import { connect } from 'node:net'
import t, { type Test } from 'tap'
import { stateLimits } from '../../src/actors/common/state-memory.ts'
import { isOutage } from '../../src/client/consumer/failure-policy.ts'
import { RingMQ, startBroker } from '../../src/index.ts'
import { Task } from '../../src/jobs/index.ts'
import { type Fullness, MemoryBudget } from '../../src/runtime/memory-budget.ts'
import { ringmq } from '../cli/kit.ts'
import { LineClient } from '../net/beanstalk/line-client.ts'
import { Brokers } from '../support/brokers.ts'
import kafkajs from '../support/kafkajs.ts'
import { override } from '../support/override.ts'
import { until } from '../support/until.ts'

const backlog = 20
const shortage = /broker \S+ is short of memory; .* raise its memory limit/

/** Returns a function that sets the fullness of one of the brokers that then start on this thread. */
function injectFullness (t: Test): (fullness: Fullness, broker?: number) => void {
  override(t, stateLimits, { smallTableMax: 2, retriedMs: 0 })
  const budgets = new Set<MemoryBudget>()
  const { onFullness } = MemoryBudget.prototype
  t.capture(MemoryBudget.prototype, 'onFullness', function (this: MemoryBudget, listener: () => void) {
    budgets.add(this)
    return onFullness.call(this, listener)
  })
  return (value, broker = 0) => {
    Object.defineProperty([...budgets][broker], 'fullness', { value, configurable: true })
  }
}

async function open (t: Test) {
  const setFullness = injectFullness(t)
  const broker = await startBroker({ dataDir: 'memory', port: 0, loggingLevel: 'fatal' }, { runsHere: true })
  t.teardown(async () => await broker.close())
  const client = new RingMQ({ brokers: broker.address, timeout: '2m' })
  t.teardown(async () => await client.close())
  return { broker, client, setFullness }
}

t.test('new workers that retry and put follow-ups drain a queue beside a flood of the same client', async t => {
  const { broker, client, setFullness } = await open(t)
  const queue = client.jobs()
  const [failed, followUps] = [new Set<number>(), new Set<number>()]
  let floods = 0
  const task: Task<number> = new Task(queue, {
    topic: 'work',
    retries: 1,
    backOff: 1,
    onError: () => {},
    handler: async (number: number) => {
      if (number < 0) followUps.add(number)
      else if (failed.has(number)) await task.put(-number)
      else throw new Error(`failure ${failed.add(number).size}`)
    }
  })
  for (let number = 1; number <= backlog; number++) await task.put(number)
  for (let i = 0; i < backlog; i++) await task.put(0, { delay: '1d' })
  setFullness('critical')
  await t.rejects(task.put(0), { code: 'QUEUE_FULL', message: shortage })
  t.match((await ringmq(['jobs', 'put', 'work', '0', '--broker', broker.address])).stderr, shortage)
  t.match(await (await fetch(`http://${broker.address}/metrics`)).text(), /^ringmq_memory_refusals_total\S* 2$/m)

  task.start()
  await until(() => followUps.size > 0)
  await until(async () => {
    await task.put(0, { delay: '1d' }).then(() => floods++, () => {})
    return followUps.size === backlog
  })
  t.equal(floods, 0)
  setFullness('room')
  await t.resolves(task.put(0, { delay: '1d' }))
})

t.test('outcomes pass a put that waits for room, unless their handler has made it', async t => {
  const { client, setFullness } = await open(t)
  override(t, stateLimits, { retriedMs: Infinity, allowance: 0 })
  const queue = client.jobs()
  const ids = await queue.putBatch(Array(backlog).fill({ topic: 'work', body: '0', keep: '1h' }))
  const job = (await queue.reserve('work'))!
  setFullness('full')
  let stored = 0
  const puts = [queue.put('work', '0', { delay: '1d' }).then(() => stored++)]
  await t.resolves(queue.complete(job), 'an outcome that began to wait before the refusal')
  const task = new Task(queue, {
    topic: 'work',
    concurrency: 2,
    handler: (_, { job: { id } }) => {
      if (id === ids[1]) puts.push(queue.put('next', '').then(() => stored++))
    }
  })
  const completed: number[] = []
  task.on('completed', () => completed.push(stored)).start()
  await until(() => completed.length >= backlog - 2)
  setFullness('room')
  await Promise.all(puts)
  await until(() => completed.length === backlog - 1)
  t.same(completed, [...Array(backlog - 2).fill(0), puts.length])
})

t.test('a new consumer creates its topics, retries and writes dead letters, while delays are refused', async t => {
  const { client, setFullness } = await open(t)
  await client.admin().createTopic({ name: 'orders', partitions: 1 })
  const producer = client.producer()
  const remind = async () => await producer.send({ topic: 'orders', value: 'later', delay: '1d' })
  for (let i = 0; i < backlog; i++) await Promise.all([remind(), producer.send({ topic: 'orders', value: 'now' })])
  setFullness('critical')
  await t.rejects(remind(), { code: 'POLICY_VIOLATION', message: shortage, canRetry: true })
  t.equal(await remind().catch(isOutage), false, 'a handler is not retried without end')
  await t.rejects(client.admin().createTopic({ name: 'more' }), { code: 'INVALID_PARTITIONS', message: shortage })

  const consumer = client.retryingConsumer({
    group: 'g',
    topics: ['orders'],
    retries: 1,
    backOff: 1,
    onError: () => {}
  })
  const running = consumer.forEach(() => {
    throw new Error('failure')
  })
  await until(async () => (await client.admin().listTopics()).some(({ name }) => name === 'orders.g.dlq'))
  let letters = 0
  for await (const { value } of client.consumer({ group: 'h', topics: ['orders.g.dlq'] })) {
    if (String(value) === 'now' && ++letters === backlog) break
  }
  t.equal(letters, backlog)
  await consumer.close()
  await running
  setFullness('room')
  await t.resolves(remind())
})

t.test('any full replica refuses the producers of beanstalkd at every broker, but not its workers', async t => {
  const setFullness = injectFullness(t)
  const brokers = await Brokers.three(t, { runsHere: true })
  const clients = Array.from(brokers.running.values(), ({ jobsPort }) => new LineClient(connect(jobsPort, '127.0.0.1')))
  t.teardown(() => clients.forEach(({ socket }) => socket.destroy()))
  const putUntil = async (client: LineClient, response: string): Promise<void> =>
    await until(async () => (await client.ask('put 0 0 600 1\r\nx')).startsWith(response), response)
  for (let i = 0; i < backlog; i++) await putUntil(clients[0]!, 'INSERTED')
  override(t, stateLimits, { allowance: 0 })
  for (const [index, client] of clients.entries()) {
    setFullness('full', index)
    await putUntil(client, 'OUT_OF_MEMORY')
    t.match(await client.ask('reserve'), /^RESERVED/)
    await putUntil(client, 'INSERTED')
    setFullness('room', index)
    for (const other of clients) await putUntil(other, 'INSERTED')
  }
})

t.test('KafkaJS loses nothing when it reuses the sequence numbers of a send that was refused in part', async t => {
  const { broker, client, setFullness } = await open(t)
  await client.admin().createTopic({ name: 'orders', partitions: 2, config: { 'ringmq.delay': 'true' } })
  const producer = new kafkajs.Kafka({ brokers: [broker.address], logLevel: 0, connectionTimeout: 60_000 })
    .producer({ idempotent: true, createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  await producer.connect()
  t.teardown(async () => await producer.disconnect())
  const waiting = { partition: 1, value: 'later', headers: { 'ringmq-delay-ms': '86400000' } }
  const send = async (values: string[], ...more: Array<typeof waiting>): Promise<unknown> =>
    await producer.send({
      topic: 'orders',
      compression: kafkajs.CompressionTypes.GZIP,
      messages: [...values.map(value => ({ partition: 0, value })), ...more]
    })
  await send(['a'], waiting, waiting, waiting)
  setFullness('full')
  await t.rejects(send(['b'], waiting), /configured policy/)
  await t.rejects(send(['b'], waiting), /configured policy/)
  await send(['c'])
  await t.rejects(send(['d'], waiting), /configured policy/)
  setFullness('room')
  await send(['e', 'f'])
  await send(['g'])
  const values: string[] = []
  client.consumer({ group: 'readers', topics: ['orders'] })
    .forEach(({ value }) => {
      values.push(String(value))
    }).catch(t.error)
  await until(() => values.includes('g'))
  t.same(values, [...'abcdefg'])
})
