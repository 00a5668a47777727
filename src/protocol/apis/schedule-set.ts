/**
 * Creates or replaces a schedule, which stores a message or puts a job at each tick. A schedule whose ticks are
 * unchanged keeps its next one, so the request may be repeated. The response has the schedule, once it is committed.
 */
import { defineApi } from '../api.ts'
import { schedulePlace, schedulesResponse, scheduleTiming } from '../schedules.ts'
import { array, byteString, int64, string } from '../schema.ts'

export const scheduleSet = defineApi({
  key: 10034,
  name: 'scheduleSet',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    ...schedulePlace,
    /** Up to 200 bytes. It is unique in a partition, and among the schedules of all tubes. */
    name: string(),
    timing: scheduleTiming,
    /** The message's value, or the job's body. */
    value: byteString().nullable(),
    /** This field and the next are for messages. */
    key: byteString().nullable().or(null),
    headers: array({ key: string(), value: byteString().nullable() }).or([]),
    /** This field and the following ones are for jobs, as in JobPut. */
    tube: string().or(''),
    priority: int64().or(0),
    ttrMs: int64().or(0),
    jobKey: string().or(''),
    keepMs: int64().or(0)
  },
  response: schedulesResponse
})
