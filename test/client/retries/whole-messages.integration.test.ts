/** Tests that any message a topic has accepted survives retries, dead-lettering and redrive intact. */
import t from 'tap'
import type { RetriedMessage } from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { billing, connect, deadLettersOf, run } from './kit.ts'

const once = { ...billing, retry: { maxRetries: 1, initialDelay: 1 } }

t.test('a message that fits only compressed, with repeated headers and an error that has a cause', async t => {
  const client = connect(t, await openBroker(t))
  const value = Buffer.alloc(2_000_000, 'row')
  await client.producer({ compression: 'gzip' }).send({
    topic: 'orders',
    value,
    headers: { via: ['a', null, 'b'], from: 'shop' }
  })
  const given: RetriedMessage[] = []
  run(t, client, once, message => {
    if (given.push(message) < 3) throw new TypeError('fetch failed', { cause: new Error('read ECONNRESET') })
  })
  await until(async () => (await deadLettersOf(client)).length === 1)
  const [letter] = await deadLettersOf(client)
  t.equal(letter!.error, 'TypeError: fetch failed; caused by Error: read ECONNRESET')
  await client.deadLetters({ group: 'billing', topic: 'orders' }).redrive({ all: true })
  await until(() => given.length === 3)
  for (const message of [...given, letter!]) {
    t.ok(message.value!.equals(value))
    t.same(message.headers, { via: Buffer.from('b'), from: Buffer.from('shop') })
    t.same(message.repeatedHeaders, { via: [Buffer.from('a'), null, Buffer.from('b')] })
  }
})

t.test('it can be put away in a transaction of the program, and one too large to be delayed is a dead letter', async t => {
  const client = connect(t, await openBroker(t))
  const deadLetters = client.deadLetters({ group: 'billing', topic: 'orders' })
  const failed = (bytes: number): Parameters<typeof deadLetters.handleFailedMessage>[0] => ({
    topic: 'orders',
    partition: 0,
    offset: 0,
    value: Buffer.alloc(bytes)
  })
  const { due } = await client.producer().transaction(async transaction =>
    await deadLetters.handleFailedMessage(failed(2_000_000), new Error('no'), { transaction })
  )
  t.type(due, Date)
  t.same(await deadLetters.handleFailedMessage(failed(25 * 2 ** 20), new Error('no')), { due: null })
  t.equal((await deadLettersOf(client))[0]!.value!.length, 25 * 2 ** 20)
})
