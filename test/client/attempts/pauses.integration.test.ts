/** Pauses, seeks and rejoins neither reset a message's attempts nor use them up. */
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import type { ConsumedMessage, Consumer, GroupConsumer, RetryingConsumerOptions } from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { Stage } from '../share/kit.ts'

t.jobs = 8

const broker = await openBroker(t)
type Handler = (message: ConsumedMessage & { attempt?: number }) => void
type Started = [consumer: GroupConsumer, ended: Promise<void>]

const ways = ['forEach', 'run', 'transactional', 'later', 'wait'] as const

function start (
  stage: Stage,
  way: typeof ways[number],
  more: Partial<RetryingConsumerOptions>,
  work: Handler
): Started {
  const { client, name } = stage
  const options = { group: name, topics: [name], onError: (error: unknown) => stage.errors.push(error), ...more }
  const consumer = way === 'later' || way === 'wait'
    ? client.retryingConsumer({ ...options, retry: { mode: way, ...more.retry } })
    : way === 'transactional'
    ? client.transactionalConsumer(options)
    : client.consumer(options)
  const ended = way === 'run'
    ? (consumer as Consumer).run(messages => messages.forEach(work))
    : consumer.forEach(work)
  ended.catch(() => {})
  return [consumer, ended]
}

function test (name: string, body: (t: Test, stage: Stage) => Promise<void>): void {
  t.test(name, async t => await body(t, new Stage(t, broker.address)))
}

for (const way of ways) {
  test(`a throw after a pause uses up no retry (${way})`, async (t, stage) => {
    await stage.send(['a1', 'a2'])
    const retries = way === 'later' ? 4 : 0 // with fewer, the message would give way
    const [consumer, ended] = start(stage, way, { retries }, ({ value, topic, partition, attempt = 1 }) => {
      if (stage.seen.push(`${value}/${attempt}`) > 3) return
      consumer.pause(topic, partition)
      setImmediate(() => consumer.resume(topic, partition))
      throw new Error('too many requests')
    })
    await Promise.race([ended, stage.saw('a2/1')])
    t.same([stage.seen, stage.errors.length], [['a1/1', 'a1/1', 'a1/1', 'a1/1', 'a2/1'], 3])
  })
}

/** Starts a consumer that pauses after every error, and for which `a1` always fails. @returns its warnings */
async function startBreaker (
  t: Test,
  stage: Stage,
  way: 'later' | 'wait',
  more: Partial<RetryingConsumerOptions>
): Promise<string[]> {
  const warnings: string[] = []
  const note = ({ message }: Error): unknown => message.startsWith(`group ${stage.name}:`) && warnings.push(message)
  process.on('warning', note)
  t.teardown(() => process.off('warning', note))
  await stage.send(['a1', 'a2'])
  const [consumer] = start(stage, way, { retries: 2, backOff: 0, ...more }, ({ value, topic, attempt }) => {
    stage.seen.push(`${value}/${attempt}`)
    if (String(value) !== 'a1') return
    consumer.pause(topic)
    setTimeout(() => consumer.resume(topic), 50)
    throw new Error('no price')
  })
  return warnings
}

for (const [way, third] of [['later', 'a2/1'], ['wait', 'a1/1']] as const) {
  test(
    `after \`retries\` such throws a message is named, and gives way unless order matters (${way})`,
    async (t, stage) => {
      const warnings = await startBreaker(t, stage, way, {})
      await until(() => stage.seen.length >= 4)
      t.same(stage.seen.slice(0, 4), ['a1/1', 'a1/1', third, 'a1/1'])
      t.equal(warnings.length, 1)
      t.match(warnings[0], `offset 0 in partition 0 of ${stage.name}`)
      t.same(await stage.deadLetters(), [])
    }
  )

  test(`with countWhilePaused, such throws lead to a dead letter (${way})`, async (t, stage) => {
    const warnings = await startBreaker(t, stage, way, { retry: { countWhilePaused: true } })
    await stage.saw('a1/3', 'a2/1')
    await until(async () => (await stage.deadLetters()).length > 0)
    t.same(stage.seen.toSorted(), ['a1/1', 'a1/2', 'a1/3', 'a2/1'])
    t.same(warnings, [])
  })
}

