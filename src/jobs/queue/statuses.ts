/** Reads a job's status for a queue, which sees every topic, or for a task, which passes its own. */
import { copyArgument } from '../../base/copy-argument.ts'
import { RingMQError } from '../../client/errors/error.ts'
import type { JobStatus, WaitForOptions } from '../job-status.ts'
import { currentHandler } from '../stopping.ts'
import { checkedId } from './arguments.ts'
import type { QueueCore } from './queue-core.ts'
import { reads } from './relations.ts'

export async function readStatus (core: QueueCore, id: number, topic?: string): Promise<JobStatus> {
  checkedId(id)
  checkHonoured(core, topic)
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
  checkHonoured(core, topic)
  currentHandler.getStore()?.awaits(id)
  if (core.mustStart) {
    options = copyArgument(options)
    await core.start()
  }
  return await core.waiters.wait(id, options, topic)
}

/** A `status` without the parameter `topic` would leak other topics' results. One with `...args` has the length 0. */
function checkHonoured ({ storage }: QueueCore, topic: string | undefined): void {
  const count = storage.status?.length
  if (topic === undefined || (count !== 1 && count !== 2)) return
  const remedy = "give it the parameters (id, waiting, topic), and return 'unknown' for a job of another topic"
  throw new RingMQError('NOT_SUPPORTED', `the storage's method status ignores the task's topic; ${remedy}`)
}
