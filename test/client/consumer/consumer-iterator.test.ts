/** Loops over the messages of a consumer. */
import t from 'tap'
import { until } from '../../support/until.ts'
import { committedBy, connect, group, numbers, openNumbers, put } from '../consumer-kit.ts'

t.test('a message counts as done when the next one is asked for', async t => {
  const { broker, client, raw } = await openNumbers(t)
  await put(raw, numbers(5))
  const seen: string[] = []
  for await (const { value } of client.consumer(group)) {
    seen.push(String(value))
    if (seen.length === 3) break
  }
  t.same(seen, ['0', '1', '2'])
  t.same(await committedBy(raw), [2])
  await t.rejects(async () => {
    for await (const { value } of client.consumer(group)) {
      if (seen.push(String(value)) === 4) throw new Error('no')
    }
  }, { message: 'no' })
  t.same(seen.slice(3), ['2'])
  const other = connect(t, broker)
  const loop = (async () => {
    for await (const { value } of other.consumer(group)) seen.push(String(value))
  })()
  await until(() => seen.length === 7)
  await other.close()
  await loop
  t.same(seen.slice(4), ['2', '3', '4'])
  t.same(await committedBy(raw), [5], 'whoever closes the client lets the loop finish')
})

t.test('a loop that waits can be left, and so can one that never began', async t => {
  const { client } = await openNumbers(t)
  const messages = client.consumer(group)[Symbol.asyncIterator]()
  const next = messages.next()
  await messages.return!()
  t.same(await next, { done: true, value: undefined })
  t.same(await messages.next(), { done: true, value: undefined })
  t.same(await client.consumer(group)[Symbol.asyncIterator]().return!(), { done: true, value: undefined })
})

t.test('messages that others are to get are not given out any more', async t => {
  const { broker, client, raw } = await openNumbers(t, 2)
  const clients = [client, connect(t, broker)]
  const seen: string[][] = [[], []]
  const loops = clients.map(async (client, i) => {
    for await (const { value } of client.consumer(group)) {
      await new Promise(resolve => setImmediate(resolve))
      seen[i]!.push(String(value))
    }
  })
  let sent = 0
  await until(async () => {
    for (const partition of [0, 1]) await put(raw, numbers(20, (sent += 20) - 20), partition)
    return seen.every(({ length }) => length > 0)
  }, 'both read')
  await until(() => seen.flat().length >= sent)
  for (const client of clients) await client.close()
  await Promise.all(loops)
  t.same(seen.flat().sort((a, b) => Number(a) - Number(b)), numbers(sent), 'each came once')
  t.same(await committedBy(raw, 2), [sent / 2, sent / 2])
})

t.test('what a loop cannot do ends it', async t => {
  const { client } = await openNumbers(t)
  await client.close()
  await t.rejects(client.consumer(group)[Symbol.asyncIterator]().next(), { code: 'CLOSED' })
})
