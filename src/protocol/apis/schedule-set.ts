/**
 * Creates or replaces a schedule, which stores a message or puts a job at each run. If its run times are unchanged, it
 * keeps its next run, so the request may be repeated. The response has the schedule, once it is committed.
 *
 * Version 1 adds flows and `keepFailedMs`.
 */
import { defineApi } from '../api.ts'
import { retryToken } from '../jobs.ts'
import { ifVersion, schedulePlace, schedulesResponse, scheduleTemplate, scheduleTiming } from '../schedules.ts'
import { bool, string } from '../schema.ts'

export const scheduleSet = defineApi({
  key: 10034,
  name: 'scheduleSet',
  versions: [0, 1],
  flexibleSince: 0,
  request: {
    ...schedulePlace,
    /** Up to 200 bytes. It is unique in a partition or a tube. */
    name: string(),
    timing: scheduleTiming,
    ...scheduleTemplate(1),
    retry: retryToken.or(null).tagged(0),
    ifVersion,
    /** With `ifVersion`, keeps the owner, unless a client that is subject to ACLs changes the message or job. */
    keepsOwner: bool().tagged(2)
  },
  response: schedulesResponse
})
