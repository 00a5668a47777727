/** Peeks at jobs: one job by its id, or the next jobs of a tube in a given state. */
import { defineApi } from '../api.ts'
import { jobsError, reservedJob } from '../jobs.ts'
import { array, bool, byteString, int32, int64, int8, string } from '../schema.ts'

export const jobFind = defineApi({
  key: 10043,
  name: 'jobFind',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** The id of the job, or 0 to select by tube and state. */
    id: int64().or(0),
    tube: string().or(''),
    /** 0: ready, 1: delayed, 2: reserved, 3: buried. */
    state: int8().or(0),
    withBody: bool().or(false),
    /** The maximum number of jobs when selecting by tube and state, at most 1,000. */
    limit: int32().or(1)
  },
  response: {
    ...jobsError,
    /**
     * The jobs in queue order. There can be fewer than requested, because the bodies in a response are limited to 1 MiB
     * in total. A larger job is returned alone.
     */
    jobs: array({
      ...reservedJob,
      state: int8(),
      createdMs: int64(),
      delayMs: int64(),
      /** The time until the job is due, or until its reservation expires. */
      remainingMs: int64(),
      /** The total number of reservations, including those before the job was last kicked. */
      reserves: int32(),
      /** `timeouts`, `releases`, `buries` and `kicks` count from the election of the current leader. */
      timeouts: int32(),
      releases: int32(),
      buries: int32(),
      kicks: int32(),
      body: byteString(),
      /** The last error that a worker has reported to the current leader. It is sent only with the body. */
      lastError: string().or('').tagged(1)
    }).or([])
  }
})
