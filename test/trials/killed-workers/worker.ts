/** A worker process of the trial. It prints the tube and the wait of each job, and takes long jobs after any input. */
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from '../../../src/client/index.ts'
import { Task } from '../../../src/jobs/tasks/task.ts'

export interface Work {
  readonly putMs: number
  readonly workMs: number
  readonly isPoison?: boolean
}

const [brokers, retries] = process.argv.slice(2)
const queue = new RingMQ({ brokers: brokers! }).jobs()
const crashRetries = retries === undefined ? undefined : Number(retries)
const [long, mail] = ['long', 'mail'].map(topic =>
  new Task<Work>(queue, {
    topic,
    concurrency: 20,
    crashRetries,
    onError: () => {},
    handler: async ({ putMs, workMs, isPoison }) => {
      console.log(topic, performance.timeOrigin + performance.now() - putMs)
      if (workMs > 0) await sleep(workMs)
      if (isPoison === true) process.kill(process.pid, 'SIGKILL')
    }
  })
)
process.stdin.on('end', () => process.exit()).once('data', () => long!.start())
mail!.start()
await mail!.waitUntilReady()
console.log('ready', 0)
