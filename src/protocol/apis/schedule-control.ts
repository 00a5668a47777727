/**
 * Shows a schedule with the message or job that it creates, or pauses, resumes or triggers it. The response has the
 * schedule, if it exists.
 */
import { defineApi } from '../api.ts'
import { retryToken } from '../jobs.ts'
import { ifVersion, schedulePlace, schedulesResponse, scheduleTemplate } from '../schedules.ts'
import { int64, string, struct } from '../schema.ts'

export const scheduleControl = defineApi({
  key: 10038,
  name: 'scheduleControl',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    ...schedulePlace,
    name: string(),
    /** The tube of a job schedule. It may be empty if only one tube has a schedule with this name. */
    tube: string().or(''),
    /** `show`, `pause`, `resume`, `trigger`, or `find`, which needs only Write and leaves out the message or job. */
    action: string(),
    retry: retryToken.or(null).tagged(0),
    ifVersion
  },
  response: {
    ...schedulesResponse,
    /** The id of the job, or the offset of the message, that `trigger` has stored. */
    run: int64().or(0),
    /** For the action `show`: the message or job that each run of the schedule creates. */
    template: struct(scheduleTemplate(0)).nullable().or(null),
    /** For the action `show`: a text that changes with the schedule's timing, owner, message or job. */
    version: string().tagged(2)
  }
})
