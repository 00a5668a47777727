/**
 * The runs of the job queue's schedules. Each is a job that is put in the same batch as its schedule's change. The
 * schedule's row has the tube and the options of the job, and its payload is the job's body.
 */
import { ErrorCode } from '../../base/domain/error-code.ts'
import type { Offset } from '../../base/domain/ids.ts'
import { isTubeName, jobBounds } from '../../base/domain/job-bounds.ts'
import { problemOfJobs } from '../../base/domain/job-options.ts'
import { runKey } from '../../base/timing/timing.ts'
import type { EntryWriter } from '../../pending/entries.ts'
import { type Rows, RowState } from '../../pending/rows.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { RunTemplate, SetSchedule } from '../partition/messages.ts'
import { type Rejection, type Run, type Runs, type StartedRun, writeBody } from '../pending/schedules/runs.ts'
import type { JobAccess } from './job-access.ts'
import type { JobParts } from './job-parts.ts'
import { ttrMsMax } from './messages.ts'
import { atOnce, type NewJobs } from './new-jobs.ts'

const { tubeBytesMax, priorityMax, bodyBytesMax } = jobBounds

export interface JobRunsOptions extends Pick<JobParts, 'replica' | 'access' | 'rows' | 'bodies'> {
  readonly state: { highestJob: number }
  readonly newJobs: NewJobs
}

export class JobRuns implements Runs {
  readonly access: JobAccess
  readonly #options: JobRunsOptions

  constructor (options: JobRunsOptions) {
    this.#options = options
    this.access = options.access
  }

  get hasCapacity (): boolean {
    return this.#options.newJobs.hasCapacity
  }

  check ({ template }: SetSchedule): Rejection | undefined {
    const problem = problemOf(template)
    if (problem !== undefined) return [ErrorCode.INVALID_REQUEST, problem]
    if (template.value!.length <= bodyBytesMax) return undefined
    return [ErrorCode.MESSAGE_TOO_LARGE, `the job of a schedule has at most ${bodyBytesMax} bytes`]
  }

  payloadOf ({ value }: RunTemplate): Uint8Array {
    return new Uint8Array(value!)
  }

  start ({ row, name, timing, tickMs, payload }: Run, entries: EntryWriter, dateMs: number): StartedRun | undefined {
    const { state, newJobs, bodies } = this.#options
    const rows = this.#options.rows()
    const { lastRun = 0, key, keepMs } = rows.optional.of(row)!
    const job = { ...rows.jobs!.get(row), idempotencyKey: runKey(name, tickMs) }
    if (timing.overlap === 'skip' && isRunning(rows, rows.find(lastRun), job.tube)) return undefined
    const applied = newJobs.admit(job.tube, job.idempotencyKey)
    if (applied === undefined) return undefined
    const id = ++state.highestJob
    const columns = { ...job, due: atOnce, state: RowState.job, optional: { key, keepMs, isRun: 1 } }
    entries.putJob(id, columns, writeBody(entries, payload, dateMs))
    bodies.keep(id, payload)
    return { id, applied }
  }

  append (entries: EntryWriter, dateMs: number, out: Outbox): Offset {
    const { replica, state } = this.#options
    const frame = { type: entries.type, offsets: 1, timestampMs: dateMs }
    return replica.append(entries.frame(0, frame, state.highestJob), out)
  }
}

/**
 * A buried run does not count, or one failure would stop the schedule. Nor does one that waits in a former tube of the
 * schedule, which may have no workers any more.
 */
const isRunning = (rows: Rows, run: number, tube: string): boolean =>
  rows.state(run) === RowState.reserved || (rows.state(run) === RowState.job && rows.jobs!.tube(run) === tube)

function problemOf ({ tube, priority, ttrMs, jobKey, keepMs, value, key, headers }: RunTemplate): string | undefined {
  if (!isTubeName(tube)) {
    return `a schedule needs a topic, or a tube of 1 to ${tubeBytesMax} bytes`
  }
  if (value === null || key !== null || headers.length > 0) return 'a job has a body, and no headers or message key'
  if (priority < 0 || priority > priorityMax) return `the priority must be from 0 to ${priorityMax}`
  if (ttrMs < 1 || ttrMs > ttrMsMax) return `the time to run must be from 1 to ${ttrMsMax} ms`
  return problemOfJobs([{ ownId: '', body: value, key: jobKey, keepMs }])
}
