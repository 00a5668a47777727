/** Tests retry topic names, retry times and the tracking of settled dead letters, without a broker. */
import assert from 'node:assert/strict'
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { topicNameProblem } from '../../../src/config/topic-config.ts'
import type { ConsumedMessage } from '../../../src/client/consumer/consumed-message.ts'
import { parseRetrySource } from '../../../src/protocol/domain/dead-letters.ts'
import { retryNames, retryOf } from '../../../src/client/retries/retry-names.ts'
import { cryptoRandom } from '../../../src/base/prng.ts'
import { waitMsAfter } from '../../../src/client/attempts/retry-rules.ts'
import { checkedPolicy } from '../../../src/client/retries/retry-policy.ts'
import { settledHeader, SettledLetters, SettledList } from '../../../src/client/retries/settled-letters.ts'
import fc from '../../support/properties.ts'

t.test('a group gets topics of its own, whatever its name', t => {
  t.match(retryNames('orders', 'billing'), { retries: 'orders.billing.retry', deadLetters: 'orders.billing.dlq' })
  t.match(retryNames('shop.orders', 'a b.c_é', '.failed'), {
    retries: 'shop.orders.a_20b_2ec_5f_c3_a9.retry',
    deadLetters: 'shop.orders.a_20b_2ec_5f_c3_a9.failed'
  })
  const topic = fc.stringMatching(/^[a-z._-]{1,249}$/)
  const group = fc.string({ minLength: 1, maxLength: 300, unit: 'grapheme' })
  fc.assert(fc.property(topic, group, topic, group, (topic, group, otherTopic, otherGroup) => {
    const names = retryNames(topic, group)
    for (const name of [names.retries, names.deadLetters]) assert.equal(topicNameProblem(name), undefined, name)
    if (topic !== otherTopic || Buffer.from(group).compare(Buffer.from(otherGroup)) !== 0) {
      assert.notEqual(retryNames(otherTopic, otherGroup).retries, names.retries)
    }
    if (group.trim() === group) assert.deepEqual(parseRetrySource(retryOf(names)), { topic, group })
  }))
  t.end()
})

t.test('each wait is longer, up to the longest', t => {
  const delay = (policy: Parameters<typeof checkedPolicy>[0], failures: number): number =>
    waitMsAfter(checkedPolicy(policy, { retries: 1000 }), failures, 'no', cryptoRandom)!
  const delays = (policy: Parameters<typeof checkedPolicy>[0], count: number): number[] =>
    Array.from({ length: count }, (_, i) => delay(policy, i + 1))
  t.same(delays(undefined, 6), [2000, 4000, 8000, 16_000, 30_000, 30_000])
  t.same(delays({ initialDelay: '1s', backoffFactor: 1.5, maxDelay: 2000 }, 4), [1000, 1500, 2000, 2000])
  t.equal(delay({ initialDelay: 0, backoffFactor: 1e300 }, 1000), 0)
  t.same(delays({ initialDelay: '20s' }, 2), [20_000, 30_000])
  t.same(delays({ initialDelay: '10m' }, 4).map(ms => ms / 60_000), [10, 20, 40, 60], 'the default maximum yields')
  t.same(delays({ initialDelay: '2h' }, 2), [7_200_000, 7_200_000])
  t.end()
})

t.test('wrong policies are refused in words', async t => {
  const client = new RingMQ({ brokers: '127.0.0.1:1' })
  t.teardown(async () => await client.close())
  const wrong = [
    { mode: 'strict' },
    { maxRetries: -1 },
    { maxRetries: 1.5 },
    { initialDelay: 'soon' },
    { maxDelay: '31d' },
    { backoffFactor: 0.5 },
    { topicSuffix: '.retry' },
    { topicSuffix: 'dlq' },
    { retries: -1 },
    null,
    5
  ] as any[]
  for (const retry of wrong) {
    t.throws(() => client.retryingConsumer({ group: 'billing', topics: ['orders'], retry }), {
      code: 'INVALID_ARGUMENT'
    }, JSON.stringify(retry))
    t.throws(
      () => client.deadLetters({ group: 'billing', topic: 'orders', retry }),
      { code: 'INVALID_ARGUMENT' },
      JSON.stringify(retry)
    )
  }
  t.throws(() => client.retryingConsumer({ group: 'billing', topics: ['orders'], retries: 1001 }), {
    message: /^retries: 1001 is not allowed; allowed: a whole number from 0 to 1000/
  })
  t.throws(() => client.deadLetters({ group: '', topic: 'orders' }), { code: 'INVALID_ARGUMENT' })
  const deadLetters = client.deadLetters({ group: 'billing', topic: 'orders' })
  for (const choice of [
    undefined,
    {},
    { ids: undefined },
    { ids: ['17'] },
    { all: false },
    { all: true, key: 'anna' },
    { id: '0-17' },
    { error: 5 }
  ] as any[]) {
    await t.rejects(deadLetters.redrive(choice), { code: 'INVALID_ARGUMENT' }, JSON.stringify(choice))
  }
})

t.test('lists say which letters are settled', async t => {
  const list = (offset: number, value: SettledList): ConsumedMessage => ({
    topic: 'dlq',
    partition: 0,
    offset,
    timestamp: 0,
    key: null,
    value: Buffer.from(String(value)),
    headers: { [settledHeader]: Buffer.from('drop') }
  })
  // Each round settles some of the letters that are left, by chance.
  await t.resolves(
    fc.assert(
      fc.asyncProperty(
        fc.array(fc.array(fc.boolean(), { minLength: 30, maxLength: 30 }), { maxLength: 5 }),
        async rounds => {
          const settled = new Set<number>()
          const lists: ConsumedMessage[] = []
          for (const [round, choices] of rounds.entries()) {
            const text = new SettledList()
            for (const [i, isChosen] of choices.entries()) {
              const offset = 2 * i // between two letters there are markers
              if (settled.has(offset)) {
                continue
              }
              if (isChosen) {
                text.add(offset)
              } else text.interrupt()
              if (isChosen) {
                settled.add(offset)
              }
            }
            lists.push(list(100 + round, text))
          }
          const read = await SettledLetters.among((async function* () {
            yield* lists
          })())
          for (let offset = 0; offset < 60; offset += 2) {
            assert.equal(read.has({ partition: 0, offset }), settled.has(offset))
          }
          assert.equal(read.has({ partition: 1, offset: 0 }), false)
        }
      )
    )
  )
})
