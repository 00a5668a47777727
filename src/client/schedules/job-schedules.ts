/** Sends the requests that manage the schedules of a cluster's job queue. A schedule's name is unique in its tube. */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { type FieldName, fieldsFrom, type JobFields, presentFields } from '../../protocol/domain/job-fields.ts'
import { hasOwnRetries, type OwnRetries, ownRetriesOf } from '../../protocol/domain/job-options.ts'
import type { Timing } from '../../protocol/domain/schedules/timing.ts'
import { deniesOtherTube, ownRetriesFeature } from '../../protocol/domain/refusal-texts.ts'
import type { RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import { apiVersions, ownSoftware } from '../../protocol/apis/api-versions.ts'
import { scheduleControl } from '../../protocol/apis/schedule-control.ts'
import { scheduleDelete } from '../../protocol/apis/schedule-delete.ts'
import { scheduleList } from '../../protocol/apis/schedule-list.ts'
import { scheduleSet } from '../../protocol/apis/schedule-set.ts'
import { requireNewBroker } from '../cluster/api-version.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import { check } from '../errors/broker-error.ts'
import { RingMQError } from '../errors/error.ts'
import type { JobRequests } from '../jobs/job-requests.ts'
import { retryTokens } from '../jobs/retry-tokens.ts'
import {
  allPages,
  type Condition,
  conditionFeature,
  type Part,
  partOf,
  type PartQuery,
  type ScheduleApi,
  type ScheduleEntry,
  type SchedulePage,
  stateOf,
  wasFound
} from './schedule-pages.ts'
import type { Schedule, ScheduleTick } from './schedule.ts'

/** The job that a schedule adds to the queue each time it runs. */
export interface ScheduledJob extends JobFields, OwnRetries {
  readonly tube: string
  readonly body: Uint8Array
  readonly priority: number
  readonly ttrMs: number
  /** Makes the job the root of a flow, which is a tree of jobs in which each parent waits for its children. */
  readonly flow?:
    { readonly descendants: readonly ScheduledChild[], readonly onChildFailure: 'fail' | 'run' } |
    undefined
}

export interface ScheduledChild extends Omit<ScheduledJob, 'flow'> {
  readonly delayMs: number
  /** The index of this job's parent, which comes later in `descendants`. The list's length stands for the root. */
  readonly parent?: number | undefined
}

export interface JobSchedule extends Omit<Schedule, 'topic' | 'partition' | 'lastRun'> {
  readonly tube: string
  readonly lastRun: (ScheduleTick & { readonly jobId: number }) | null
}

type FullJobSchedule = JobSchedule & { readonly job: ScheduledJob }

/** Manages job schedules. A call without a tube fails with INVALID_ARGUMENT if several tubes use the schedule name. */
export class JobSchedules {
  readonly #requests: JobRequests
  readonly #cluster: Cluster

  constructor (requests: JobRequests, cluster: Cluster) {
    this.#requests = requests
    this.#cluster = cluster
  }

  /** @param onNamesake  called if a new schedule has the same name as one in another tube that the client may read */
  async set (
    name: string,
    job: ScheduledJob,
    timing: Timing,
    onNamesake?: (tube: string) => void,
    condition?: Condition
  ): Promise<JobSchedule> {
    const { body: value, key: jobKey, flow, ...root } = job
    const request = { ...root, ...flow, name, timing, value, jobKey, ...condition }
    const isNew = [job, ...flow?.descendants ?? []].some(hasOwnRetries)
    const { schedules, otherTube } = await this.#request(scheduleSet, 'Write', request, isNew && ownRetriesFeature)
    if (otherTube !== '') onNamesake?.(otherTube)
    return describe(schedules[0]!)
  }

  /** Deletes a schedule, and returns whether it existed. */
  async delete (name: string, tube = '', condition?: Condition): Promise<boolean> {
    return wasFound(await this.#request(scheduleDelete, 'Delete', { name, tube, ...condition }))
  }

  /** Lists the schedules of a tube, or of all tubes that the client may read, by name. */
  async list (tube = ''): Promise<JobSchedule[]> {
    const entries = await allPages(async last => await this.#request(scheduleList, 'Read', { ...last, tube }))
    return entries.map(describe)
  }

  async listPart (tube: string, query: PartQuery): Promise<Part<JobSchedule>> {
    return partOf(await this.#request(scheduleList, 'Read', { ...query, tube }), describe)
  }

  async find (name: string, tube = ''): Promise<FullJobSchedule | undefined> {
    return (await this.read(name, tube))?.schedule
  }

  /** Like {@link find}, but also returns the version for a {@link Condition}. */
  async read (name: string, tube: string): Promise<{ schedule: FullJobSchedule, version: string } | undefined> {
    const { schedules, template, version } = await this.#request(scheduleControl, 'Read', {
      name,
      tube,
      action: 'show'
    })
    if (template === null) return undefined
    const { onChildFailure } = template
    const descendants = template.descendants.map(job => ({ ...jobOf(job), delayMs: job.delayMs, parent: job.parent }))
    const root = jobOf({ ...template, body: template.value!, key: template.jobKey })
    const job = { ...root, ...onChildFailure && { flow: { descendants, onChildFailure } } }
    return { schedule: { ...describe(schedules[0]!), job }, version }
  }

  /** Pauses or resumes a schedule, and returns whether it exists. */
  async setPaused (name: string, isPaused: boolean, tube = '', condition?: Condition): Promise<boolean> {
    return wasFound(
      await this.#request(scheduleControl, 'Alter', { name, tube, action: isPaused ? 'pause' : 'resume', ...condition })
    )
  }

  /** Runs a schedule now. Returns the id of the new job, or undefined if there is no such schedule. */
  async trigger (name: string, tube = '', condition?: Condition): Promise<number | undefined> {
    const request = { name, tube, action: 'trigger', ...condition }
    return (await this.#request(scheduleControl, 'Write', request)).run || undefined
  }

  async #request<A extends ScheduleApi> (
    api: A,
    right: string,
    fields: RequestToWrite<A> & Condition & { readonly tube: string },
    feature?: string | false
  ): Promise<ResponseToRead<A>> {
    const newFeature = feature || conditionFeature(fields)
    const { timeoutMs, username: user } = this.#cluster
    const tokens = retryTokens(timeoutMs)
    return await this.#requests.withLeader(async (connection, isRetry) => {
      if (newFeature) requireNewBroker(await connection.request(apiVersions, 3, ownSoftware), newFeature)
      const request = { ...fields, retry: tokens(isRetry) }
      const response = await requestExtension(connection, api, request, 'schedules')
      const { errorCode, errorMessage }: SchedulePage = response
      if (errorCode === ErrorCode.INVALID_REQUEST && api !== scheduleSet) {
        throw new RingMQError('INVALID_ARGUMENT', errorMessage!)
      }
      const isOwnTube = fields.tube !== '' && !deniesOtherTube(errorMessage)
      check(errorCode, errorMessage, isOwnTube ? { tube: [right, fields.tube], user } : {})
      return response
    }, {})
  }
}

function jobOf (job: ScheduledJob & Record<FieldName, unknown>): ScheduledJob {
  const { tube, body, priority, ttrMs } = job
  const options = { ...presentFields(fieldsFrom(({ field }) => job[field])), ...ownRetriesOf(job) }
  return { tube, body: Buffer.from(body), priority, ttrMs, ...options }
}

function describe (entry: ScheduleEntry): JobSchedule {
  return { name: entry.name, tube: entry.tube, ...stateOf(entry, { jobId: entry.lastRun }) }
}
