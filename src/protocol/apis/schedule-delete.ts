/** Deletes a schedule and returns it, if it existed. Jobs and messages that the schedule has created remain. */
import { defineApi } from '../api.ts'
import { retryToken } from '../jobs.ts'
import { ifVersion, schedulePlace, schedulesResponse } from '../schedules.ts'
import { string } from '../schema.ts'

export const scheduleDelete = defineApi({
  key: 10035,
  name: 'scheduleDelete',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    ...schedulePlace,
    name: string(),
    /** The tube of a job schedule. It may be empty if only one tube has a schedule with this name. */
    tube: string().or(''),
    retry: retryToken.or(null).tagged(0),
    ifVersion
  },
  response: schedulesResponse
})
