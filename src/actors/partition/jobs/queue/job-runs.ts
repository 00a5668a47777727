/**
 * Creates the jobs of schedules that are due. Each job is written in the same batch as the update of its schedule. A
 * schedule stores the job's tube and options, and either the job's body or an encoded tree of jobs.
 */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { Offset } from '../../../../base/ids.ts'
import { isTubeName, jobBounds } from '../../../../protocol/domain/job-bounds.ts'
import { fieldsFrom } from '../../../../protocol/domain/job-fields.ts'
import { ownRetriesOf, problemOfJobs } from '../../../../protocol/domain/job-options.ts'
import { packedProblem, packJobs, type ScheduledJobs, unpackJobs } from '../../../../protocol/domain/scheduled-jobs.ts'
import { runKey } from '../../../../protocol/domain/schedules/timing.ts'
import type { EntryWriter } from '../../../../storage/pending/entries.ts'
import { SlotState } from '../../../../storage/pending/slots.ts'
import type { Outbox } from '../../../../runtime/actor.ts'
import type { RunTemplate, SetSchedule, TemplateJob } from '../../messages.ts'
import { needsPacking, type Rejection, type Run, type Runs, type StartedRun } from '../../pending/schedules/runs.ts'
import { writeBody } from '../../pending/slot-bodies.ts'
import type { JobAccess } from '../job-access.ts'
import type { JobDependencies } from '../job-dependencies.ts'
import { atOnce, optionalColumnsOf } from '../job-slots.ts'
import { type NewJob, ttrMsMax } from '../messages.ts'
import type { Charge, JobAdmission } from './job-admission.ts'
import type { NewJobs } from './new-jobs.ts'

const { tubeBytesMax, priorityMax, bodyBytesMax } = jobBounds
/** The longest delay of a job equals the longest time to run (TTR), as in beanstalkd. */
const delayMsMax = ttrMsMax

