/** Lists the schedules of a partition or of the job queue by name and tube, in pages of up to 200. */
import { defineApi } from '../api.ts'
import { schedulePlace, schedulesResponse } from '../schedules.ts'
import { string } from '../schema.ts'

export const scheduleList = defineApi({
  key: 10036,
  name: 'scheduleList',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    ...schedulePlace,
    /** The last name of the previous page. */
    after: string().or(''),
    /** If it is not empty, only the schedules of this tube are listed. */
    tube: string().or(''),
    /** The last tube of the previous page, or empty. Without it, a page goes on to the last tube of its last name. */
    afterTube: string().nullable().or(null).tagged(0)
  },
  response: schedulesResponse
})
