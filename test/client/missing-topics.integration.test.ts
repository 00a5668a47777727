import t from 'tap'
import type { RingMQ, RingMQError } from '../../src/index.ts'
import { openBroker } from '../broker/kit.ts'
import { until } from '../support/until.ts'
import { connect } from './consumer-kit.ts'

const broker = await openBroker(t)

interface Options {
  readonly group: string
  readonly topics: string[]
  readonly start: 'earliest' | 'latest'
  readonly onError: (error: unknown) => void
}
type Start = (client: RingMQ, options: Options, see: (message: { value: unknown }) => void) => Promise<unknown>

const consumers: Record<string, Start> = {
  classic: (client, options, see) => client.consumer(options).forEach(see),
  incremental: (client, options, see) => client.consumer({ ...options, groupProtocol: 'consumer' }).forEach(see),
  transactional: (client, options, see) => client.transactionalConsumer(options).run(all => all.forEach(see)),
  retrying: (client, options, see) => client.retryingConsumer(options).forEach(see),
  share: (client, options, see) => client.shareConsumer(options).forEach(see)
}
const others: Record<string, Start> = {
  reader: async (client, { topics, onError }, see) => {
    for await (const message of client.reader({ topic: topics[0]!, from: 'latest', onError })) see(message)
  },
  table: (client, { topics, onError }, see) => client.table({ topic: topics[0]!, onError, onChange: see }).ready()
}

function begin (client: RingMQ, start: Start, topics: string[]) {
  const [seen, errors]: [string[], RingMQError[]] = [[], []]
  const onError = (error: unknown): unknown => errors.push(error as RingMQError)
  const options = { group: topics[0]!, topics, start: 'latest', onError } as const
  return { seen, errors, ended: start(client, options, ({ value }) => seen.push(String(value))) }
}

t.test('whoever reads a missing topic reports the wait, and reads it from its beginning', async t => {
  await Promise.all(
    Object.entries({ ...consumers, ...others }).map(async ([name, start]) => {
      const client = connect(t, broker)
      const { seen, errors } = begin(client, start, [name])
      await until(() => errors.length > 0, `${name} reports the wait`)
      const config = { 'cleanup.policy': name === 'table' ? 'compact' : 'delete' }
      t.equal(await client.admin().ensureTopic({ name, partitions: 2, config }), true, `${name} creates no topic`)
      await client.producer().send({ topic: name, key: 'a', value: 'first' })
      await until(() => seen.length > 0, `${name} reads the first message`)
      t.match(errors, [{ code: 'UNKNOWN_TOPIC_OR_PARTITION', message: `no topic ${name} yet` }])
      if (name !== 'retrying' && name !== 'share') return
      const retries = async () => (await client.admin().listTopics()).find(one => one.name === `${name}.${name}.retry`)
      await until(async () => (await retries())?.partitions === 2, 'the retry topic is like the original')
    })
  )
})

t.test('a consumer reads its other topics while one is missing', async t => {
  await Promise.all(
    Object.entries(consumers).map(async ([kind, start]) => {
      const [client, early, late] = [connect(t, broker), `${kind}-early`, `${kind}-late`]
      await client.admin().createTopic({ name: early })
      const { seen, errors } = begin(client, (client, options, see) => {
        return start(client, { ...options, start: 'earliest' }, see)
      }, [early, late])
      await client.producer().send({ topic: early, value: 'early' })
      await until(() => seen.length === 1 && errors.length === 1, `${kind} reads and waits`)
      await client.producer().send({ topic: late, value: 'late' })
      await until(() => seen.length === 2, `${kind} reads the new topic`)
      t.strictSame(seen, ['early', 'late'])
    })
  )
})

