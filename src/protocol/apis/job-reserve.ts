/**
 * Reserves jobs for a worker. The broker holds the response until jobs are ready, and later requests on the connection
 * wait behind it.
 *
 * A worker that gets no response retries with the same token, and gets the same jobs.
 */
import { defineApi } from '../api.ts'
import { jobsError, reservedJob } from '../jobs.ts'
import { array, bool, byteString, int32, int64, string } from '../schema.ts'

export const jobReserve = defineApi({
  key: 10041,
  name: 'jobReserve',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    tubes: array(string()).or([]),
    /** A specific job to reserve, or 0 for the next jobs of `tubes`. */
    id: int64().or(0),
    limit: int32().or(1),
    /**
     * A random number from 1 to 2^53 - 1 that the worker chooses anew for each request. `jobFinish` identifies the
     * reservations by it.
     */
    token: int64(),
    /** The longest wait for a job, at most a minute. */
    maxWaitMs: int32().or(0),
    /**
     * Ends the wait of the previous request with the same token. That request may still return jobs; this one returns
     * none.
     */
    endsWait: bool().or(false)
  },
  response: {
    ...jobsError,
    jobs: array({ ...reservedJob, body: byteString() }).or([])
  }
})
