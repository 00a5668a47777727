/** Peeks at jobs: one by its id or idempotency key, the next of a tube in a given state, or those with a text. */
import { defineApi } from '../api.ts'
import { jobsError, reservedJob } from '../jobs.ts'
import { array, bool, byteString, int32, int64, int8, string, struct } from '../schema.ts'

export const jobFind = defineApi({
  key: 10043,
  name: 'jobFind',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** The id of the job, or 0 to select by tube and state. */
    id: int64().or(0),
    tube: string().or(''),
    /** 0: ready, 1: delayed, 2: reserved, 3: buried, 4: blocked, 5: failed, 6: done. */
    state: int8().or(0),
    withBody: bool().or(false),
    /** The maximum number of jobs when selecting by tube and state, at most 1,000. */
    limit: int32().or(1),
    /** Whether the client knows the states above 3. If not, it sees blocked and failed as delayed, and no done jobs. */
    allStates: bool().tagged(0),
    /** Selects the job of `tube` with this idempotency key. Like `search`, it needs feature level 14. */
    ownId: string().tagged(1),
    /** Examines up to 1,000 unfinished jobs of `tube`, and selects those whose body or last error has the text. */
    search: struct({
      text: string(),
      /** Whether `state` is ignored. Otherwise, the delayed jobs include the blocked and failed ones. */
      inAnyState: bool(),
      /** The cursor of the previous response, or empty. */
      cursor: string()
    }).nullable().tagged(2)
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
      /** The time until the job is due, or until its reservation or its result expires. */
      remainingMs: int64(),
      /** The total number of reservations, including those before the job was last kicked. */
      reserves: int32(),
      /** `timeouts`, `releases`, `buries` and `kicks` count from the election of the current leader. */
      timeouts: int32(),
      releases: int32(),
      buries: int32(),
      kicks: int32(),
      /** For a done job, this is its result. */
      body: byteString(),
      /** Why the last attempt has failed. Like `progress`, it is sent only with the body. */
      lastError: string().or('').tagged(1),
      progress: byteString().nullable().tagged(4),
      keepMs: int64().tagged(5),
      /** The id of the job's parent, or 0. */
      parent: int64().tagged(6),
      children: int32().tagged(7),
      unfinishedChildren: int32().tagged(8),
      /** 0: the job is in no flow, 1: a buried child fails its parent, 2: the parent runs anyway. */
      onChildFailure: int8().tagged(9),
      /** How a done job has ended. 0: it has not, 1: completed, 2: failed, 3: cancelled. */
      outcome: int8().tagged(10),
      resultDropped: bool().tagged(11),
      /** The stack trace of the last error. It is sent only with the body of a job that is selected by its id. */
      stack: string().tagged(14),
      debounceId: string().tagged(15),
      keepFailedMs: int64().tagged(16)
    }).or([]),
    /** Where a search continues, or empty at its end. */
    cursor: string().tagged(0)
  }
})
