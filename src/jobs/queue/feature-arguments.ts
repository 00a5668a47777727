/** The arguments of results, flows, limits and schedules, and their validation. */
import { isDate } from '../../base/host/realms.ts'
import { jobBounds } from '../../protocol/domain/job-bounds.ts'
import { fieldsFrom, presentFields } from '../../protocol/domain/job-fields.ts'
import { keyRateProblem } from '../../protocol/domain/key-rate.ts'
import { scheduleNameProblem, timingProblem } from '../../protocol/domain/schedules/timing.ts'
import { type Duration, durationMs, requireObject } from '../../client/arguments.ts'
import { invalidArgument, RingMQError } from '../../client/errors/error.ts'
import { errorStack, errorText } from '../../client/errors/error-text.ts'
import { flattenFlow, type FlowNode } from '../../client/jobs/flow-tree.ts'
import { type JobScheduleTiming, timingOf } from '../../client/schedule-timing.ts'
import {
  checkedBuffer,
  checkedCount,
  checkedTopic,
  checkOptions,
  type JobToPut,
  newJob,
  putOptionNames,
  rejection,
  requireUnit
} from './arguments.ts'
import type { ReleaseOptions, ScheduleChoice } from './queue-options.ts'
import type { JobStorage } from '../storage/storage.ts'
import type { ChildFailurePolicy, NewFlowJob, NewSchedule, StoredLimits } from '../storage/storage-features.ts'
import { withFeature } from './support.ts'

/** A job of a flow below its root. Without a `key` or `priority` of its own, it has that of its parent. */
export interface FlowChild extends Omit<JobToPut, 'idempotencyKey' | 'debounceId'> {
  /** The jobs that must finish before this one runs; at most 1,000. */
  readonly children?: readonly FlowChild[] | undefined
}

/** A tree of jobs for `queue.putFlow`: at most 10,000 jobs, 24 MiB and 100 levels. */
export interface Flow extends FlowChild, Pick<JobToPut, 'idempotencyKey'> {
  /**
   * What happens when a job other than the root is buried. With `'fail'`, the default, its ancestors wait and count as
   * failed until the job is kicked. With `'run'`, the job fails for good, and its parent runs without the result.
   */
  readonly onChildFailure?: ChildFailurePolicy | undefined
}

/** The job or flow that a schedule puts at each run. */
export interface ScheduledJob extends Omit<Flow, 'delay' | 'idempotencyKey'> {}

/** The limits of a topic, for all its workers together. An omitted limit does not apply. */
export interface Limits {
  /** The most jobs that may be reserved at once. */
  readonly concurrency?: number | undefined
  /** The most jobs of one fairness `key` that may be reserved at once. All jobs without a key count as one key. */
  readonly keyConcurrency?: number | undefined
  /** The most jobs that may start in any period of `per`. */
  readonly rate?: number | undefined
  /** The period of `rate`, at most a day; `'1s'` by default. */
  readonly per?: Duration | undefined
  /** Makes `rate` an average: jobs start at even intervals, and after an idle time this many may start at once. */
  readonly burst?: number | undefined
  /**
   * How many jobs of one fairness `key` may start in each `keyPer`, at even intervals. Only `BrokerStorage` allows
   * intervals of more than a minute.
   */
  readonly keyRate?: number | undefined
  /** The period of `keyRate`, at most a day; `'1s'` by default. */
  readonly keyPer?: Duration | undefined
  /** How many jobs of a key may start at once after it was idle; 1 by default. */
  readonly keyBurst?: number | undefined
  /** When a job's worker is lost or its TTR expires, the job is buried if it has had this many attempts. */
  readonly attemptsMax?: number | undefined
}

type FlowJob = Omit<NewFlowJob, 'priority'> & Pick<JobToPut, 'priority'>

