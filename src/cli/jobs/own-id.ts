/** Finds the job that `TUBE --own-id KEY` names. */
import type { JobClient } from '../../client/jobs/job-client.ts'
import { CliError, exitCode } from '../failure.ts'
import { parseJobShape } from './job-arguments.ts'

export async function findByOwnId (client: JobClient, tube: string, ownId: string): Promise<number> {
  const id = await client.findId(tube, parseJobShape(tube, { ownId }).uniqueId!)
  if (id === undefined) {
    throw new CliError(`tube ${tube} has no job with the idempotency key ${ownId}`, exitCode.notFound)
  }
  return id
}
