/**
 * Every class that sends or administers, against every event of a deployment or an outage. Each cell says what becomes
 * of the call in flight, and how often its message is stored. docs/reference/sdk-behaviour.md has the table.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { type Duration, RingMQ, type RingMQError, type TransactionListener } from '../../../src/index.ts'
import { until } from '../../support/until.ts'
import { blockEventLoop, openProxiedBroker } from '../outage-kit.ts'
import type { OutageProxy } from '../../support/outage-proxy.ts'

interface Subject {
  /** Makes one call that stores `value` in the topic, or changes or reads something of that name. */
  readonly call: (client: RingMQ, topic: string, value: string, signal?: AbortSignal) => Promise<unknown>
  /** How often the call has taken effect; by default the messages with its value. Null: it has no effect. */
  readonly effects?: ((client: RingMQ, topic: string, value: string) => Promise<number>) | null
  /** The code of a call whose request got no response. */
  readonly outstanding: 'OUTCOME_UNKNOWN' | 'TIMEOUT'
  readonly takesSignal?: true
}

const committing: TransactionListener = {
  executeLocalTransaction: () => 'commit',
  checkLocalTransaction: () => 'unknown'
}
const halfProducer = (
  client: RingMQ,
  topic: string,
  listener: Partial<TransactionListener> = {},
  onError = (_: unknown): void => {}
) => client.transactionProducer({ group: topic, topics: [topic], listener: { ...committing, ...listener }, onError })

async function valuesIn (client: RingMQ, topic: string): Promise<string[]> {
  await until(async () => (await client.delayedProducer().stats({ topic })).pending === 0)
  const end = await client.producer().send({ topic, value: 'end' })
  const values: string[] = []
  for await (const { offset, value } of client.reader({ topic })) {
    if (offset === end.offset) break
    if (String(value) !== 'end') values.push(String(value))
  }
  return values
}

const subjects: Readonly<Record<string, Subject>> = {
  send: { call: (client, topic, value) => client.producer().send({ topic, value }), outstanding: 'OUTCOME_UNKNOWN' },
  sendBatch: {
    call: (client, topic, value) => client.producer().sendBatch([{ topic, value }]),
    outstanding: 'OUTCOME_UNKNOWN'
  },
  sendWithDelay: {
    call: (client, topic, value) => client.producer().send({ topic, value, delay: 1 }),
    outstanding: 'OUTCOME_UNKNOWN'
  },
  transaction: {
    call: (client, topic, value, signal) =>
      client.producer({ transactionalId: topic }).transaction(tx => {
        tx.send({ topic, value })
      }, { signal }),
    outstanding: 'TIMEOUT',
    takesSignal: true
  },
  ordered: {
    call: (client, topic, value) => client.orderedProducer().sendSingleOrderedMessage(topic, 'anna', null, value),
    outstanding: 'OUTCOME_UNKNOWN'
  },
  delayed: {
    call: (client, topic, value, signal) =>
      client.delayedProducer().produceDelayedAfter({ topic, value }, 1, { signal }),
    outstanding: 'TIMEOUT',
    takesSignal: true
  },
  delayedQuery: {
    call: (client, topic, ownId, signal) =>
      client.delayedProducer().queryNamed({ topic, delayName: ownId }, { signal }),
    effects: null,
    outstanding: 'TIMEOUT',
    takesSignal: true
  },
  delayedList: {
    call: (client, topic, _, signal) => Array.fromAsync(client.delayedProducer().list({ topic, signal })),
    effects: null,
    outstanding: 'TIMEOUT',
    takesSignal: true
  },
  half: {
    call: (client, topic, value, signal) => halfProducer(client, topic).sendTransactional({ topic, value }, { signal }),
    outstanding: 'TIMEOUT',
    takesSignal: true
  },
  adminRead: { call: (client, topic) => client.admin().getTopicInfo(topic), effects: null, outstanding: 'TIMEOUT' },
  adminGroups: { call: client => client.admin().listGroups(), effects: null, outstanding: 'TIMEOUT' },
  adminChange: {
    call: (client, topic, value) => client.admin().createTopic({ name: `${topic}-${value}` }),
    effects: async (client, topic, value) =>
      (await client.admin().listTopics()).filter(({ name }) => name === `${topic}-${value}`).length,
    outstanding: 'TIMEOUT'
  }
}

