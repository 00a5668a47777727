/**
 * A running job still has its idempotency key. If its handler put the next job of a chain with that key, the put would
 * store nothing, and the chain would end.
 */
import { shown } from '../../client/errors/error.ts'
import type { Job } from '../job.ts'
import { currentHandler } from '../stopping.ts'
import type { JobStorage, NewJob } from '../storage/storage.ts'
import { rejection } from './arguments.ts'
import type { HeldJobs } from './held-jobs.ts'

function runningWithKey ({ topic, uniqueId }: NewJob): Job | undefined {
  const { job, isRunning } = currentHandler.getStore() ?? {}
  return isRunning === true && job!.topic === topic && job!.idempotencyKey === uniqueId ? job : undefined
}

/** Checks a put on the handler's own queue, before anything is stored. */
export function refuseOwnKey (held: HeldJobs, job: NewJob): void {
  const running = runningWithKey(job)
  const hold = running && held.of(running)
  if (hold !== undefined && hold.outcome?.to !== 'deleted') throw ownKey(job)
}

/** Checks the id that another queue has returned. That queue has the same jobs if it accepts the handler's token. */
export async function refuseOwnId (storage: JobStorage, job: NewJob, id: number): Promise<void> {
  const running = runningWithKey(job)
  if (running?.id === id && await storage.extend(running, running.token)) throw ownKey(job)
}

const ownKey = ({ uniqueId }: NewJob): Error =>
  rejection(
    `idempotencyKey: ${shown(uniqueId)} belongs to the job that is running this handler, so the put would store ` +
      'nothing; give the next job another key or a debounceId, or call postpone to run this job again'
  )