t.test("with start: 'latest', the next consumer reads a topic that has appeared since its group waited", async t => {
  await Promise.all(
    Object.entries(consumers).filter(([kind]) => kind !== 'share').map(async ([kind, start]) => {
      const [first, second, topic] = [connect(t, broker), connect(t, broker), `${kind}-restart`]
      const { errors } = begin(first, start, [topic])
      const hasJoined = async () => (await second.admin().listGroups()).some(({ id }) => id === topic)
      await until(async () => errors.length > 0 && await hasJoined(), `${kind} waits`)
      await first.close()
      await second.producer().sendBatch([
        { topic, value: 'history', timestamp: Date.now() - 3_600_000 },
        { topic, value: 'meanwhile' }
      ])
      const { seen } = begin(second, start, [topic])
      await until(() => seen.length > 0, `${kind} reads what was sent meanwhile`)
      t.strictSame(seen, ['meanwhile'])
    })
  )
})

t.test('close ends the wait, and a name that no topic can have is refused', async t => {
  for (const [name, start] of Object.entries({ ...consumers, ...others })) {
    const client = connect(t, broker)
    await t.rejects(begin(client, start, [`${name} *`]).ended, { code: 'INVALID_TOPIC_EXCEPTION' }, name)
    const ended = begin(client, start, [`${name}-never`]).ended.catch((error: RingMQError) => error.code)
    await client.admin().listTopics()
    await client.close()
    t.equal(await ended, name === 'table' ? 'CLOSED' : undefined)
  }
})

t.test('the retries of a deleted topic go on, and do not bring it back', async t => {
  const client = connect(t, broker)
  await client.producer().send({ topic: 'gone', value: 'lamp' })
  const options = { group: 'shop', topics: ['gone'], retries: 0, onError: () => {} }
  const [failing, letters] = [client.retryingConsumer(options), client.deadLetters({ topic: 'gone', group: 'shop' })]
  failing.forEach(() => Promise.reject(new Error('refused')))
  await until(async () => (await Array.fromAsync(letters.list()).catch(() => [])).length > 0)
  await failing.close()
  await client.admin().deleteTopic('gone')
  await letters.redrive({ all: true })
  const { value } = await new Promise<{ value: unknown }>(resolve => client.retryingConsumer(options).forEach(resolve))
  t.equal(String(value), 'lamp')
  await t.rejects(client.admin().getTopicInfo('gone'), { code: 'UNKNOWN_TOPIC_OR_PARTITION' })
})

t.test('ensureTopic rejects a topic that has less than the program asks for, and names the command', async t => {
  const admin = connect(t, broker).admin()
  const config = { 'retention.ms': '1d', 'cleanup.policy': 'compact,delete', 'ringmq.dedup': 'off', 'segment.ms': '1h' }
  await admin.createTopic({ name: 'kept', partitions: 2, config })
  const ensure = async (config: Record<string, string>) => await admin.ensureTopic({ name: 'kept', config })
  t.equal(await admin.ensureTopic({ name: 'kept', partitions: 1, replicas: 1, config }), false)
  t.equal(await ensure({ 'retention.ms': '1h', 'cleanup.policy': 'delete, compact', 'segment.ms': '2h' }), false)
  t.equal(await ensure({ 'min.insync.replicas': '1' }), false, 'the default is what the program wants')
  const unmet = ['retention.ms=-1', 'cleanup.policy=compact', 'ringmq.dedup=content', 'max.message.bytes=5000']
  for (const setting of unmet) {
    const refusal = { code: 'INVALID_CONFIG', canRetry: false, message: `ringmq topic alter kept --set ${setting}` }
    await t.rejects(ensure(Object.fromEntries([setting.split('=')])), refusal)
  }
  await t.rejects(ensure({ 'retension.ms': '1' }), { code: 'INVALID_CONFIG', message: /retension/ })
  await t.rejects(admin.ensureTopic({ name: 'kept', partitions: 3, replicas: 3 }), {
    message: /only 2 of 3 partitions, only 1 of 3 replicas; .* add-partitions kept --partitions 3 && /
  })
})
