// A job queue in this program's memory: put, reserve, delete. Needs no broker: `node jobs-basic.mjs`
import { JobQueue } from 'ringmq/jobs'

const queue = await new JobQueue().start()
await queue.put('reports', 'monthly', { delay: '1s' })
await queue.put('reports', 'daily')
await queue.put('reports', 'for the boss', { priority: 1 })

for (let done = 0; done < 3; done++) {
  const job = await queue.reserve('reports', { timeout: '10s' })
  console.log(`${job.id}: ${job.body}`)
  await queue.delete(job)
}
await queue.close()
