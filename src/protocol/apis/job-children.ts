/** Lists the children of jobs in flows, with their outcomes and results: parent by parent, and then by id. */
import { defineApi } from '../api.ts'
import { jobsError, jobStatus } from '../jobs.ts'
import { array, bool, int32, int64 } from '../schema.ts'

export const jobChildren = defineApi({
  key: 10047,
  name: 'jobChildren',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    parents: array(int64()),
    /** The children of the first parent start after this id. */
    after: int64().or(0),
    /** The maximum number of children, at most 10,000. The results in a response are limited to about 1 MiB. */
    limit: int32().or(10_000)
  },
  response: {
    ...jobsError,
    jobs: array(jobStatus).or([]),
    /** How many of `jobs` belong to each parent. With `hasMore`, the list ends at the first parent that has more. */
    counts: array(int32()).or([]),
    hasMore: bool().or(false)
  }
})
