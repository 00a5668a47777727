/** What the client itself promises: which producers it shares, and what closing does to calls. */
import t from 'tap'
import { openNumbers } from './consumer-kit.ts'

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
