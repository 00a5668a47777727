/** Deletes a schedule. Its earlier runs stay. The response has the deleted schedule, or none if there was none. */
import { defineApi } from '../api.ts'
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
    /** If it is not empty, the schedule of another tube is left alone. */
    tube: string().or('')
  },
  response: schedulesResponse
})
