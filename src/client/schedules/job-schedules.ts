/** Sets, deletes and lists the schedules of a cluster's job queue. A name is unique across all tubes. */
import type { Timing } from '../../base/timing/timing.ts'
import type { RequestToWrite } from '../../protocol/api.ts'
import { scheduleDelete } from '../../protocol/apis/schedule-delete.ts'
import { scheduleList } from '../../protocol/apis/schedule-list.ts'
import { scheduleSet } from '../../protocol/apis/schedule-set.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import { check } from '../errors/broker-error.ts'
import type { JobRequests } from '../jobs/job-requests.ts'
import {
  allPages,
  type ScheduleApi,
  type SchedulePage,
  type ScheduleRow,
  schedulesFeature,
  tickOf
} from './schedule-pages.ts'
import type { Schedule, ScheduleTick } from './schedule.ts'

/** The job that each tick puts. */
export interface ScheduledJob {
  readonly tube: string
  readonly body: Uint8Array
  readonly priority: number
  readonly ttrMs: number
  readonly key?: string | undefined
  readonly keepMs?: number | undefined
}

export interface JobSchedule extends Omit<Schedule, 'topic' | 'partition' | 'lastRun'> {
  readonly tube: string
  readonly lastRun: (ScheduleTick & { readonly jobId: number }) | null
}

export class JobSchedules {
  readonly #requests: JobRequests
  readonly #user: string | undefined

  /** @param user  the user's name, for the message of a denial */
  constructor (requests: JobRequests, user: string | undefined) {
    this.#requests = requests
    this.#user = user
  }

  async set (name: string, job: ScheduledJob, timing: Timing): Promise<JobSchedule> {
    const { tube, body: value, priority, ttrMs, key: jobKey, keepMs } = job
    const request = { name, timing, tube, value, priority, ttrMs, jobKey, keepMs }
    return describe((await this.#request(scheduleSet, 'Write', request)).schedules[0]!)
  }

  /** Returns whether there was such a schedule. @param tube  the tube that it must belong to; any by default */
  async delete (name: string, tube = ''): Promise<boolean> {
    return (await this.#request(scheduleDelete, 'Delete', { name, tube })).schedules.length > 0
  }

  /** Lists the schedules of a tube, or of all tubes that the client may read, by name. */
  async list (tube = ''): Promise<JobSchedule[]> {
    const rows = await allPages(async after => await this.#request(scheduleList, 'Read', { after, tube }))
    return rows.map(describe)
  }

  /** Returns the tube of a schedule, or undefined if the client may read none with this name. */
  async tubeOf (name: string): Promise<string | undefined> {
    // A prefix sorts shortly before the name, so one page is nearly always enough.
    for (let after = [...name].slice(0, -1).join('');;) {
      const { schedules, hasMore } = await this.#request(scheduleList, 'Read', { after, tube: '' })
      const row = schedules.find(row => row.name >= name)
      if (row !== undefined || !hasMore) return row?.name === name ? row.tube : undefined
      after = schedules.at(-1)!.name
    }
  }

  async #request<A extends ScheduleApi> (
    api: A,
    right: string,
    request: RequestToWrite<A> & { readonly tube: string }
  ): Promise<SchedulePage> {
    return await this.#requests.withLeader(async connection => {
      const response: SchedulePage = await requestExtension(connection, api, request, schedulesFeature)
      const { errorCode, errorMessage } = response
      // The leader's denial is about the tube of an existing schedule, which need not be the request's.
      const isOwnTube = request.tube !== '' && errorMessage?.includes('schedule') !== true
      check(errorCode, errorMessage, isOwnTube ? { tube: [right, request.tube], user: this.#user } : {})
      return response
    }, {})
  }
}

function describe (
  { name, tube, timing, nextTicks, lastTick, lastRun, droppedTicks, bytes }: ScheduleRow
): JobSchedule {
  return {
    name,
    tube,
    timing: timing as Timing,
    nextRuns: nextTicks.map(tickOf),
    lastRun: lastRun < 0 ? null : { ...tickOf(lastTick), jobId: lastRun },
    droppedTicks,
    bytes
  }
}
