/**
 * Reads the statuses of jobs, or waits until they have *settled*: they are done, buried, failed or unknown.
 *
 * The leader keeps the ids of a wait under its token, so a client sends each id once, however long it waits. The broker
 * holds the response until a job has settled, which then leaves the wait, or until the next request with the token
 * arrives. After any error or lost response, the client starts over with a new token.
 */
import { defineApi } from '../api.ts'
import { jobsError, jobStatus } from '../jobs.ts'
import { array, bool, int32, int64 } from '../schema.ts'

export const jobWait = defineApi({
  key: 10045,
  name: 'jobWait',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** A random number up to 2^53 - 1 that identifies the wait, or 0 to read the statuses of `ids` without waiting. */
    token: int64().or(0),
    /** Whether this is the first request with the token. Otherwise an unknown token is FETCH_SESSION_ID_NOT_FOUND. */
    isNew: bool().or(false),
    /** The jobs that leave the wait, before those of `ids` join it. Each list has at most 10,000 ids. */
    removedIds: array(int64()).or([]),
    ids: array(int64()).or([]),
    /** The longest wait for a job to settle, at most a minute. */
    maxWaitMs: int32().or(0)
  },
  response: {
    ...jobsError,
    /** The settled jobs of a wait, or all jobs of a read in the order of `ids`. */
    jobs: array(jobStatus).or([]),
    /** Whether jobs were left out, because the results in a response are limited to about 1 MiB. */
    hasMore: bool().or(false)
  }
})
