/** Tests which producers the client shares, and how closing it affects calls. */
import t from 'tap'
import type { RingMQ } from '../../src/index.ts'
import { committedBy, connect, group, openNumbers, put } from './consumer-kit.ts'

t.test('calls through orderedProducer() stay in order, wherever the program asks for the producer', async t => {
  const { client } = await openNumbers(t)
  const kept = client.orderedProducer()
  await kept.sendSingleOrderedMessage('numbers', 'order-1', null, 'created')
  const sent = await Promise.all([
    client.orderedProducer({}).sendSingleOrderedMessage('numbers', 'order-1', null, 'paid'),
    kept.sendSingleOrderedMessage('numbers', 'order-1', null, 'shipped')
  ])
  t.same(sent.map(({ offset }) => offset), [1, 2])
  t.not(client.orderedProducer({ compression: 'gzip' }), kept)
})

t.test('calls that were made before close() finish, also the first ones of a client', async t => {
  const { broker, client: observer, raw } = await openNumbers(t)
  await put(raw, ['0'])
  const message = { topic: 'numbers', value: 'x' }
  const deadLetters = { group: 'readers', topic: 'numbers', retry: { maxRetries: 0 } }
  const calls: Record<string, (client: RingMQ) => Promise<unknown>> = {
    send: async client => await client.producer().send(message),
    transaction: async client => await client.producer().transaction(async tx => await tx.send(message)),
    delayed: async client => await client.delayedProducer().produceDelayedAfter(message, '1h'),
    ordered: async client => await client.orderedProducer().sendSingleOrderedMessage('numbers', 'group', null, 'x'),
    admin: async client => await client.admin().listTopics(),
    fetch: async client => await client.reader({ topic: 'numbers' }).fetch({ partition: 0, offset: 0 }),
    fail: async client =>
      await client.deadLetters(deadLetters).handleFailedMessage(
        { ...message, partition: 0, offset: 0 },
        new Error('no')
      ),
    redrive: async client => await client.deadLetters(deadLetters).redrive({ all: true })
  }
  for (const [name, call] of Object.entries(calls)) {
    const client = connect(t, broker)
    await t.resolves(Promise.all([call(client), client.close(), client.close()]), name)
    await t.rejects(call(client), { code: 'CLOSED' }, name)
  }
  t.equal(
    (await observer.reader({ topic: 'numbers.readers.retry' }).fetch({ partition: 0, offset: 0 })).messages.length,
    1
  )
})

t.test('close() refuses wrong options, and can be a listener', async t => {
  const { client } = await openNumbers(t)
  await t.rejects(client.close({ timeout: 'soon' as never }), { code: 'INVALID_ARGUMENT' })
  await t.rejects(client.close({ timeoutMs: 5 } as never), { message: /timeout/ })
  await client.admin().listTopics()
  await client.close('SIGTERM' as never)
  await t.rejects(client.admin().listTopics(), { code: 'CLOSED' })
})

t.test('a close() that a handler starts but does not wait for resolves when the offsets are committed', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, ['0'])
  let closed: Promise<void> | undefined
  await client.consumer(group).forEach(() => {
    closed = client.close()
  })
  await closed
  t.same(await committedBy(raw), [1])
})
