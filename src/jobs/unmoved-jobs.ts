/** The errors of a `kick` or a `delete` by id that has changed nothing. */
import { RingMQError } from '../client/errors/error.ts'
import type { JobState, JobStorage, SeenJob } from './storage.ts'
import type { StoredChild } from './storage-features.ts'

/** @param from  the states in which the call would have moved the job */
export function wrongStateError (id: number, job: SeenJob | undefined, from: readonly JobState[]): RingMQError {
  const message = job?.state === 'reserved'
    ? `job ${id} is reserved: only its worker can finish it, with the job that reserve returned instead of the id`
    : `no job with the id ${id} is ${from.filter(state => state !== 'reserved').join(' or ')}`
  return new RingMQError('NOT_FOUND', message)
}

/** Names a buried job that holds up the flow, if there is one. */
export async function blockedError (storage: JobStorage, id: number): Promise<RingMQError> {
  const buried = await buriedBelow(storage, id)
  const remedy = buried === undefined ? '' : `: kick job ${buried.id} of ${buried.topic}, which is buried`
  return new RingMQError('NOT_FOUND', `job ${id} waits for its children${remedy}`)
}

async function buriedBelow (storage: JobStorage, id: number): Promise<StoredChild | undefined> {
  const child = (await storage.children?.(id))?.find(({ state }) => state === 'buried' || state === 'failed')
  return child?.state === 'failed' ? await buriedBelow(storage, child.id) : child
}
