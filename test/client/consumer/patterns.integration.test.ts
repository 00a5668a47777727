/** Patterns in `topics`, with both group protocols. */
import t from 'tap'
import { keepRecent } from '../../../src/client/consumer/membership/topic-patterns.ts'
import { retryNames } from '../../../src/client/retries/retry-names.ts'
import type { Consumer } from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { connect } from '../consumer-kit.ts'
import { lettersSoFar } from '../../support/dead-letters.ts'

t.jobs = 10
const broker = await openBroker(t)
const topicsOf = (consumer: Pick<Consumer, 'getAssignment'>) => consumer.getAssignment().map(({ topic }) => topic)

for (const groupProtocol of ['classic', 'consumer'] as const) {
  // A short rebalance timeout makes heartbeats frequent.
  const options = (group: string) => ({ group, groupProtocol, rebalanceTimeout: '10s', onError: () => {} } as const)

  t.test(`${groupProtocol}: a pattern follows JavaScript's rules, and topics come and go`, async t => {
    const [client, name] = [connect(t, broker), `${groupProtocol}-eu`]
    const send = async (end: string, value: string) => await client.producer().send({ topic: name + end, value })
    for (const end of ['1', '2.retry', '-test', '-test-named']) await send(end, 'old')
    const topics = [new RegExp(`${name.toUpperCase()}(?!-test)`, 'gi'), /^__/, `${name}-test-named`]
    const consumer = client.consumer({ ...options(name), topics, start: 'latest' })
    const seen: string[] = []
    consumer.forEach(({ value }) => seen.push(String(value)))
    await until(() => topicsOf(consumer).length > 0)
    t.same(topicsOf(consumer), [`${name}-test-named`, `${name}1`, `${name}2.retry`])
    consumer.pause(`${name}4`)
    t.throws(() => consumer.pause(`${name}-test`), { code: 'INVALID_ARGUMENT' })
    await client.admin().deleteTopic(`${name}1`)
    await send('4', 'paused')
    await send('3', 'new')
    await until(() => seen.length > 0 && topicsOf(consumer).length === 4 && !topicsOf(consumer).includes(`${name}1`))
    t.same([...new Set(seen)], ['new'], 'a new topic is read from its beginning')
    consumer.resume()
    await until(() => seen.includes('paused'))
  })

  t.test(`${groupProtocol}: latest skips history, but not a topic created while the group is down`, async t => {
    const [client, name] = [connect(t, broker), `${groupProtocol}-down`]
    const send = async (end: string, value: string) => await client.producer().send({ topic: name + end, value })
    const seen = new Set<string>()
    const start = (...named: string[]) => {
      const topics = [new RegExp(`^${name}\\d`), ...named]
      const consumer = client.consumer({ ...options(name), topics, start: 'latest' })
      consumer.forEach(({ value }) => seen.add(String(value)))
      return consumer
    }
    const hasOffsets = (count: number) => async () =>
      (await client.admin().resetOffsets(name, { to: 'latest', dryRun: true }).catch(() => [])).length === count
    for (const end of ['1', '2', '-named']) await send(end, 'old')
    const together = [start(), start()]
    await until(hasOffsets(2))
    await Promise.all(together.map(consumer => consumer.close()))
    await send('3', 'new')
    start(`${name}-named`)
    await until(hasOffsets(4))
    await until(() => seen.has('new'))
    t.same([...seen], ['new'], 'members of a new group that start together all start at the end')
  })

  t.test(`${groupProtocol}: retrying consumers share topics of one partition`, async t => {
    const [client, name] = [connect(t, broker), `${groupProtocol}-tenant`]
    for (const i of [0, 1]) await client.admin().createTopic({ name: name + i, partitions: 1 })
    const consumers = [0, 1].map(() => client.retryingConsumer({ ...options(name), topics: [new RegExp(`^${name}`)] }))
    for (const consumer of consumers) consumer.forEach(() => {})
    await until(() => consumers.every(consumer => topicsOf(consumer).length === 2))
    t.same(consumers.map(one => topicsOf(one).sort()).sort(), [0, 1].map(i => [name + i, `${name}${i}.${name}.retry`]))
  })

  t.test(`${groupProtocol}: a new topic gets retries, whose topics no pattern matches`, async t => {
    const [client, name] = [connect(t, broker), `${groupProtocol}-mail`]
    const topics = [new RegExp(`^${name}`)]
    const joined = Promise.withResolvers()
    const retry = { initialDelay: 10, topicSuffix: '.dead' }
    const attempts = new Set<string>()
    client.retryingConsumer({ ...options(name), topics, retries: 1, retry, onAssigned: joined.resolve })
      .forEach(({ topic, attempt }) => {
        attempts.add(`${topic} ${attempt}`)
        throw new Error('no mail server')
      })
    t.same(await joined.promise, [], 'it joins although nothing matches yet')
    await client.producer().send({ topic: name, value: 'a' })
    await until(() => attempts.size === 2)
    const other = client.consumer({ ...options(`${name}-other`), topics })
    other.forEach(() => {})
    await until(() => topicsOf(other).length > 0)
    t.same([topicsOf(other), [...attempts]], [[name], [`${name} 1`, `${name} 2`]])
  })
}

for (const [when, length] of [['while it runs', 20], ['while it is down', 20], ['with a long name', 240]] as const) {
  t.test(`the retries of a topic that is deleted ${when} go on, without creating the topic again`, async t => {
    const group = 'printing'
    const broker = await openBroker(t, { clock: 'manual' })
    const [client, topic] = [connect(t, broker), 'invoices-'.padEnd(length, 'x')]
    const attempts = new Set<string>()
    const start = () => {
      const consumer = client.retryingConsumer({ group, topics: [/^invoices-x+$/], retries: 2, onError: () => {} })
      consumer.forEach(message => {
        attempts.add(`${message.topic === topic} ${message.attempt}`)
        throw new Error('no printer')
      })
      return consumer
    }
    await client.producer().send({ topic, value: 'a' })
    const first = start()
    await until(async () => (await client.admin().getGroupInfo(group))?.offsets.some(one => one.offset > 0) === true)
    if (when !== 'while it runs') await first.close()
    for (const name of [topic, retryNames(topic, group).deadLetters]) await client.admin().deleteTopic(name)
    const consumer = when === 'while it runs' ? first : start()
    await until(() => topicsOf(consumer).join() === retryNames(topic, group).retries)
    await until(async () => {
      await broker.clock.advance('1m')
      return (await lettersSoFar(client, group, topic)).length > 0
    })
    t.same([...attempts], ['true 1', 'true 2', 'true 3'])
    t.notOk((await client.admin().listTopics()).some(({ name }) => name === topic))
    await client.admin().deleteTopic(retryNames(topic, group).retries)
    await until(() => topicsOf(consumer).length === 0)
  })
}

t.test('bad options are refused', async t => {
  const client = connect(t, broker)
  t.throws(() => client.consumer({ group: 'g', topics: /a/ as never }), /topics.*patterns/)
  t.throws(() => client.consumer({ group: 'g', topics: ['a'], groupProtocol: 'new' as never }), /classic or consumer/)
  t.throws(() => client.shareConsumer({ group: 'g', topics: [/a/ as never] }), /topics.*takes no patterns/)
})

t.test('a consumer remembers a bounded number of former topics', async t => {
  const known = new Map<string, number>()
  for (let i = 0; i < 11_000; i++) keepRecent(known, [['lasting', 0], [`brief-${i}`, i]])
  t.same([known.size, known.has('lasting'), known.has('brief-0')], [10_002, true, false])
})
