/** Lists the schedules of a partition or of the job queue by name and tube, in pages of up to 200. */
import { defineApi } from '../api.ts'
import { schedulePlace, schedulesResponse } from '../schedules.ts'
import { bool, int32, string, struct } from '../schema.ts'

export const scheduleList = defineApi({
  key: 10036,
  name: 'scheduleList',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    ...schedulePlace,
    /** The name of the last schedule on the previous page. */
    after: string().or(''),
    /** If it is not empty, only the schedules of this tube are listed. */
    tube: string().or(''),
    /** The tube of the previous page's last schedule, or empty. If null, schedules of one name stay on one page. */
    afterTube: string().nullable().or(null).tagged(0),
    /** Narrows the page, and asks for `total`. */
    page: struct({
      limit: int32(),
      /** The text that a name must contain, in upper or lower case. */
      search: string(),
      /** Whether the page begins with the schedules that are named `after`, instead of following them. */
      includesAfter: bool()
    }).nullable().tagged(1)
  },
  response: {
    ...schedulesResponse,
    /** The number of schedules on all pages, or -1 if they were not counted. */
    total: int32().or(-1).tagged(2)
  }
})
