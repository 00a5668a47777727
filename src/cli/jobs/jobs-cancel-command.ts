/** `jobs cancel` ends unfinished jobs in any state, by their ids or by an idempotency key. */
import { JobClient } from '../../client/jobs/job-client.ts'
import type { ClientRun } from '../client-command.ts'
import { CliError, exitCode, usageError } from '../failure.ts'
import { printJson, printLine } from '../terminal/output.ts'
import { plural } from '../terminal/table.ts'
import { type JobsFlags, parseJobIds } from './job-arguments.ts'
import { findByIdempotencyKey } from './idempotency-key.ts'

const reasonsMax = 10

/** Throws a CliError if some jobs have already ended or do not exist. The first of them decides the exit code. */
export const cancelJobs: ClientRun<JobsFlags> = async ({ cluster }, { idempotencyKey, json }, names) => {
  if (idempotencyKey !== undefined && names.length > 1) throw usageError('--idempotency-key needs exactly one tube')
  const client = new JobClient(cluster)
  const ids = idempotencyKey === undefined
    ? parseJobIds(names)
    : [await findByIdempotencyKey(client, names[0]!, idempotencyKey)]
  const results: Array<{ readonly id: number, readonly found: Awaited<ReturnType<JobClient['cancel']>> }> = []
  try {
    for (const id of ids) {
      const found = await client.cancel(id)
      results.push({ id, found })
      if (found === 'cancelled' && json !== true) printLine(`job ${id} was cancelled`)
    }
  } finally {
    // The JSON is printed even if a request fails, so that a script learns which jobs were already cancelled.
    if (json === true) printJson(results.map(({ id, found }) => ({ id, cancelled: found === 'cancelled' })))
  }

  const left = results.filter(({ found }) => found !== 'cancelled')
  if (left.length === 0) return
  const where = cluster.isSecured ? ' in the tubes on which this client has a right' : ''
  const reasons = left.slice(0, reasonsMax).map(({ id, found }) =>
    found === 'finished' ? `job ${id} has already ended` : `there is no job ${id}${where}`
  )
  throw new CliError(
    `${plural(left.length, 'job')} cannot be cancelled: ${reasons.join('; ')}${left.length > reasonsMax ? '; …' : ''}`,
    left[0]!.found === 'finished' ? exitCode.rejected : exitCode.notFound
  )
}
