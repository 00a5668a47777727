/**
 * Puts jobs into tubes atomically. The broker responds when they are committed. Like all job requests, this one goes to
 * the leader of partition 0 of `__jobs`.
 */
import { defineApi } from '../api.ts'
import { jobsError } from '../jobs.ts'
import { array, byteString, int32, int64, string } from '../schema.ts'

export const jobPut = defineApi({
  key: 10040,
  name: 'jobPut',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    jobs: array({
      tube: string(),
      /** From 0 to 2^32 - 1. The job with the smallest number is reserved first. */
      priority: int64(),
      delayMs: int64().or(0),
      /** The time to run: how long a reservation lasts unless the worker touches the job. */
      ttrMs: int64(),
      /**
       * An idempotency key of up to 255 bytes. While the tube has a job with this key, in any state, no second job is
       * put.
       */
      ownId: string().or(''),
      body: byteString()
    })
  },
  response: {
    ...jobsError,
    /** The ids of the jobs, in the order of the request. */
    ids: array(int64()).or([]),
    /** The indexes of the jobs whose idempotency keys already existed. The existing jobs are unchanged. */
    known: array(int32()).or([])
  }
})