const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(() => 'done', (error: RingMQError) => error.name === 'AbortError' ? 'aborted' : error.code)
const each = <T>(value: (subject: Subject) => T): Record<string, T> =>
  Object.fromEntries(Object.entries(subjects).map(([name, subject]) => [name, value(subject)]))
const allDone = each(() => 'done')
const stored = (count: number): Record<string, number | null> => each(({ effects }) => effects === null ? null : count)

/** A broker behind a proxy, with a topic and a client for each subject. All subjects meet an event at the same time. */
class Stage {
  readonly proxy: OutageProxy
  readonly clients = new Map<string, RingMQ>()
  readonly #t: Test

  private constructor (t: Test, proxy: OutageProxy) {
    this.#t = t
    this.proxy = proxy
  }

  /** @param isUsed  each client has made its call before, so it has its connections and knows its topic */
  static async open (
    t: Test,
    { timeoutMs = '2m', isUsed = true }: { timeoutMs?: Duration, isUsed?: boolean } = {}
  ): Promise<Stage> {
    const stage = new Stage(t, (await openProxiedBroker(t)).proxy)
    const admin = stage.connect().admin()
    for (const name of Object.keys(subjects)) {
      await admin.createTopic({ name })
      stage.clients.set(name, stage.connect(timeoutMs))
    }
    if (isUsed) await stage.untilAllWork()
    return stage
  }

  connect (timeoutMs: Duration = '2m'): RingMQ {
    const client = new RingMQ({ brokers: this.proxy.address, timeout: timeoutMs })
    this.#t.teardown(async () => await client.close({ timeout: 0 }))
    return client
  }

  /** Makes the call of each subject before it first waits. */
  async call (value: string, signal?: AbortSignal): Promise<Record<string, string>> {
    return await this.#ofEach(async (subject, name) =>
      await outcomeOf(subject.call(this.clients.get(name)!, name, value, signal))
    )
  }

  /** With a short timeout a call may fail on a busy machine, so this tries until each has worked once. */
  async untilAllWork (): Promise<void> {
    await this.#ofEach(async ({ call }, name) => {
      await until(
        async () => await outcomeOf(call(this.clients.get(name)!, name, `other-${performance.now()}`)) === 'done',
        name
      )
    })
  }

  async close (timeout?: Duration): Promise<void> {
    await Promise.all(Array.from(this.clients.values(), async client => await client.close({ timeout })))
  }

  async effects (value: string): Promise<Record<string, number | null>> {
    const client = this.connect()
    return await this.#ofEach(async ({ effects }, name) => {
      if (effects !== undefined) return await effects?.(client, name, value) ?? null
      return (await valuesIn(client, name)).filter(each => each === value).length
    })
  }

  async #ofEach<T> (work: (subject: Subject, name: string) => Promise<T>): Promise<Record<string, T>> {
    return Object.fromEntries(
      await Promise.all(Object.entries(subjects).map(async ([name, subject]) => [name, await work(subject, name)]))
    )
  }
}

for (const isUsed of [false, true]) {
  t.test(`close, twice, of ${isUsed ? 'a used' : 'a new'} client: earlier calls finish, later ones are refused`, async t => {
    const stage = await Stage.open(t, { isUsed })
    const calls = stage.call('x')
    await Promise.all([stage.close(), stage.close()])
    t.same(await calls, allDone)
    t.same(await stage.call('late'), each(() => 'CLOSED'))
    t.same(await stage.effects('x'), stored(1))
  })
}