const childNames = ['topic', 'body', ...putOptionNames.filter(name => name !== 'debounceId'), 'children']
const rootNames = [...childNames, 'onChildFailure', 'transaction']
const scheduledNames = rootNames.filter(name => !['delay', 'idempotencyKey', 'transaction'].includes(name))
const limitNames = ['concurrency', 'keyConcurrency', 'rate', 'burst', 'keyRate', 'keyBurst', 'attemptsMax'] as const

/** Validates a flow and flattens its tree into a list, in which children come before their parents. */
export function newFlow (flow: Flow, mustMatch = false): { jobs: NewFlowJob[], onChildFailure: ChildFailurePolicy } {
  const jobs = flattenFlow(flow, { read: (node, path) => readFlowJob(node, path, mustMatch), errorOf: rejection })
  const { onChildFailure = 'fail' } = flow
  if (onChildFailure !== 'fail' && onChildFailure !== 'run') {
    throw invalidArgument('onChildFailure', onChildFailure, "'fail' or 'run'")
  }
  return { jobs, onChildFailure }
}

function readFlowJob (node: unknown, path: string, mustMatch: boolean): FlowNode<FlowJob> {
  const job = node as FlowChild
  requireObject('a job of a flow', job, "{ topic: 'resize', body: 'cat.png' }")
  checkOptions(job, path === '' ? rootNames : childNames)
  const { children = [] } = job
  if (!Array.isArray(children)) throw invalidArgument('children', children, 'a list of jobs')
  if (path !== '' && 'idempotencyKey' in job && job.idempotencyKey !== undefined) {
    throw rejection('only the root of a flow may have an idempotency key')
  }
  return { job: { ...newJob(job, mustMatch), priority: job.priority }, children }
}

export function newSchedule (name: string, job: ScheduledJob, options: JobScheduleTiming): NewSchedule {
  requireObject('job', job, "{ topic: 'cleanup', body: '' }")
  checkOptions(job, scheduledNames)
  const timing = timingOf(options, 'jobs')
  const problem = timingProblem(timing)
  if (problem !== undefined) throw rejection(problem)
  const { jobs, onChildFailure } = newFlow(job)
  if (hasDate(job)) throw rejection('delay: a scheduled flow repeats, so its jobs take a duration instead of a Date')
  const root = jobs.pop()!
  const { topic, body, priority, ttrMs, key, keepMs, retries, backOffMs } = root
  const fields = { ...fieldsFrom(({ field }) => root[field]), retries, backOffMs }
  return {
    name: checkedScheduleName(name),
    job: { topic, body, priority, ttrMs, key, keepMs, ...presentFields(fields) },
    ...jobs.length > 0 && { flow: { descendants: jobs, onChildFailure } },
    timing
  }
}

const hasDate = ({ delay, children = [] }: FlowChild): boolean => isDate(delay) || children.some(hasDate)

/** Validates the arguments that name a schedule, and returns its topic if that is given. */
export function chosenTopic (name: string, options: ScheduleChoice): string | undefined {
  checkedScheduleName(name)
  checkOptions(options, ['topic'])
  return options.topic === undefined ? undefined : checkedTopic(options.topic)
}

function checkedScheduleName (name: unknown): string {
  if (typeof name !== 'string') throw invalidArgument('name', name, 'a text')
  const problem = scheduleNameProblem(name)
  if (problem !== undefined) throw rejection(problem)
  return name
}

