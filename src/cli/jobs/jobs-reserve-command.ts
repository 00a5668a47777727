/** `jobs reserve` reserves jobs as a worker does, prints them, and then finishes them as --then says. */
import { cryptoRandom, uint53 } from '../../base/prng.ts'
import { type ClaimedJob, JobClient, type JobToFinish } from '../../client/jobs/job-client.ts'
import { JobLease } from '../../client/jobs/job-lease.ts'
import { holdAsText } from '../../client/jobs/tube-limits.ts'
import { whyUnchanged } from '../../client/jobs/unchanged-job.ts'
import type { ClientRun } from '../client-command.ts'
import { CliError, exitCode, usageError } from '../failure.ts'
import { checkTubes, type JobsFlags, parseJobSpan, parseReport } from './job-arguments.ts'
import { jobAsJson } from './jobs-view.ts'
import { printNote } from '../terminal/output.ts'
import { StopSignal } from '../terminal/stop-signal.ts'
import { reject, spanAsText } from '../terminal/times.ts'
import { commandLine } from '../command-line.ts'

/** For each value of --then, the state that a job gets after it is printed. With `keep`, it stays reserved. */
const outcomes = { delete: 'deleted', bury: 'buried', release: 'ready', keep: undefined } as const
/** The most jobs that are reserved in one request. All must be printed before their reservations expire. */
const batchJobsMax = 100
const newline = Buffer.from('\n')

export const reserveJobs: ClientRun<JobsFlags> = async ({ cluster, lastingCluster, config }, flags, tubes) => {
  checkTubes(tubes)
  const { then = 'delete', waitTimeout, json = false } = flags
  if (!Object.hasOwn(outcomes, then)) reject('--then', then, Object.keys(outcomes).join(', '))
  const to = outcomes[then as keyof typeof outcomes]
  const countMax = config.count < 0 ? 1 : config.count
  if (to === 'ready' && countMax > 1) {
    throw usageError('with --then release, the same job would come again; see several jobs with: jobs peek')
  }
  const report = parseReport(flags)
  if (report.value !== undefined && to !== 'deleted') throw usageError('--result needs --then delete')
  if (report.error !== undefined && to !== 'buried' && to !== 'ready') {
    throw usageError('--error needs --then bury or --then release')
  }
  const waitMs = waitTimeout === undefined ? Infinity : parseJobSpan('--wait-timeout', waitTimeout)

  const stop = new StopSignal()
  const { signal } = stop
  const client = new JobClient(waitMs === 0 ? cluster : lastingCluster())
  let [count, hasCome] = [0, false]
  try {
    while (count < countMax && !signal.aborted) {
      const limit = Math.min(countMax - count, batchJobsMax)
      const lease = new JobLease()
      let token = newToken()
      let jobs = await client.reserve(tubes, { limit, token })
      if (jobs.length === 0 && waitMs > 0) {
        if (count === 0 && process.stderr.isTTY) printNote('waiting for a job; Ctrl-C ends')
        token = newToken()
        jobs = await client.reserve(tubes, { limit, token, waitMs, signal })
      }
      if (jobs.length === 0) break
      if (signal.aborted) {
        await client.finish(jobs.map(({ id }) => ({ id, token, to: 'ready', postpone: true, isUnstarted: true })))
        break
      }
      if (jobs.some(({ ttrMs }) => lease.isDoubtful(ttrMs))) jobs = await stillReserved(client, jobs, token)
      if (jobs.length === 0) continue
      hasCome = true
      const isPrinted = !signal.aborted && await print(jobs, json, to === undefined ? token : undefined, signal)
      const outcome = isPrinted ? to : 'ready'
      if (outcome !== undefined) await finish(client, jobs, { token, to: outcome, ...isPrinted && report })
      else if (!json) {
        printNote(
          `when this is done: ${
            commandLine(`jobs delete ${jobs.map(({ id }) => id).join(' ')} --token ${token}`, config)
          }`
        )
      }
      if (!isPrinted) break
      for (const { id } of jobs.filter(({ keepsResult }) => report.value !== undefined && !keepsResult)) {
        printNote(`the result of job ${id} is not stored, because the job was put without --keep`)
      }
      count += jobs.length
    }
  } finally {
    stop.release()
  }
  if (stop.code !== undefined) throw new CliError('stopped', stop.code)
  if (!hasCome && countMax > 0) {
    const noneReady = waitMs === 0 ? 'no job is ready' : `no job was ready within ${spanAsText(waitMs)}`
    throw new CliError(await whyKeysWait(client, tubes) ?? noneReady, exitCode.timedOut)
  }
}

/** Names a hold or a key rate for which ready jobs wait. A failed lookup must not change the command's exit code. */
async function whyKeysWait (client: JobClient, names: readonly string[]): Promise<string | undefined> {
  const tubes = await client.tubes(names.length === 1 ? names[0] : '').catch(() => [])
  const tube = tubes.find(({ name, heldBy }) => (heldBy === 'keyHold' || heldBy === 'keyRate') && names.includes(name))
  return tube && `the ready jobs of tube ${tube.name} wait because ${holdAsText(tube)!}`
}

/** Returns a random token from 1 to 2^53 - 1, which identifies one reservation of jobs. */
const newToken = (): number => Math.max(1, uint53(cryptoRandom))

/** Renews reservations that may have ended, for example while the command was suspended, and drops those that have. */
async function stillReserved (client: JobClient, jobs: readonly ClaimedJob[], token: number): Promise<ClaimedJob[]> {
  const renewals = await client.finish(jobs.map(({ id }) => ({ id, token, to: 'extended' })))
  const lost = jobs.filter((_job, i) => !renewals[i]!.isDone)
  for (const { id } of lost) printNote(`job ${id} is skipped: it was cancelled, or its time to run expired on the way`)
  return jobs.filter((_job, i) => renewals[i]!.isDone)
}

/** Prints the jobs. Returns false if stdout is closed, or the command is stopped before the output is read. */
async function print (
  jobs: readonly ClaimedJob[],
  isJson: boolean,
  token: number | undefined,
  signal: AbortSignal
): Promise<boolean> {
  const bytes = Buffer.concat(
    jobs.flatMap(job => [isJson ? Buffer.from(JSON.stringify({ ...jobAsJson(job), token })) : job.body, newline])
  )
  return await new Promise(resolve => {
    const stopped = (): void => resolve(false)
    signal.addEventListener('abort', stopped)
    process.stdout.write(bytes, error => {
      signal.removeEventListener('abort', stopped)
      resolve(error == null)
    })
  })
}

async function finish (
  client: JobClient,
  jobs: readonly ClaimedJob[],
  change: Omit<JobToFinish, 'id'>
): Promise<void> {
  const responses = await client.finish(jobs.map(({ id }) => ({ id, ...change })))
  const late = jobs.filter((_job, i) => !responses[i]!.isDone).map(({ id }) => id)
  if (late.length === 0) return
  const first = await client.find(late[0]!)
  const cause = first === undefined || first.outcome === 'cancelled'
    ? `${whyUnchanged(late[0]!, first, change.token)}; the outcome of these jobs was discarded`
    : 'the time to run expired before the output was read; other workers can get the same jobs'
  throw new CliError(
    `${cause}: ${late.join(' ')}`,
    first?.outcome === 'cancelled' ? exitCode.rejected : exitCode.timedOut
  )
}
