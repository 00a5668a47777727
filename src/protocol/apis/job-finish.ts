/**
 * Deletes, releases, kicks, buries or touches jobs. The broker responds when the change is committed.
 *
 * Version 1 adds results and progress, and needs feature level 13.
 */
import { defineApi } from '../api.ts'
import { jobsError, retryToken } from '../jobs.ts'
import { array, bool, byteString, int16, int64, int8, string } from '../schema.ts'

export const jobFinish = defineApi({
  key: 10042,
  name: 'jobFinish',
  versions: [0, 1],
  flexibleSince: 0,
  request: {
    jobs: array({
      id: int64(),
      /** The token of the reservation, or 0 for a job that is not reserved. */
      token: int64().or(0),
      /** The new state. 0: deleted, 1: ready, 2: buried, 3: still reserved, with its full time to run again. */
      to: int8(),
      /** The delay before the job becomes ready. */
      delayMs: int64().or(0),
      /** The new priority, or -1 to keep the current one. */
      priority: int64().or(-1),
      /** The result of a deleted job, up to 64 KiB, or the progress of a touched one, up to 1 KiB. */
      value: byteString().nullable().since(1),
      /** Whether a released job's reservation is not counted as an attempt. It is ignored below feature level 8. */
      postpone: bool().tagged(0),
      /** Why the worker releases or buries the job. The leader keeps its first 256 bytes. */
      error: string().or('').tagged(1),
      /** Whether the worker has a result that it cannot send. */
      resultDropped: bool().since(1).tagged(2),
      /** The stack trace of `error`. From feature level 14 on, the leader keeps its first 4 KiB. */
      stack: string().tagged(3),
      /** Whether a deletion without a token completes the job, as a worker has done it after its reservation ended. */
      isLate: bool().tagged(4),
      retry: retryToken.tagged(5)
    })
  },
  response: {
    ...jobsError,
    jobs: array({
      errorCode: int16().or(0),
      /** False if nothing was changed, because the job is gone or reserved by another worker. */
      isDone: bool(),
      /** True for a retry: an earlier request with the same token has already made this change. */
      isRepeated: bool().or(false)
    }).or([])
  }
})
