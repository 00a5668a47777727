/** The operations that take only a job's id. Each must first look up the job's state, and who has reserved the job. */
import { RingMQError } from '../../client/errors/error.ts'
import { warn } from '../../client/warnings.ts'
import { debouncedKickText } from '../../protocol/domain/debounced-kicks.ts'
import { checkedId } from './arguments.ts'
import type { Job } from '../job.ts'
import { QueueCore } from './queue-core.ts'
import { withFeature } from './support.ts'
import { currentHandler } from '../stopping.ts'
import { isUnfinished, type JobStorage, type Outcome, type JobInfo } from '../storage/storage.ts'
import type { StoredChild } from '../storage/storage-features.ts'

const deleted: Outcome = { to: 'deleted' }
const unreserved = 'delayed or ready or buried'

/** Returns a job. If its delay or reservation has expired, a sweep first brings its state up to date. */
export async function findJob (storage: JobStorage, id: number): Promise<JobInfo | undefined> {
  const find = async (): Promise<JobInfo | undefined> => {
    const job = await storage.find(checkedId(id))
    return job !== undefined && isUnfinished(job) ? job : undefined
  }
  const job = await find()
  if (job === undefined || job.state === 'ready' || job.state === 'buried' || job.remainingMs > 0) return job
  await storage.sweep([job.topic])
  return await find()
}

/** Completes the job if the caller is the worker that reserved it, and otherwise cancels it. */
export async function deleteById (core: QueueCore, id: number): Promise<void> {
  const hold = core.held.byId(id)
  const handler = currentHandler.getStore()
  if (handler?.job.id === id) {
    const { job, owners } = handler
    const own = owners.find(owner => owner instanceof QueueCore)!
    // A handler may be calling another JobQueue, where this id could belong to a different job. It is the handler's own
    // job if that queue's storage accepts its reservation token.
    if (own === core || await core.storage.extend(job, job.token)) return await complete(own, id, job)
  }
  if (core.held.isTaken(id)) return await complete(core, id, hold?.job)
  // If a handler of this queue is running the job and no result is kept, deleting the job has the same effect as
  // cancelling it. Every storage supports deleting with the handler's reservation token.
  if (hold?.hasHandler === true && hold.job.keepsResult !== true && await core.store(hold.job, deleted)) {
    return hold.onCancelled?.()
  }
  const job = await findJob(core.storage, id)
  if (await move(core, job, deleted)) return
  const cancellation = job && await core.storage.cancel?.(id).catch((error: RingMQError) => {
    if (error.code !== 'NOT_SUPPORTED') throw error
  })
  if (cancellation !== 'cancelled') throw wrongState(id, cancellation === undefined ? job : undefined, unreserved)
  core.cancelled(id)
}

async function complete (core: QueueCore, id: number, held: Job | undefined): Promise<void> {
  if (held !== undefined && await core.store(held, deleted)) return
  const job = await findJob(core.storage, id)
  if (!await move(core, job, { to: 'deleted', isLate: true })) throw wrongState(id, job, unreserved)
}

/**
 * Returns false if the job has already finished.
 * @param name  completes "no job …" in the error
 */
export async function cancelById (
  core: QueueCore,
  id: number | undefined,
  name = `has the id ${id}`
): Promise<boolean> {
  const found = id === undefined ? 'unknown' : await withFeature(core.storage, 'control').cancel(id)
  if (found === 'cancelled') core.cancelled(id!)
  if (found !== 'unknown') return found === 'cancelled'
  throw new RingMQError('NOT_FOUND', `no job ${name}: it was never put, or it has ended and is no longer kept`)
}

export async function kickById (core: QueueCore, id: number): Promise<void> {
  const job = await findJob(core.storage, id)
  if (job?.state !== 'ready' && await move(core, job, { to: 'ready', delayMs: 0 })) return warnOfDebounced([job!])
  throw job?.isBlocked === true ? await blocked(core.storage, id) : wrongState(id, job, 'buried or delayed')
}

/** Warns if any of these kicked jobs, which belong to one topic, may now run after the job that has replaced it. */
export function warnOfDebounced (kicked: readonly JobInfo[]): void {
  const count = kicked.filter(job => job.wasDebounced).length
  if (count > 0) warn(debouncedKickText(kicked[0]!.topic, count))
}

async function move (core: QueueCore, job: JobInfo | undefined, outcome: Outcome): Promise<boolean> {
  if (job === undefined || job.state === 'reserved' || !await core.storage.finish(job, undefined, outcome)) return false
  core.changed(job.id)
  return true
}

/** @param states  the states in which the call would have moved the job */
function wrongState (id: number, job: JobInfo | undefined, states: string): RingMQError {
  const message = job?.state === 'reserved'
    ? `job ${id} is reserved: only its worker can finish it, with the job that reserve returned instead of the id`
    : `no job with the id ${id} is ${states}`
  return new RingMQError('NOT_FOUND', message)
}

/** Returns the error for kicking a blocked job. It names a buried descendant that holds up the flow, if any. */
async function blocked (storage: JobStorage, id: number): Promise<RingMQError> {
  const children = await storage.children?.(id) ?? []
  const buried = await buriedAmong(storage, children)
  const cause = children.length > 0 ? 'its children' : 'the running job with its debounceId'
  const remedy = buried === undefined ? '' : `: kick job ${buried.id} of ${buried.topic}, which is buried`
  return new RingMQError('NOT_FOUND', `job ${id} waits for ${cause}${remedy}`)
}

async function buriedAmong (storage: JobStorage, children: StoredChild[]): Promise<StoredChild | undefined> {
  const child = children.find(({ state }) => state === 'buried' || state === 'failed')
  return child?.state === 'failed' ? await buriedAmong(storage, await storage.children!(child.id)) : child
}