for (const way of ways.filter(way => way !== 'forEach')) {
  test(`a throw after the partition was resumed uses up a retry (${way})`, async (t, stage) => {
    await stage.send(['a1'])
    const [consumer, ended] = start(stage, way, { retries: 1 }, ({ topic }) => {
      stage.seen.push('a1')
      consumer.pause(topic)
      consumer.resume(topic)
      throw new Error('no price')
    })
    if (way === 'run' || way === 'transactional') await t.rejects(ended, { message: 'no price' })
    else await until(async () => stage.seen.length > 1 && (await stage.deadLetters()).length > 0)
    t.equal(stage.seen.length, 2)
  })
}

test('forEach backs off after such a throw, and goes on', async (t, stage) => {
  await stage.send(['a1'])
  const calls: number[] = []
  const [consumer, ended] = start(stage, 'forEach', { retries: 0 }, ({ topic }) => {
    if (calls.push(performance.now()) > 4) return
    consumer.pause(topic)
    consumer.resume(topic)
    throw new Error('too many requests')
  })
  await Promise.race([ended, until(() => calls.length > 4)])
  t.ok(calls[4]! - calls[3]! > 350, 'the fourth back-off is about 800 ms')
})

test('a retry that lies in another partition waits while its own is paused', async (t, stage) => {
  const { client, name } = stage
  await client.admin().createTopic({ name, partitions: 2 })
  const { partition: ofKey } = await client.producer().send({ topic: name, key: 'a', value: 'first' })
  await stage.send(['a1'], 1 - ofKey)
  const [consumer] = start(stage, 'later', { backOff: 0 }, ({ value, topic, partition, attempt }) => {
    if (partition === ofKey || stage.seen.push(`${value}/${attempt}`) > 2) return
    if (attempt === 2) consumer.pause(topic, partition)
    throw new Error('too many requests')
  })
  await stage.saw('a1/2')
  let copies = 0
  client.consumer({ group: `${name}-copies`, topics: [`${name}.${name}.retry`] }).forEach(() => copies++)
  await until(() => copies > 1, 'the second retry is due')
  await sleep(300)
  t.same(stage.seen, ['a1/1', 'a1/2'])
  consumer.resume(name)
  await until(() => stage.seen.length > 2)
  t.equal(stage.seen[2], 'a1/2')
})

test('a pause of another topic during each attempt does not make the retries of forEach endless', async (t, stage) => {
  await stage.send(['a1'])
  const other = `${stage.name}-other`
  const [consumer, ended] = start(stage, 'forEach', { retries: 2, topics: [stage.name, other] }, () => {
    stage.seen.push('a1')
    consumer.pause(other)
    consumer.resume(other)
    throw new Error('no price')
  })
  await t.rejects(ended, { message: 'no price' })
  t.equal(stage.seen.length, 3)
})

for (const groupProtocol of ['classic', 'consumer'] as const) {
  test(`the count and the wait last while the consumer keeps the partition (${groupProtocol})`, async (t, stage) => {
    const { client, name } = stage
    const [other, added] = [`${name}-other`, `${name}-added`]
    await Promise.all([stage.send(['a1']), client.admin().createTopic({ name: other })])
    const topics = [name, other, new RegExp(`^${added}$`)]
    const backOff = (failures: number) => failures < 3 ? 200 : '1h'
    const [consumer] = start(stage, 'wait', { topics, groupProtocol, backOff }, ({ topic, value, attempt }) => {
      stage.seen.push(`${value}/${attempt}`)
      if (topic !== name) return
      consumer.pause(other)
      consumer.resume(other)
      throw new Error('no price')
    })
    await stage.saw('a1/3')
    await client.producer().send({ topic: added, value: 'added' })
    await stage.saw('added/1')
    await consumer.seek(other, 0, 0)
    await client.producer().send({ topic: other, value: 'other' })
    await stage.saw('other/1')
    t.same(stage.seen.splice(0), ['a1/1', 'a1/2', 'a1/3', 'added/1', 'other/1'])
    await consumer.seek(name, 0, 0)
    await until(() => stage.seen.length > 0)
    t.equal(stage.seen[0], 'a1/1', 'a seek in its own partition begins anew')
  })
}
