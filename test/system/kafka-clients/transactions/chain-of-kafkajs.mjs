/**
 * Copies a topic with kafkajs, in transactions with the group's offsets: BROKERS INPUT OUTPUT GROUP ID. Ends at the
 * first error: the next one begins at the committed offsets.
 */
import kafkajs from '../../../support/kafkajs.ts'

const [brokers, input, output, groupId, transactionalId] = process.argv.slice(2)
const kafka = new kafkajs.Kafka({ clientId: 'chain', brokers: brokers.split(','), logLevel: kafkajs.logLevel.NOTHING })
const end = error => {
  console.error(error)
  process.exit(1)
}

const producer = kafka.producer({
  transactionalId,
  transactionTimeout: 10_000,
  idempotent: true,
  maxInFlightRequests: 1
})
await producer.connect()
// The first transaction ends what an earlier program has left open: before the offsets are asked for.
await (await producer.transaction()).abort()
const consumer = kafka.consumer({
  groupId,
  sessionTimeout: 10_000,
  heartbeatInterval: 500,
  maxWaitTimeInMs: 200,
  readUncommitted: false
})
consumer.on('consumer.crash', ({ payload }) => {
  if (!payload.restart) end(payload.error)
})
await consumer.connect()
await consumer.subscribe({ topic: input, fromBeginning: true })
await consumer.run({
  autoCommit: false,
  eachBatch: async ({ batch: { partition, messages } }) => {
    try {
      for (const aborts of Math.random() < 0.2 ? [true, false] : [false]) {
        const transaction = await producer.transaction()
        await transaction.send({ topic: output, messages: messages.map(({ value }) => ({ partition, value })) })
        if (aborts) await transaction.abort()
        else {
          await transaction.sendOffsets({
            consumerGroupId: groupId,
            topics: [{ topic: input, partitions: [{ partition, offset: String(Number(messages.at(-1).offset) + 1) }] }]
          })
          await transaction.commit()
        }
      }
    } catch (error) {
      end(error)
    }
  }
})
