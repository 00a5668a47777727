// Cancels orders that are not paid in time. Each order has a delayed job, and its payment deletes that: `node
// jobs-order-timeout.mjs`
import { JobQueue, Task } from 'ringmq/jobs'

const queue = await new JobQueue().start()
const { promise: cancelled, resolve } = Promise.withResolvers()
const timeouts = new Task(queue, {
  topic: 'order-timeouts',
  handler: ({ order }) => {
    console.log(`${order} was not paid: cancelled`)
    resolve()
  }
})
timeouts.start()

const lamp = await timeouts.put({ order: 'lamp' }, { delay: '2s' })
await timeouts.put({ order: 'book' }, { delay: '2s' })

await queue.delete(lamp)
console.log('lamp was paid')

await cancelled
await queue.close()
