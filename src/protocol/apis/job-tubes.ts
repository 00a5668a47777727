/** Lists tubes, kicks the buried or delayed jobs of one tube, or pauses a tube. */
import { defineApi } from '../api.ts'
import { jobsError, retryToken, tubeLimits } from '../jobs.ts'
import { array, bool, int32, int64, int8, string, struct } from '../schema.ts'

export const jobTubes = defineApi({
  key: 10044,
  name: 'jobTubes',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** The name of the tube, or empty to list all tubes. */
    tube: string().or(''),
    /** The maximum number of buried jobs to make ready. If none is buried, delayed jobs are kicked instead. */
    kick: int32().or(0),
    /** The time for which no job of the tube can be reserved. 0 ends a pause, and -1 changes nothing. */
    pauseMs: int64().or(-1),
    /** The maximum number of tubes in the response. */
    limit: int32().or(10_000),
    /** Whether the pause lasts until it is ended, in which case the tube need not exist. It needs feature level 14. */
    isEndless: bool().tagged(0),
    /** It applies to a pause. */
    retry: retryToken.tagged(1),
    /** Whether a kick leaves delayed jobs alone even if none is buried. Older brokers ignore it. */
    buriedOnly: bool().tagged(2)
  },
  response: {
    ...jobsError,
    kicked: int32().or(0),
    /** The tubes, which are listed only if the request neither kicks nor pauses. */
    tubes: array({
      name: string(),
      /** The number of ready jobs with a priority below 1024. */
      urgent: int64(),
      ready: int64(),
      delayed: int64(),
      reserved: int64(),
      buried: int64(),
      /** The longest time that a ready job has been waiting. */
      oldestReadyMs: int64(),
      /** The number of reserve requests that wait for a job of this tube. */
      waiting: int32(),
      /** `using` and `watching` count beanstalkd connections. */
      using: int32(),
      watching: int32(),
      /** `put`, `deleted`, `timeouts` and `pauses` count from the election of the current leader. */
      put: int64(),
      deleted: int64(),
      timeouts: int64(),
      pauses: int64(),
      pauseMs: int64(),
      pauseLeftMs: int64(),
      /** The jobs that wait for their children, those with a buried descendant, and those kept for their results. */
      blocked: int64().tagged(0),
      failed: int64().tagged(1),
      done: int64().tagged(2),
      limits: struct(tubeLimits).nullable().tagged(3),
      /** The limit on the ready jobs. 0: none, 1: a pause, 2: concurrency, 3: the rate, 4: key concurrency. */
      heldBy: int8().tagged(4),
      /** The number of keys that have jobs in the tube, and of those that have reached `keyConcurrency`. */
      keys: int32().tagged(5),
      keysAtLimit: int32().tagged(6),
      /** Up to 10 keys, and only if the request names the tube. */
      busiestKeys: array({ key: string(), ready: int64(), reserved: int64() }).tagged(7)
    }).or([]),
    /** The number of tubes that `limit` left out. */
    omitted: int32().or(0)
  }
})
