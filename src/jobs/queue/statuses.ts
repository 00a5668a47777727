/** Reads a job's status for a queue, which sees every topic, or for a task, which passes its own. */
import { copyArgument } from '../../base/copy-argument.ts'
import type { JobStatus, WaitForOptions } from '../job-status.ts'
import { currentHandler } from '../stopping.ts'
import { checkedId } from './arguments.ts'
import type { QueueCore } from './queue-core.ts'
import { reads } from './relations.ts'

export async function readStatus (core: QueueCore, id: number, topic?: string): Promise<JobStatus> {
  checkedId(id)
  currentHandler.getStore()?.awaits(id)
  return await core.use('results', storage => storage.status(id, undefined, topic), reads.job(id))
}

export async function waitForJob (
  core: QueueCore,
  id: number,
  options: WaitForOptions,
  topic?: string
): Promise<JobStatus> {
  core.checkAccepting()
  currentHandler.getStore()?.awaits(id)
  if (core.mustStart) {
    options = copyArgument(options)
    await core.start()
  }
  return await core.waiters.wait(id, options, topic)
}