t.test('close with a timeout before a silent broker: it resolves, and the calls fail', async t => {
  const stage = await Stage.open(t)
  stage.proxy.goSilent()
  const calls = stage.call('x')
  const patient = stage.close()
  await Promise.all([stage.close(300), patient])
  t.same(await calls, each(({ outstanding }) => outstanding === 'TIMEOUT' ? 'CLOSED' : outstanding))
})

t.test('abort: calls with a signal end, although the broker is silent', async t => {
  const stage = await Stage.open(t)
  stage.proxy.goSilent()
  const names = Object.keys(subjects).filter(name => subjects[name]!.takesSignal)
  const signal = AbortSignal.timeout(100)
  await Promise.all(names.map(async name => {
    await t.rejects(subjects[name]!.call(stage.clients.get(name)!, name, 'x', signal), { name: 'TimeoutError' }, name)
  }))
})

for (const isUsed of [false, true]) {
  t.test(`broker away for less than the timeout of ${isUsed ? 'a used' : 'a new'} client: calls wait, and take effect once`, async t => {
    const stage = await Stage.open(t, { isUsed })
    stage.proxy.goAway()
    const before = stage.proxy.accepted
    const calls = stage.call('x')
    await until(() => stage.proxy.accepted >= before + 3 * stage.clients.size)
    stage.proxy.recover()
    t.same(await calls, allDone)
    t.same(await stage.effects('x'), stored(1))
  })
}

t.test('broker away for longer: calls fail, store nothing, and work again afterwards', async t => {
  const stage = await Stage.open(t, { timeoutMs: 500 })
  stage.proxy.goAway()
  for (const [name, code] of Object.entries(await stage.call('x'))) {
    t.match(code, /^(ECONNRESET|EPIPE|ENDED|TIMEOUT|OUTCOME_UNKNOWN)$/, name)
  }
  stage.proxy.recover()
  await stage.untilAllWork()
  t.same(await stage.effects('x'), stored(0))
})

t.test('silent broker: calls fail at their timeout while others are made, and work again on new connections', async t => {
  const stage = await Stage.open(t, { timeoutMs: 500 })
  stage.proxy.goSilent()
  const calls = stage.call('x')
  const healthChecks = setInterval(() => {
    for (const client of stage.clients.values()) client.admin().listTopics().catch(() => {})
  }, 100)
  const outcomes = await calls
  clearInterval(healthChecks)
  t.same(outcomes, each(({ outstanding }) => outstanding))
  stage.proxy.recover({ keepLost: true })
  await stage.untilAllWork()
  t.same(await stage.effects('x'), stored(0))
})

t.test('lost responses: calls are repeated, and take effect once', async t => {
  const stage = await Stage.open(t)
  stage.proxy.dropResponses()
  const calls = stage.call('x')
  await sleep(200)
  stage.proxy.recover()
  t.same(await calls, allDone)
  t.same(await stage.effects('x'), stored(1))
})

t.test('event loop blocked for longer than the timeout: no call fails', async t => {
  const stage = await Stage.open(t, { timeoutMs: 1000 })
  const before = stage.proxy.requestBytes
  const calls = stage.call('x')
  while (stage.proxy.requestBytes === before) await new Promise(setImmediate)
  blockEventLoop(2000)
  t.same(await calls, allDone)
  t.same(await stage.effects('x'), stored(1))
})

/** Starts a call whose handler is the given function. The message is `x`. */
const withHandler: Readonly<
  Record<string, (client: RingMQ, topic: string, handle: () => Promise<void>) => Promise<unknown>>
> = {
  transaction: (client, topic, handle) => client.producer().transaction(async tx => {
    await tx.send({ topic, value: 'x' })
    await handle()
  }),
  executeLocalTransaction: (client, topic, handle) =>
    halfProducer(client, topic, { executeLocalTransaction: () => handle().then(() => 'commit') }).sendTransactional({
      topic,
      value: 'x'
    }),
  checkLocalTransaction: (client, topic, handle) =>
    halfProducer(client, topic, {
      executeLocalTransaction: () => 'unknown',
      checkLocalTransaction: () => handle().then(() => 'commit')
    })
      .sendTransactional({ topic, value: 'x' }, { checkAfter: 1 })
}

