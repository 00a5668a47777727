/** `jobs wait` waits until jobs have ended, and prints their results. */
import { setMaxListeners } from 'node:events'
import { isRetriable, retrying } from '../../client/deadlines.ts'
import { JobClient } from '../../client/jobs/job-client.ts'
import type { JobStatus } from '../../client/jobs/job-status.ts'
import { startTimer } from '../../client/timers.ts'
import type { ClientRun } from '../client-command.ts'
import { CliError, exitCode, notFoundError } from '../failure.ts'
import { printJson, printNote } from '../terminal/output.ts'
import { StopSignal } from '../terminal/stop-signal.ts'
import { buriedAdvice } from './buried-descendant.ts'
import { type JobsFlags, parseJobIds, parseJobSpan } from './job-arguments.ts'
import { bodyAsText, statusAsJson } from './jobs-view.ts'

const reasonsMax = 10
const newline = Buffer.from('\n')
/** The command's exit code if a job has no result to print, by the job's outcome. */
const exitCodes = {
  done: exitCode.notFound,
  pending: exitCode.timedOut,
  unknown: exitCode.notFound,
  buried: exitCode.rejected,
  failed: exitCode.rejected,
  cancelled: exitCode.rejected
} as const

/** Throws a CliError if some jobs did not complete successfully. The first of them decides the exit code. */
export const waitForJobs: ClientRun<JobsFlags> = async ({ cluster, lastingCluster, config }, flags, names) => {
  const ids = parseJobIds(names)
  const waitMs = flags.waitTimeout === undefined ? Infinity : parseJobSpan('--wait-timeout', flags.waitTimeout)
  const client = new JobClient(waitMs === 0 ? cluster : lastingCluster())
  // Such a job vanishes when it ends, so a wait would succeed only if it began in time.
  for (const id of ids) {
    if (await client.dropsResult(id)) {
      throw notFoundError(`job ${id} was put without --keep, so its end is not stored; put it with --keep 1h`)
    }
  }
  const settled = waitMs === 0 ? [] : await settle(client, ids, waitMs)
  const open = ids.filter((_id, index) => settled[index] === undefined)
  const read = (await client.statuses(open)).values()
  const jobs = ids.map((_id, index) => settled[index] ?? read.next().value!)

  if (flags.json === true) printJson(jobs.map(statusAsJson))
  else {
    for (const { result } of jobs) {
      // With several ids, a job without a result prints an empty line, so that the lines still match the ids.
      if (result !== undefined || jobs.length > 1) process.stdout.write(Buffer.concat([result ?? Buffer.of(), newline]))
    }
  }
  const left = jobs.filter(job => job.verdict !== 'done' || job.resultDropped || job.isGone)
  if (left.length === 0) return
  const explain = async (job: JobStatus): Promise<string> =>
    whyNoResult(job, cluster.isSecured) + (job.state === 'failed' ? await buriedAdvice(client, job.id, config) : '')
  const reasons = (await Promise.all(left.slice(0, reasonsMax).map(explain))).join('; ')
  throw new CliError(left.length > reasonsMax ? `${reasons}; …` : reasons, exitCodes[left[0]!.verdict])
}

/** Waits for the jobs to end and returns their statuses, with undefined for those still pending after `waitMs`. */
async function settle (
  client: JobClient,
  ids: readonly number[],
  waitMs: number
): Promise<Array<JobStatus | undefined>> {
  // Connect first, so that a wrong address fails now. The wait below retries through outages and would hide it.
  await client.reach()
  let isNoted = false
  const canRetry = (error: unknown): boolean => {
    if (!isRetriable(error)) return false
    if (!isNoted) printNote('the job queue does not respond; still waiting')
    isNoted = true
    return true
  }
  const stop = new StopSignal()
  const timeout = new AbortController()
  const cancel = startTimer(waitMs, () => timeout.abort())
  const signal = AbortSignal.any([stop.signal, timeout.signal])
  setMaxListeners(0, signal)
  try {
    const settled = await Promise.all(ids.map(id => retrying(Infinity, () => client.wait(id, signal), canRetry)))
    if (stop.code !== undefined) throw new CliError('stopped', stop.code)
    return settled
  } finally {
    cancel()
    stop.release()
  }
}

function whyNoResult ({ id, state, verdict, progress, lastError, isGone }: JobStatus, isSecured: boolean): string {
  const cause = lastError === undefined ? '' : ` (${lastError})`
  switch (verdict) {
    case 'unknown':
      return `there is no job ${id}: it never existed, was deleted, ended without --keep, or its result has expired` +
        (isSecured ? '; or this client may not read its tube' : '')
    case 'cancelled':
      return `job ${id} was cancelled`
    case 'failed':
      return `job ${id} ${state === 'done' ? 'has failed' : 'waits for a buried descendant'}${cause}`
    case 'buried':
      return `job ${id} is buried${cause}`
    case 'done':
      return `job ${id} is done, but its result ${
        isGone ? 'was not kept; put it with --keep' : 'could not be stored, or was evicted'
      }`
    case 'pending':
      return `job ${id} is still ${state}${progress === undefined ? '' : `, with the progress ${bodyAsText(progress)}`}`
  }
}
