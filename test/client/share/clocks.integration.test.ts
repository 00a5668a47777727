// own process: it shifts the date of the SDK
/** Long waits end by the broker's clock or at an operator's request, whatever the worker's clock shows. */
import t from 'tap'
import { correctSystemClock } from '../../../src/base/clock.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { hourMs, Stage } from './kit.ts'

await t.test('with a manual clock', async t => {
  const broker = await openBroker(t, { clock: 'manual' })

  await t.test('retryNow and advance end the waits of a share consumer', async t => {
    const stage = new Stage(t, broker.address)
    const [admin, group] = [stage.client.admin(), stage.name]
    await admin.createTopic({ name: group, config: { 'retention.ms': '-1' } })
    await stage.send(['a1', 'b1', 'c1', 'a2', 'b2', 'c2'])
    const first = stage.start({}, (_, { postpone }) => postpone('30d'))
    await stage.saw('a1/1', 'b1/1', 'c1/1')
    await first.close()
    stage.start()
    const [a] = await admin.listBlockedKeys(group)
    t.match(a, { offset: 0, reason: /next attempt in/ })
    t.equal(await admin.retryNow(group, a!), 1)
    t.equal(await admin.retryNow(group, { key: 'b' }), 1)
    t.equal(await admin.retryNow(group, { key: '' }), 0)
    await stage.saw('a2/1', 'b2/1')
    t.notOk(stage.seen.includes('c2/1'))
    await broker.clock.advance('30d')
    await stage.saw('c2/1')
    for (const choice of [{}, { key: null }, { key: 'a', all: true }, { offset: 0 }, { all: true, topics: [] }]) {
      await t.rejects(admin.retryNow(group, choice as never), { code: 'INVALID_ARGUMENT' })
    }
    await t.rejects(admin.retryNow('unknown', { all: true }), { code: 'GROUP_ID_NOT_FOUND' })
  })

  await t.test('a wait that retention would cut short is refused, or ends in a dead letter', async t => {
    const stage = new Stage(t, broker.address)
    await stage.send(['a1', 'b1', 'c1'])
    await broker.clock.advance('5d')
    stage.start({ backOff: '3d' }, async ({ key }, { postpone }) => {
      if (String(key) === 'c') throw new Error('no')
      await postpone(String(key) === 'a' ? '1d' : '3d')
    })
    await until(async () => (await stage.deadLetters()).length === 2)
    const letters = Object.fromEntries((await stage.deadLetters()).map(({ value, error }) => [value, error]))
    t.match(letters, { b1: /cannot be postponed by 3d.*raise retention\.ms/, c1: /no/ })
  })

  await t.test('retention spares dead letters and unread retries', async t => {
    const stage = new Stage(t, broker.address)
    const [admin, retries] = [stage.client.admin(), `${stage.name}.${stage.name}.retry`]
    const countOf = async (topic: string) =>
      (await Array.fromAsync(stage.client.reader({ topic, until: 'end' }))).length
    await stage.send(['a1', 'b1'])
    const first = stage.start({ retries: 0 }, () => Promise.reject(new Error('no')))
    await until(async () => (await stage.deadLetters()).length === 2)
    await first.close()
    await stage.client.deadLetters({ group: stage.name, topic: stage.name }).redrive({ key: 'a' })
    await broker.clock.advance('8d')
    t.same([await countOf(stage.name), await countOf(retries), (await stage.deadLetters()).length], [0, 1, 1])
    await admin.resetOffsets(stage.name, { topic: retries, to: 'latest' })
    await broker.clock.advance('1m')
    t.equal(await countOf(retries), 0, 'a retry that was read expires')
  })

  await t.test("a retrying consumer's back-off counts from the real date, which the clock has passed", async t => {
    const stage = new Stage(t, broker.address)
    await stage.client.admin().createTopic({ name: stage.name, config: { 'retention.ms': '-1' } })
    await stage.send(['a1'])
    stage.client.retryingConsumer({ group: stage.name, topics: [stage.name], backOff: '1h' }).forEach(({ attempt }) => {
      if (stage.seen.push(`${attempt}`) === 1) throw new Error('no')
    })
    await t.resolves(stage.saw('2'))
  })
})

// With a folder, the broker has threads of its own, whose date stays right.
const broker = await openBroker(t, { dataDir: t.testdir(), threads: 1 })
for (const kind of ['shareConsumer', 'retryingConsumer'] as const) {
  await t.test(`a ${kind} whose clock is a day ahead retries, and stores its dead letter`, async t => {
    const stage = new Stage(t, broker.address)
    await stage.send(['a1'])
    correctSystemClock(24 * hourMs)
    t.teardown(() => correctSystemClock(0))
    const options = { group: stage.name, topics: [stage.name], retries: 1, backOff: '1ms', onError: () => {} } as const
    const fail = (): Promise<never> => Promise.reject(new Error('no'))
    stage.client[kind](options).forEach(fail)
    await until(async () => (await stage.deadLetters()).length > 0)
    t.match(await stage.deadLetters(), [{ attempts: 2 }])
  })
}
