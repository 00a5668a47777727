/** Tests the ordered commands against a running broker. */
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { createTopic } from '../../broker/requests.ts'
import { type Output, runHere } from '../in-process.ts'

t.test('an operator sees where message groups are', async t => {
  const broker = await openBroker(t)
  const run = async (...args: string[]): Promise<Output> =>
    await runHere(t, ['ordered', ...args, '--broker', broker.address])
  await createTopic(await openClient(t, broker), 'orders', 2)
  t.match(await run('list'), { code: 0, stdout: 'no topic has ordered messages\n' })
  await using client = new RingMQ({ brokers: broker.address })
  const sent = await client.orderedProducer().sendOrderedMessages(
    'orders',
    ['anna', 'ben', 'carl'].map(messageGroup => ({ messageGroup, value: 'a' }))
  )
  t.match(await run('list'), { code: 0, stdout: /│ orders +│ 2 +│ 3 +│ 1 +│ 2 +│/ })
  t.match(JSON.parse((await run('list', '--topic', 'orders', '--json')).stdout), [{ topic: 'orders' }])
  t.match(await run('describe', 'anna', 'dora', '--topic', 'orders'), {
    code: 0,
    stdout: new RegExp(
      `^anna: partition ${sent[0]!.partition} \\(slot \\d+\\)\ndora: no message so far \\(slot \\d+\\)\n$`
    )
  })
  t.match(await run('describe', 'anna'), { code: 2, stderr: /no topic named/ })
  t.match(await run('list', '--topic', 'none'), { code: Number, stderr: /none/ })
  const metrics = await (await fetch(`http://${broker.address}/metrics`)).text()
  t.equal(
    [...metrics.matchAll(/^ringmq_ordered_slots\{topic="orders",partition="\d"\} (\d)$/gm)].reduce(
      (sum, [, count]) => sum + Number(count),
      0
    ),
    3
  )
})
