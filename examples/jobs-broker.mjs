// Programs share the jobs in RingMQ's brokers, and each order is packed once. Needs a broker on 127.0.0.1:9092 (`npm
// start`): `node jobs-broker.mjs`
import { RingMQ } from 'ringmq'
import { Task } from 'ringmq/jobs'

const brokers = process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'
const warehouse = new RingMQ({ brokers })
const shop = new RingMQ({ brokers })

const packed = Promise.withResolvers()
const parcels = new Task(warehouse.jobs(), {
  topic: 'parcels',
  handler: async ({ order, item }) => {
    console.log(`order ${order}: pack one ${item}`)
    if (item === 'book') packed.resolve()
  }
})

const orders = new Task(shop.jobs(), { topic: 'parcels' })
// Somebody has clicked twice: the key is taken, so the second job is not put.
const [first, second] = await Promise.all(
  [1, 2].map(() => orders.put({ order: 17, item: 'lamp' }, { idempotencyKey: 'order-17', keep: '1d' }))
)
console.log(first === second)
await orders.put({ order: 18, item: 'book' })
parcels.start()
await packed.promise

await warehouse.close()
await shop.close()
