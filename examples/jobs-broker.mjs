// Programs share the jobs in RingMQ's brokers, and each order is packed once. Needs a broker on 127.0.0.1:9092 (`npm
// start`): `node jobs-broker.mjs`
import { BrokerStorage, JobQueue, Task } from 'ringmq/jobs'

const brokers = process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'
const warehouse = await new JobQueue({ storage: new BrokerStorage({ brokers }) }).start()
const shop = await new JobQueue({ storage: new BrokerStorage({ brokers }) }).start()

const packed = Promise.withResolvers()
const parcels = new Task(warehouse, {
  topic: 'parcels',
  handler: async ({ order, item }) => {
    console.log(`order ${order}: pack one ${item}`)
    if (item === 'book') packed.resolve()
  }
})

// Somebody has clicked twice: while the first job is there, the second one is not put.
const [first, second] = await Promise.all(
  [1, 2].map(() => shop.put('parcels', JSON.stringify({ order: 17, item: 'lamp' }), { uniqueId: 'order-17' }))
)
console.log(first === second)
await shop.put('parcels', JSON.stringify({ order: 18, item: 'book' }))
parcels.start()
await packed.promise

await warehouse.stop()
await shop.stop()
