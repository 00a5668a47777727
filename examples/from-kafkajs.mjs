// Moves a consumer group from kafkajs (`npm install kafkajs`) to the SDK, one instance at a time, while orders keep
// arriving. Needs a broker on 127.0.0.1:9092: `node from-kafkajs.mjs`
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { Kafka, logLevel } from 'kafkajs'
import { RingMQ } from 'ringmq'

const brokers = [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092']
const topic = 'moving-orders'
const group = 'moving-billing'

// The service before the move. Each function starts one instance, and returns the function that stops it.
async function startWithKafkajs (bill) {
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING })
  // The short intervals only make this example quick.
  const consumer = kafka.consumer({ groupId: group, heartbeatInterval: 200, maxWaitTimeInMs: 200 })
  await consumer.connect()
  await consumer.subscribe({ topics: [topic], fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => bill(String(message.value)) })
  return () => consumer.disconnect()
}

// The service after the move has the same group and the same topics.
function startWithSdk (bill) {
  const client = new RingMQ({ brokers })
  const running = client.consumer({ group, topics: [topic] }).forEach(({ value }) => bill(String(value)))
  return () => Promise.all([client.close(), running])
}

const shop = new RingMQ({ brokers })
await shop.admin().ensureTopic({ name: topic, partitions: 6 })
const unbilled = new Set()
const closing = new AbortController()
async function sell () {
  let count = 0
  for (; !closing.signal.aborted; count++) {
    const order = randomUUID()
    unbilled.add(order)
    await shop.producer().send({ topic, key: order, value: order })
    await sleep(10)
  }
  return count
}
const selling = sell()

/** Starts an instance, which would be a process of its own, and waits until it gets orders. */
async function deploy (start) {
  const working = Promise.withResolvers()
  const stop = await start(order => {
    // An order can come twice when its partition moves, so the handler is idempotent.
    unbilled.delete(order)
    working.resolve()
  })
  await working.promise
  return stop
}

const stops = await Promise.all([deploy(startWithKafkajs), deploy(startWithKafkajs)])
for (const [index, stopOld] of stops.entries()) {
  stops[index] = await deploy(startWithSdk)
  await stopOld()
  console.log(`instance ${index + 1} now uses the SDK`)
}

closing.abort()
const count = await selling
for (let waits = 0; unbilled.size > 0 && waits < 600; waits++) await sleep(100)
console.log(`${count} orders were sent, and ${unbilled.size} were lost`)
await Promise.all([...stops.map(stop => stop()), shop.close()])
