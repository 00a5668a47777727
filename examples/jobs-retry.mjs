// A handler that fails is tried again, each time later, and its job is put aside in the end: `node jobs-retry.mjs`
import { JobQueue, Task } from 'ringmq/jobs'

const queue = await new JobQueue().start()
let isOnline = false
const { promise: sent, resolve } = Promise.withResolvers()
const { promise: givenUp, resolve: giveUp } = Promise.withResolvers()
const emails = new Task(queue, {
  topic: 'emails',
  handler: ({ to }) => {
    if (!isOnline) throw new Error('no connection')
    console.log(`sent to ${to}`)
    resolve()
  },
  retries: 2,
  backOff: '100ms',
  onError: (error, job) => {
    console.log(`attempt ${job.attempts}: ${error.message}`)
    if (job.attempts === 3) giveUp()
  }
})
emails.start()

await emails.put({ to: 'anna' })
await givenUp
while ((await queue.stats('emails')).buried === 0) await new Promise(resolve => setTimeout(resolve, 10))

isOnline = true
console.log('online again')
await queue.kickBuried('emails', 100)
await sent
await queue.close()
