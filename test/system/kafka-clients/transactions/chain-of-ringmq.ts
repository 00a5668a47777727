/**
 * Copies a topic with our own client: BROKERS INPUT OUTPUT GROUP ID. Its transactions now and then fail, and are done
 * again.
 */
import { RingMQ } from '../../../../src/index.ts'

const [brokers, input, output, group, transactionalId] = process.argv.slice(2) as [
  string,
  string,
  string,
  string,
  string
]
const client = new RingMQ({ brokers: brokers.split(',') })
const copier = client.transactionalConsumer({
  group,
  topics: [input],
  transactionalId,
  timeout: '10s',
  sessionTimeout: '10s',
  maxMessages: 20,
  retries: 50,
  onError: () => {}
})
await copier.run(async (messages, tx) => {
  for (const { value } of messages) await tx.send({ topic: output, value })
  if (Math.random() < 0.2) throw new Error('drawn')
})