export interface JobRunsOptions
  extends JobDependencies<'replica' | 'access' | 'tables' | 'time' | 'bodies' | 'hasNewLevel'>
{
  readonly state: { highestJob: number }
  readonly admission: JobAdmission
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
    return this.#options.admission.hasCapacity
  }

  check ({ template }: SetSchedule): Rejection | undefined {
    const problem = problemOf(template)
    if (problem !== undefined) return [ErrorCode.INVALID_REQUEST, problem]
    const tooNew = this.#options.admission.levelRefusal(newJobsOf(jobsOfTemplate(template)))
    if (tooNew !== undefined) return [tooNew.errorCode, tooNew.text!]
    const excess = template.value!.length > bodyBytesMax
      ? `the job of a schedule has at most ${bodyBytesMax} bytes`
      : needsPacking(template) && packedProblem(this.payloadOf(template))
    return excess ? [ErrorCode.MESSAGE_TOO_LARGE, excess] : undefined
  }

  payloadOf (template: RunTemplate): Uint8Array {
    return needsPacking(template) ? packJobs(jobsOfTemplate(template)) : new Uint8Array(template.value!)
  }

  templateOf (slot: number, payload: Uint8Array): RunTemplate {
    const { jobs, onChildFailure } = this.#jobsOf(slot, payload)
    const { delayMs: _, body: value, key: jobKey = '', keepMs = 0, ...root } = jobs.at(-1)!
    const flow = onChildFailure && { onChildFailure, descendants: jobs.slice(0, -1) }
    return { ...root, value, key: null, headers: [], jobKey, keepMs, ...flow }
  }

  /**
   * Whether a job of the schedule's last run can still run. If the schedule has since moved to another tube, that run
   * is ignored, because the old tube may have no workers left.
   */
  isRunning (slot: number): boolean {
    const [slots, flows] = [this.#options.tables.slots, this.#options.tables.flows]
    const run = slots.find(slots.optional.number(slot, 'lastRun'))
    return run !== -1 && flows.canRun(run) && slots.jobs!.tube(run) === slots.jobs!.tube(slot)
  }

  fits (slot: number, payload: Uint8Array): boolean {
    const { admission } = this.#options
    return admission.hasCapacity && admission.refusal(this.#chargeOf(slot, payload), 'producer') === undefined
  }

  quotaRefusal (slot: number, payload: Uint8Array): string | undefined {
    return this.#options.admission.quotaRefusal(this.#chargeOf(slot, payload), 'producer')?.text
  }

  countReceipts (count: number): void {
    this.#options.admission.scheduleReceipts = count
  }

  start ({ slot, name, tickMs, payload }: Run, entries: EntryWriter, dateMs: number): StartedRun | undefined {
    const { state, newJobs, bodies, hasNewLevel } = this.#options
    const [jobs, key] = [newJobsOf(this.#jobsOf(slot, payload)), runKey(name, tickMs)]
    const applied = newJobs.admit(jobs, key)
    if (applied === undefined) return undefined
    const firstId = state.highestJob + 1
    for (const job of jobs) {
      const { tube, priority, delayMs, ttrMs, body, parent } = job
      const isRoot = parent === undefined
      const options = optionalColumnsOf(job, isRoot ? 0 : firstId + parent, false, hasNewLevel() ? dateMs : 0)
      const optional = { ...options, isRun: Number(isRoot) }
      const id = ++state.highestJob
      const end = delayMs > 0 ? this.#options.time.after(delayMs, optional) : { due: atOnce, optional } as const
      const columns = { ...end, state: SlotState.job, priority, attempts: 0, token: 0, ttrMs, tube }
      entries.putJob(id, { ...columns, idempotencyKey: isRoot ? key : '' }, writeBody(entries, body, dateMs))
      bodies.keep(id, body, dateMs)
    }
    return { id: state.highestJob, applied }
  }

  append (entries: EntryWriter, dateMs: number, out: Outbox): Offset {
    const { replica, state } = this.#options
    const frame = { type: entries.type, offsets: 1, timestampMs: dateMs }
    return replica.append(entries.frame(0, frame, state.highestJob), out)
  }

  #chargeOf (slot: number, payload: Uint8Array): Charge {
    return this.#options.admission.chargeOfRun(newJobsOf(this.#jobsOf(slot, payload)))
  }

  #jobsOf (slot: number, body: Uint8Array): ScheduledJobs<TemplateJob> {
    const slots = this.#options.tables.slots
    const { isPacked, key, keepMs } = slots.optional.of(slot)!
    if (isPacked === 1) return unpackJobs(body)
    const { tube, priority, ttrMs } = slots.jobs!.get(slot)
    return { jobs: [{ tube, priority, delayMs: 0, ttrMs, body, key, keepMs }] }
  }
}

function jobsOfTemplate (template: RunTemplate): ScheduledJobs<TemplateJob> {
  const { tube, priority, ttrMs, value, jobKey, descendants = [], onChildFailure } = template
  const fields = fieldsFrom(({ field }) => field === 'key' ? jobKey : template[field])
  const children = descendants.map(job => ({ ...job, ...fieldsFrom(({ field }) => job[field]) }))
  return {
    jobs: [...children, { tube, priority, delayMs: 0, ttrMs, body: value!, ...fields, ...ownRetriesOf(template) }],
    onChildFailure: onChildFailure ?? (descendants.length > 0 ? 'fail' : undefined)
  }
}

const newJobsOf = ({ jobs, onChildFailure }: ScheduledJobs<TemplateJob>): NewJob[] =>
  jobs.map(job => ({ ...job, ownId: '', onChildFailure }))

function problemOf (template: RunTemplate): string | undefined {
  const { value, key, headers, onChildFailure } = template
  const jobs = newJobsOf(jobsOfTemplate(template))
  if (!jobs.every(({ tube }) => isTubeName(tube))) {
    return `a schedule needs a topic, or a tube of 1 to ${tubeBytesMax} bytes`
  }
  if (value === null || key !== null || headers.length > 0) return 'a job has a body, and no headers or message key'
  if (onChildFailure === null) return 'onChildFailure must be 0, 1 or 2'
  for (const { priority, ttrMs, delayMs } of jobs) {
    if (priority < 0 || priority > priorityMax) return `the priority must be from 0 to ${priorityMax}`
    if (ttrMs < 1 || ttrMs > ttrMsMax) return `the time to run must be from 1 to ${ttrMsMax} ms`
    if (delayMs < 0 || delayMs > delayMsMax) return `the delay must be from 0 to ${delayMsMax} ms`
  }
  return problemOfJobs(jobs)
}
