/** Finds the job that `TUBE --idempotency-key KEY` names. */
import type { JobClient } from '../../client/jobs/job-client.ts'
import { notFoundError } from '../failure.ts'
import { checkIdempotencyKey, checkTubes } from './job-arguments.ts'

export async function findByIdempotencyKey (client: JobClient, tube: string, idempotencyKey: string): Promise<number> {
  checkTubes([tube])
  const id = await client.findId(tube, checkIdempotencyKey('--idempotency-key', idempotencyKey))
  if (id === undefined) throw notFoundError(`tube ${tube} has no job with the idempotency key ${idempotencyKey}`)
  return id
}
