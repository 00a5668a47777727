/** Says what becomes of jobs. Answered when that is committed. */
import { defineApi } from '../api.ts'
import { jobsError } from '../jobs.ts'
import { array, bool, int16, int64, int8 } from '../schema.ts'

export const jobFinish = defineApi({
  key: 10042,
  name: 'jobFinish',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    jobs: array({
      id: int64(),
      /** Of the reservation; 0: nobody has the job. */
      token: int64().or(0),
      /** 0: deleted, 1: ready, 2: buried, 3: goes on, with its whole time again. */
      to: int8(),
      /** Before it is ready. */
      delayMs: int64().or(0),
      /** -1: it keeps its own. */
      priority: int64().or(-1),
      /** A reserved job that becomes ready gets its attempt back. Ignored below feature level 8. */
      postpone: bool().tagged(0)
    })
  },
  response: {
    ...jobsError,
    jobs: array({
      errorCode: int16().or(0),
      /** False: the job is gone, or somebody else's, and nothing has changed. */
      isDone: bool(),
      /** The same token did it before: whoever had no answer and asks again is told so. */
      isRepeated: bool().or(false)
    }).or([])
  }
})
