/** Deletes a schedule. Its earlier runs stay. The response has the deleted schedule, or none if there was none. */
import { defineApi } from '../api.ts'
import { retryToken } from '../jobs.ts'
import { schedulePlace, schedulesResponse } from '../schedules.ts'
import { string } from '../schema.ts'

export const scheduleDelete = defineApi({
  key: 10035,
  name: 'scheduleDelete',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    ...schedulePlace,
    name: string(),
    /** It may be empty if only one tube has a schedule with this name. */
    tube: string().or(''),
    retry: retryToken.or(null).tagged(0)
  },
  response: schedulesResponse
})
