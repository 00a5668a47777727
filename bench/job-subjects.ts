/** The broker of this project as a job queue: its port is the one for clients of beanstalkd. */
import { setTimeout as sleep } from 'node:timers/promises'
import { freePort } from '../test/support/ports.ts'
import { answersJobs } from './peers/beanstalkd.ts'
import { dataFolder, type RingmqOptions, startRingmq, type Subject } from '../test/support/programs/subjects.ts'

/** Each waits up to 10 s for the leader, which reads all jobs first. */
const requestsMax = 30

export async function startJobs (
  options: Pick<RingmqOptions, 'flush' | 'keepData' | 'root' | 'env'>
): Promise<Subject> {
  const port = await freePort()
  const subject = await startRingmq({
    ...options,
    flags: ['--jobs-port', String(port), '--log-internal-flush', options.flush],
    dataDir: dataFolder('ringmq-jobs')
  })
  // The port opens a moment after the other one.
  for (let left = requestsMax; !await answersJobs(port).catch(async () => await sleep(100, false));) {
    if (--left === 0) throw new Error('the job queue does not answer')
  }
  return { ...subject, port }
}
