/**
 * Cancels an unfinished job in any state, together with the jobs of its flow that a deletion would reach. It also ends
 * their reservations. The broker responds when all of that is committed. It needs feature level 14.
 */
import { defineApi } from '../api.ts'
import { jobsError, retryToken } from '../jobs.ts'
import { int64, int8, string } from '../schema.ts'

export const jobCancel = defineApi({
  key: 10010,
  name: 'jobCancel',
  versions: [0, 0],
  flexibleSince: 0,
  request: { id: int64(), retry: retryToken.tagged(0) },
  response: {
    ...jobsError,
    /** 0: the job is unknown or the client may not see it, 1: it is now cancelled, 2: it had already finished. */
    found: int8().or(0),
    /** The tube of the job, or empty if the job is unknown. */
    tube: string().or('')
  }
})
