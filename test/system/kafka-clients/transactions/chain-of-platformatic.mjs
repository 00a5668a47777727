/**
 * Copies a topic with @platformatic/kafka, in transactions with the group's offsets: BROKERS INPUT OUTPUT GROUP ID.
 * Ends at the first error: the next one begins at the committed offsets.
 */
import { Consumer, MessagesStreamFallbackModes, MessagesStreamModes, Producer } from '@platformatic/kafka'

const [brokers, input, output, groupId, transactionalId] = process.argv.slice(2)
const common = { clientId: 'chain', bootstrapBrokers: brokers.split(','), retries: 5, retryDelay: 200 }
const transactionRecords = 20
// It repeats without end what an idempotent producer is refused.
const stuckMs = 20_000

const producer = new Producer({ ...common, idempotent: true, transactionalId, timeout: 10_000 })
const stuck = setTimeout(() => process.exit(2), stuckMs)
// The first transaction ends what an earlier program has left open: before the offsets are asked for.
const first = await producer.beginTransaction()
await first.cancel()
const consumer = new Consumer({ ...common, groupId })
const stream = await consumer.consume({
  topics: [input],
  mode: MessagesStreamModes.COMMITTED,
  fallbackMode: MessagesStreamFallbackModes.EARLIEST,
  autocommit: false,
  isolationLevel: 1,
  maxWaitTime: 200,
  sessionTimeout: 10_000,
  heartbeatInterval: 500
})
let messages = []
for await (const message of stream) {
  messages.push(message)
  if (messages.length < transactionRecords && stream.readableLength > 0) continue
  const last = new Map(messages.map(message => [message.partition, message]))
  for (const aborts of Math.random() < 0.2 ? [true, false] : [false]) {
    const transaction = await producer.beginTransaction()
    await transaction.send({ messages: messages.map(({ partition, value }) => ({ topic: output, partition, value })) })
    if (aborts) await transaction.abort()
    else {
      await transaction.addConsumer(consumer)
      for (const one of last.values()) await transaction.addOffset(one)
      await transaction.commit()
    }
  }
  messages = []
  stuck.refresh()
}
