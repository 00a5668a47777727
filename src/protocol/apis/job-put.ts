/**
 * Puts jobs into tubes atomically. The broker responds when they are committed. Like all job requests, this one goes to
 * the leader of partition 0 of `__jobs`.
 *
 * Version 1 adds keys, kept results and flows, and needs feature level 13.
 */
import { defineApi } from '../api.ts'
import { jobsError, retryToken } from '../jobs.ts'
import { array, byteString, int32, int64, int8, string } from '../schema.ts'

export const jobPut = defineApi({
  key: 10040,
  name: 'jobPut',
  versions: [0, 1],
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
      body: byteString(),
      /** The tenant that the job belongs to, in up to 200 bytes. Workers are shared fairly among keys. */
      key: string().since(1).or(''),
      /** How long the job is kept with its result after it has ended, at most seven days. */
      keepMs: int64().since(1).or(0),
      /** The index of the job's parent, a later job of this request that waits for it; or -1. */
      parent: int32().since(1).or(-1),
      /** The policy of the job's flow. 0 or 1: a buried child fails its parent, 2: the parent runs anyway. */
      onChildFailure: int8().since(1).or(0),
      /** The producer's trace context, in up to 1 KiB. A broker that cannot keep it ignores it. */
      trace: string().tagged(0),
      /** The job replaces the tube's waiting job with this id, of up to 255 bytes. It needs feature level 14. */
      debounceId: string().since(1).tagged(1),
      /** How long the job may stay buried before it is cancelled, or 0 for ever. It needs feature level 14. */
      keepFailedMs: int64().since(1).tagged(2)
    }),
    retry: retryToken.tagged(0)
  },
  response: {
    ...jobsError,
    /** The ids of the jobs, in the order of the request. The descendants of a root in `known` have 0. */
    ids: array(int64()).or([]),
    /** The indexes of the jobs whose idempotency keys already existed. The existing jobs are unchanged. */
    known: array(int32()).or([])
  }
})
