/** Deserializers that return promises or ask to be called again, in every kind of consumer and reader. */
import t from 'tap'
import {
  type ConsumedMessage,
  type GroupOptions,
  RingMQ,
  type RingMQError,
  TryAgainError,
  withContext
} from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { connect, numbers } from '../consumer-kit.ts'
import { resetWarnings } from '../../support/warnings.ts'
import type { RequiredDeserializers } from '../../../src/client/index.ts'
import { lettersSoFar } from '../../support/dead-letters.ts'

resetWarnings(t)
const broker = await openBroker(t, { threads: 1 })
const client = connect(t, broker)
const all = [0, 1, 2, 3, 4]
let topicCount = 0

/** A topic with five messages, and a deserializer that hands the third to `obstacle` while there is one. */
async function open (obstacle?: () => Promise<number>) {
  const topic = `numbers-${++topicCount}`
  await client.admin().createTopic({ name: topic, partitions: 1 })
  await client.producer().sendBatch(numbers(5).map(value => ({ topic, key: 'key', value, headers: { unit: 'kg' } })))
  const state = { obstacle, hits: 0, seen: [] as Array<number | null>, errors: [] as RingMQError[] }
  const value = (bytes: Buffer): Promise<number> => {
    if (String(bytes) !== '2' || state.obstacle === undefined) return Promise.resolve(Number(bytes))
    state.hits++
    return state.obstacle()
  }
  const common = { deserializers: { value }, onError: (error: unknown) => state.errors.push(error as RingMQError) }
  const see: See = ({ value }) => state.seen.push(value)
  return { topic, state, common, see, options: { ...common, group: topic, topics: [topic] } }
}

const down = (): never => {
  throw new TryAgainError('down')
}
const silent = (): Promise<never> => new Promise(() => {})
const lettersOf = (topic: string) => lettersSoFar(client, topic, topic)

type See = (message: ConsumedMessage<Buffer, number>) => unknown
type Options =
  Pick<GroupOptions<Buffer, number>, 'group' | 'deserializers' | 'onError'> &
  RequiredDeserializers<Buffer, number> &
  { topics: string[] }
interface Started {
  readonly consumer: { close(): Promise<void>, seek?(topic: string, partition: number, to: number): Promise<void> }
  readonly running: Promise<unknown>
}
const started = <C extends Started['consumer']>(consumer: C, run: (consumer: C) => Promise<unknown>): Started => ({
  consumer,
  running: run(consumer)
})
const strict = { retries: 0 }

/** None of them retries, so a wait that counted as a failure would end the consumer or make a dead letter. */
const kinds: Record<string, (options: Options, see: See) => Started> = {
  forEach: (options, see) =>
    started(client.consumer({ ...options, ...strict }), one => one.forEach(see, { concurrency: 3, orderBy: 'key' })),
  run: (options, see) => started(client.consumer({ ...options, ...strict }), one => one.run(batch => batch.map(see))),
  loop: (options, see) => started(client.consumer({ ...options, ...strict }), one => Array.fromAsync(one, see)),
  poll: (options, see) => started(client.consumer({ ...options, ...strict }), async one => {
    for (let batch; (batch = await one.poll('2m')).length > 0;) batch.forEach(see)
  }),
  transactional: (options, see) =>
    started(client.transactionalConsumer({ ...options, ...strict }), one => one.forEach(see)),
  retrying: (options, see) => started(client.retryingConsumer({ ...options, ...strict }), one => one.forEach(see)),
  share: (options, see) =>
    started(client.shareConsumer({ ...options, retries: 0, orderBy: 'key' }), one => one.forEach(see))
}
const stop = ({ consumer, running }: Started): Promise<unknown> => Promise.all([consumer.close(), running])