async function openTopic (t: Test): Promise<{ client: RingMQ, other: RingMQ }> {
  const { broker } = await openProxiedBroker(t)
  const [client, other] = [0, 1].map(() => new RingMQ({ brokers: broker.address })) as [RingMQ, RingMQ]
  t.teardown(async () => {
    await Promise.all([client.close({ timeout: 0 }), other.close({ timeout: 0 })])
  })
  await other.admin().createTopic({ name: 'orders', config: { 'ringmq.half.check.interval.ms': '100' } })
  return { client, other }
}

for (const [name, start] of Object.entries(withHandler)) {
  t.test(`slow handler, ${name}: close waits for it, it can still send, and its result is committed`, async t => {
    const { client, other } = await openTopic(t)
    const began = Promise.withResolvers<void>()
    const call = outcomeOf(start(client, 'orders', async () => {
      began.resolve()
      await sleep(200)
      await client.producer({ linger: '60s' }).send({ topic: 'orders', value: 'from the handler' })
    }))
    await began.promise
    await client.close()
    t.equal(await call, 'done')
    t.same((await valuesIn(other, 'orders')).sort(), ['from the handler', 'x'])
  })

  t.test(`handler that hangs, ${name}: close ends at its timeout, and nothing is committed`, async t => {
    const { client, other } = await openTopic(t)
    const [began, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const call = outcomeOf(start(client, 'orders', async () => {
      began.resolve()
      await released.promise
    }))
    await began.promise
    await client.close({ timeout: 50 })
    // The work of a transaction is abandoned. A half message waits for the check of another producer.
    if (name === 'transaction') t.equal(await call, 'CLOSED')
    released.resolve()
    if (name !== 'transaction') t.equal(await call, 'done')
    t.same((await other.reader({ topic: 'orders' }).fetch({ partition: 0, offset: 0 })).messages, [])
  })

  t.test(`handler that awaits close, ${name}: both finish`, async t => {
    const { client, other } = await openTopic(t)
    const closed = Promise.withResolvers<void>()
    await start(client, 'orders', async () => closed.resolve(await client.close()))
    await closed.promise
    await client.close()
    t.same(await valuesIn(other, 'orders'), ['x'])
  })
}

t.test('close sends at once what lingers, also on a new client', async t => {
  const { client, other } = await openTopic(t)
  const calls = [
    client.producer({ linger: '60s' }).send({ topic: 'orders', value: 'x' }),
    client.orderedProducer({ linger: '60s' }).sendSingleOrderedMessage('orders', 'anna', null, 'x')
  ]
  await client.close({ timeout: '30s' })
  t.same(await Promise.all(calls.map(outcomeOf)), ['done', 'done'])
  t.same(await valuesIn(other, 'orders'), ['x', 'x'])
})

t.test('throwing callbacks: the call gets the error, and checks go on although onError rejects', async t => {
  const { client, other } = await openTopic(t)
  const printed = t.capture(console, 'error', () => {})
  const failure = new Error('the database is down')
  await t.rejects(
    withHandler['transaction']!(client, 'orders', async () => {
      throw failure
    }),
    failure
  )
  const reported: unknown[] = []
  const producer = halfProducer(client, 'orders', {
    executeLocalTransaction: () => {
      throw failure
    },
    checkLocalTransaction: (_, __, { checks }) => {
      if (checks === 1) throw failure
      return 'commit'
    }
  }, async error => {
    reported.push(error)
    throw new Error('the error tracker is down')
  })
  await t.rejects(producer.sendTransactional({ topic: 'orders', value: 'half' }, { checkAfter: 1 }), failure)
  await until(async () => (await valuesIn(other, 'orders')).length > 0)
  t.same(await valuesIn(other, 'orders'), ['half'])
  t.same(reported, [failure])
  t.match(printed(), [{ args: [String, { message: 'the error tracker is down' }] }])
})
