/** The fields and codes that the job APIs share. */
import { bool, byteString, int16, int32, int64, oneOf, string, struct } from './schema.ts'

/** The most jobs or ids in one list of a request. */
export const requestJobsMax = 10_000
/** The most claims in one `jobFinish` request. */
export const nextClaimsMax = 1000

/** On the wire, each name in the following lists is encoded as its index. */
export const jobStates = ['ready', 'delayed', 'reserved', 'buried', 'blocked', 'failed', 'done'] as const
/** Here `done` means completed, and `failed` includes the jobs that have ended as failed. */
export const exactStates = [...jobStates, 'cancelled'] as const
export const jobOutcomes = [undefined, 'completed', 'failed', 'cancelled'] as const
export const childFailurePolicies = [undefined, 'fail', 'run'] as const
export const pauseKinds = ['none', 'timed', 'endless'] as const
export const tubeHolds = [undefined, 'pause', 'concurrency', 'rate', 'keyConcurrency', 'keyRate', 'keyHold'] as const

/** In a request, an unknown code is read as null, for which the broker responds with INVALID_REQUEST. */
export const orNull = { other: null }

/** Lets the broker recognize a retried call and apply the call only once. */
export const retryToken = struct({
  /** A random name of the client's process, of 1 to 32 letters, digits, `-` and `_`. */
  sender: string(),
  /** The number of the call. A sender's later calls have higher numbers. */
  sequence: int64(),
  /** The time since the call began, or 0 in its first attempt. */
  ageMs: int64(),
  /** How long the client keeps trying. The leader remembers the call a minute longer, but at most for a day. */
  timeoutMs: int64()
}).nullable()

export const jobsError = {
  throttleTimeMs: int32().or(0),
  errorCode: int16(),
  errorMessage: string().nullable().or(null)
}

/** A job's own number of retries, and its wait after the first failure; -1 for none. Its worker applies them. */
export const ownRetries = { retries: int32().or(-1).tagged(20), backOffMs: int64().or(-1).tagged(21) }

export const reservedJob = {
  id: int64(),
  tube: string(),
  priority: int64(),
  ttrMs: int64(),
  /** The number of reservations of the job, including this one. */
  attempts: int32(),
  /** How many attempts ended in a reservation timeout or a lost worker. */
  crashes: int32().tagged(0),
  /** The tenant that the job belongs to, or empty. */
  key: string().tagged(2),
  /** Whether the broker would store the job's result. */
  keepsResult: bool().tagged(3),
  /** If a schedule has put the job, `NAME@TICK`: the schedule's name and the run's time in ms since 1970. */
  runKey: string().tagged(12),
  /** The producer's trace context, or empty. Only a reservation returns it. */
  trace: string().tagged(13),
  /** The count that a release last stored. */
  postponements: int32().tagged(25),
  /** Why the last attempt has failed. `jobFind` sends this and the idempotency key only with the body. */
  lastError: string().tagged(1),
  ownId: string().tagged(17),
  debounceId: string().tagged(15),
  /** The id of the job's parent, or 0. */
  parent: int64().tagged(6),
  ...ownRetries,
  /** When the job was put, and when its latest attempt began, in ms since 1970; 0 if that is not known. */
  putMs: int64().tagged(22),
  startMs: int64().tagged(23)
}

export const jobStatus = {
  id: int64(),
  /** A job is `unknown` if it does not exist, or if the client may not read it. */
  state: oneOf(['unknown', ...jobStates], { first: -1, other: 'unknown' }),
  tube: string(),
  /** How a done job has ended. */
  outcome: oneOf(jobOutcomes).or(undefined),
  result: byteString().nullable(),
  /** Whether the job had a result that could not be stored. */
  resultDropped: bool().tagged(0),
  progress: byteString().nullable().tagged(1),
  lastError: string().tagged(2),
  /** Whether the job ended while the client waited for it, and the broker keeps neither the job nor its result. */
  isGone: bool().tagged(3)
}

/** The limits of a tube, for all workers together. 0 means unlimited. */
export const tubeLimits = {
  /** The maximum number of reserved jobs in the tube, and of those with the same fairness key. */
  concurrency: int32().or(0),
  keyConcurrency: int32().or(0),
  /** At most `rate` jobs are reserved in `perMs`, and `burst` at once. A `burst` of 0 equals `rate`. */
  rate: int32().or(0),
  perMs: int32().or(0),
  burst: int32().or(0),
  /** A job that loses its worker or exceeds its time to run is buried once it has had this many attempts. */
  attemptsMax: int32().or(0),
  /** Whether `rate` is a hard cap in every period, whatever `burst` is. */
  isStrict: bool().tagged(0)
}

/** The rate of each fairness key of a tube. */
export const keyRateLimits = {
  /** The reservations of one key in `keyPerMs`, or 0 for no limit. -1 changes none of these three, or reports none. */
  keyRate: int32().or(-1).tagged(3),
  keyPerMs: int32().tagged(4),
  /** How many jobs of an idle key may be reserved at once. 0 equals 1. */
  keyBurst: int32().tagged(5)
}