t.jobs = 16
for (const [kind, start] of Object.entries(kinds)) {
  t.test(`${kind}: a wait can be stopped, and the next consumer outlasts it`, async t => {
    const { topic, state, options, see } = await open()
    for (const obstacle of [silent, down]) {
      Object.assign(state, { obstacle, hits: 0 })
      const stopped = start(options, see)
      await until(() => state.hits > 0)
      await stop(stopped)
    }
    Object.assign(state, { obstacle: async () => down(), hits: 0 })
    const last = start(options, see)
    await until(() => state.hits > 1)
    state.obstacle = undefined
    await until(() => state.seen.includes(4))
    await stop(last)
    t.strictSame(state.seen, all)
    t.strictSame(await lettersOf(topic), [])
    t.strictSame(
      new Set(state.errors.map(({ message }) => message)),
      new Set([`the value at offset 2 in partition 0 of ${topic} cannot be deserialized yet: TryAgainError: down`])
    )
  })

  t.test(`${kind}: a promise that rejects or has no value fails its message, which is kept`, async t => {
    for (const obstacle of [() => Promise.reject(Object.create(null)), async () => undefined as never]) {
      const { topic, state, options, see } = await open(obstacle)
      const message = /the value at offset 2 .* cannot be deserialized: /
      const keepsLetters = kind === 'retrying' || kind === 'share'
      if (!keepsLetters) {
        await t.rejects(start(options, see).running, { code: 'DESERIALIZER_FAILED', message })
        state.obstacle = undefined
      }
      const last = start(options, see)
      await until(() => state.seen.includes(4))
      await stop(last)
      if (keepsLetters) {
        await until(async () => (await lettersOf(topic)).length > 0)
        t.match(await lettersOf(topic), [{ value: Buffer.from('2'), error: message }])
      }
      t.strictSame(state.seen, keepsLetters ? [0, 1, 3, 4] : all)
    }
  })

  if (kind === 'share') continue
  t.test(`${kind}: with KIP-848, a partition moves while its message waits`, { timeout: 120_000 }, async t => {
    const { topic, state, options } = await open(down)
    await client.admin().addPartitions(topic, 2, { force: true })
    await client.producer().sendBatch(numbers(5).map(value => ({ topic, partition: 1, key: 'key', value })))
    const [seen, owners] = [[[], []] as unknown[][], new Set<string>()]
    const join = (name: string): Started => {
      const onAssigned = (assigned: readonly unknown[]): unknown => assigned.length > 0 && owners.add(name)
      return start(
        { ...options, ...{ groupProtocol: 'consumer', onAssigned } },
        one => seen[one.partition]!.push(one.value)
      )
    }
    const first = join('first')
    await until(() => state.hits > 0)
    const second = join('second')
    await until(() => owners.has('second'))
    state.obstacle = undefined
    await until(() => seen.every(values => values.includes(4)))
    await Promise.all([first, second].map(stop))
    t.strictSame([seen, await lettersOf(topic)], [[all, all], []])
  })

  t.test(`${kind}: a rebalance and a seek end a wait`, async t => {
    const { topic, state, options, see } = await open(silent)
    let assignments = 0
    const first = start(options, see)
    await until(() => state.hits > 0)
    const second = start({ ...options, ...{ onAssigned: () => assignments++ } }, see)
    await until(() => assignments > 0 && state.hits > 1)
    await Promise.any([first, second].map(({ consumer }) => consumer.seek!(topic, 0, 3)))
    await until(() => state.seen.includes(4))
    await Promise.all([first, second].map(stop))
    t.match(state.seen.join(''), /^(01)?34$/)
    t.strictSame(await lettersOf(topic), [])
  })
}

t.test('a reader keeps its position while it waits, and concurrent calls keep their order', async t => {
  const { topic, state, common } = await open(silent)
  await using reader = client.reader({ ...common, topic, from: { offset: 2 } })
  const left = reader[Symbol.asyncIterator]()
  const ended = left.next()
  await until(() => state.hits === 1)
  t.equal(await reader.position(0), 2)
  await left.return!()
  t.match(await ended, { done: true })

  const loop = reader[Symbol.asyncIterator]()
  const values = Promise.all([1, 2, 3, 4].map(async () => (await loop.next()).value!.value))
  await until(() => state.hits === 2)
  await reader.pause()
  await reader.resume()
  await until(() => state.hits === 3)
  state.obstacle = down
  await reader.seek({ offset: 1 })
  await until(() => state.errors.length > 0)
  state.obstacle = undefined
  t.strictSame(await values, [1, 2, 3, 4])
})

t.test('a fetch returns what it has converted by the timeout, and fails if that is nothing', async t => {
  const { topic, state, common } = await open(down)
  await using hasty = new RingMQ({ brokers: broker.address, timeout: '5s' })
  const reader = hasty.reader({ ...common, topic })
  const failing = t.rejects(reader.fetch({ partition: 0, offset: 2 }), { code: 'TIMEOUT', message: /deserializer/ })
  t.match(await reader.fetch({ partition: 0, offset: 0 }), { messages: { length: 2, 1: { value: 1 } }, nextOffset: 2 })
  await failing
  state.obstacle = () => reader.close().then(silent)
  await t.rejects(reader.fetch({ partition: 0, offset: 2 }), { code: 'CLOSED' })
})

t.test('only a wrapped deserializer gets a second argument, and types follow the results', async t => {
  const { topic } = await open()
  const key = async (...args: unknown[]) => args.length
  const value = withContext(async (bytes, { topic, headers }) => `${bytes} ${headers.unit} of ${topic}`)
  const { messages } = await client.reader({ topic, deserializers: { key, value } }).fetch({ partition: 0, offset: 4 })
  t.match(messages satisfies ReadonlyArray<ConsumedMessage<number, string>>, [{ key: 1, value: `4 kg of ${topic}` }])
  t.throws(() => withContext('json' as never), { code: 'INVALID_ARGUMENT' })
})

t.test('a table returns a promise as it is, and warns', async t => {
  const { topic, common } = await open()
  await client.admin().alterTopic(topic, { 'cleanup.policy': 'compact' })
  await using table = client.table({ ...common, topic })
  await table.ready()
  const warnings = t.capture(process, 'emitWarning')
  t.equal(await table.get('key')!.then(value => value + 1), 5)
  t.match(warnings(), [{ args: [/the deserializer of the value returned a promise/, 'RingMQWarning'] }])
  t.throws(() => client.table({ topic, deserializers: { value: async () => 1 } }), /cannot be async/)
})