export function storedLimits (limits: Limits): StoredLimits {
  requireObject('limits', limits, "{ keyConcurrency: 2, rate: 100, per: '1s' }, or {} for none")
  checkOptions(limits, [...limitNames, 'per', 'keyPer'])
  rejectRateAsText('rate', 'per', limits.rate)
  rejectRateAsText('keyRate', 'keyPer', limits.keyRate)
  const given = limitNames.filter(name => limits[name] !== undefined)
  const counts = Object.fromEntries(
    given.map(name => [name, checkedCount(name, limits[name], jobBounds[name === 'attemptsMax' ? name : 'limitMax'])])
  )
  const { rate, per, burst = rate, keyRate, keyPer } = limits
  if ((keyRate ?? keyPer) !== undefined) counts['keyPerMs'] = checkedPeriod('keyPer', keyPer)
  const problem = keyRateProblem(counts)
  if (problem !== undefined) throw rejection(problem)
  if (rate === undefined) {
    if (per !== undefined || burst !== undefined) throw rejection('per and burst need a rate')
    return counts
  }
  return { ...counts, perMs: checkedPeriod('per', per), burst, ...limits.burst === undefined && { isStrict: true } }
}

/** The command line writes a rate and its period as one text, such as `100/1m`. */
function rejectRateAsText (name: string, periodName: string, rate: unknown): void {
  const [, count, periods, unit] = /^(\d+)\/(\d*)([a-z]+)$/.exec(typeof rate === 'string' ? rate : '') ?? []
  if (count === undefined) return
  throw invalidArgument(
    name,
    rate,
    `a number and a period: { ${name}: ${count}, ${periodName}: '${periods || 1}${unit}' }`
  )
}

function checkedPeriod (name: string, per: Duration | undefined): number {
  const perMs = durationMs(per ?? 1000)
  if (perMs === undefined || perMs < 1 || perMs > jobBounds.ratePeriodMsMax) {
    throw invalidArgument(name, per, "a duration from 1 ms to '1d'")
  }
  requireUnit(name, per)
  return perMs
}

const periodOf = (ms: number): Duration => ms < 1000 ? `${ms}ms` : ms

/** Returns the limits in the form that `setLimits` takes. */
export const limitsOf = ({ perMs, burst, isStrict, keyPerMs, ...limits }: StoredLimits): Limits => ({
  ...limits,
  ...perMs !== undefined && { per: periodOf(perMs), ...isStrict !== true && { burst } },
  ...keyPerMs !== undefined && { keyPer: periodOf(keyPerMs) }
})

/** @throws RingMQError  INVALID_ARGUMENT; MESSAGE_TOO_LARGE */
export function checkedContent (name: 'result' | 'progress', content: string | Uint8Array): Buffer {
  const bytes = checkedBuffer(name, content)
  const bytesMax = name === 'result' ? jobBounds.resultBytesMax : jobBounds.progressBytesMax
  if (name === 'progress' && bytes.length === 0) throw invalidArgument(name, content, 'at least one byte')
  if (bytes.length <= bytesMax) return bytes
  throw new RingMQError(
    'MESSAGE_TOO_LARGE',
    `the ${name} has ${bytes.length} bytes, and the limit is ${bytesMax}: store it elsewhere, and pass a reference`
  )
}

/** @throws RingMQError  NOT_SUPPORTED; INVALID_ARGUMENT; MESSAGE_TOO_LARGE */
export function checkedProgress (storage: JobStorage, progress: string | Uint8Array): Buffer {
  withFeature(storage, 'results')
  return checkedContent('progress', progress)
}

/** Returns what the option `holdKey` adds to the outcome of a release. */
export function checkedHold ({ holdKey = false, delay }: ReleaseOptions): { holdKey?: true } {
  if (typeof holdKey !== 'boolean') throw invalidArgument('holdKey', holdKey, 'true or false')
  if (!holdKey) return {}
  if (delay === undefined) throw rejection('holdKey needs a delay, for which the key is held')
  return { holdKey }
}

/** Returns the message and stack trace of an error, cut to the sizes that a storage keeps. */
export function failureOf (thrown: unknown): { readonly error?: string, readonly stack?: string } {
  const error = thrown === undefined ? '' : errorText(thrown, jobBounds.errorBytesMax).toWellFormed()
  const stack = errorStack(thrown, jobBounds.stackBytesMax).toWellFormed()
  return error === '' ? {} : stack === '' ? { error } : { error, stack }
}
