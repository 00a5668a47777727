/** Ten thousand dead letters of one group are tried again by that group alone, each once. */
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'

const messages = 10_000
const atOnce = 1000

t.test('a redrive reaches only the group that failed', async t => {
  const client = new RingMQ({ brokers: (await openBroker(t)).address, timeout: 120_000 })
  t.teardown(async () => await client.close())
  await client.admin().createTopic({ name: 'orders', partitions: 2 })
  for (let first = 0; first < messages; first += atOnce) {
    await client.producer().sendBatch(
      Array.from({ length: atOnce }, (_, i) => ({ topic: 'orders', key: String(first + i), value: String(first + i) }))
    )
  }
  const seen: Record<string, string[]> = { billing: [], shipping: [] }
  let failures = 0
  let isDown = true
  const stop = new AbortController()
  const running = Object.keys(seen).map(async group => {
    await client.retryingConsumer({ group, topics: ['orders'], retry: { maxRetries: 0 } }).forEach(({ value }) => {
      if (!isDown) {
        seen[group]!.push(String(value))
        return
      }
      failures++
      throw new Error('down')
    }, { signal: stop.signal })
  })
  const lettersOf = async (group: string): Promise<number> =>
    (await Array.fromAsync(client.deadLetters({ group, topic: 'orders' }).list())).length
  await until(() => failures >= 2 * messages, 'both groups fail')
  await until(
    async () => await lettersOf('billing') === messages && await lettersOf('shipping') === messages,
    'all are dead letters'
  )
  isDown = false
  t.equal(await client.deadLetters({ group: 'billing', topic: 'orders' }).redrive({ all: true }), messages)
  await until(() => seen.billing!.length >= messages, 'billing has them')
  t.same([await lettersOf('billing'), await lettersOf('shipping')], [0, messages])
  stop.abort()
  await Promise.all(running)
  t.equal(seen.billing!.length, messages)
  t.equal(new Set(seen.billing).size, messages)
  t.same(seen.shipping, [])
})
