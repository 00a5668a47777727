/**
 * The requests that the leader of `__jobs` serves, and its responses. A write gets its response when it is committed,
 * and a read once other replicas have confirmed the leader. After an error the outcome is unknown, and the requester
 * retries with the same token.
 *
 * A *token* identifies one reservation of one or more jobs. The requester chooses a new token for each reservation,
 * unique across all brokers and their restarts. Only a request with that token can finish the reservation.
 *
 * Each message is declared once, in `jobRequests`, `jobNotices` or `jobReplies`. Its type, the validation of a message
 * from another broker, the right that a client needs and the decision to retry are all derived from that declaration.
 */
import {
  type Guard,
  type Guarded,
  type Guards,
  integerOf,
  isAmount,
  isBoolean,
  isBytes,
  listOf,
  oneOf,
  optional,
  type Shape,
  shapeOf
} from '../../base/encoding/guards.ts'
import type { ActorId } from '../../base/ids.ts'
import { Operation } from '../../domain/acl.ts'
import { isTubeName, jobBounds } from '../../domain/job-bounds.ts'
import { problemOfJobs } from '../../domain/job-options.ts'
import type { Message, Outbox, Reply, Request } from '../../runtime/actor.ts'

// ---- the values that messages contain

/** The longest time to run (TTR) that a job may have. The limit is the same as beanstalkd's. */
export const ttrMsMax = 1000 * (2 ** 32 - 1)
/** The longest idempotency key that a log entry can hold, in bytes of UTF-8. */
export const idempotencyKeyBytesMax = 255

/** No real request has a longer list, so a longer one is treated as malformed. */
const listMax = 1_000_000

const isCount = integerOf(0)
const isId = integerOf(1)
const isUint32 = integerOf(0, 2 ** 32 - 1)
const isText: Guard<string> = value => typeof value === 'string'
const textUpTo = (bytesMax: number): Guard<string> => (value): value is string =>
  isText(value) && Buffer.byteLength(value) <= bytesMax
const isTube = (value: unknown): value is string => isText(value) && isTubeName(value)
const isTubeOrNone = (value: unknown): value is string => value === '' || isTube(value)
const isKey = (value: unknown): value is string =>
  isText(value) && value !== '' && Buffer.byteLength(value) <= jobBounds.keyBytesMax

/**
 * A job of a flow is `blocked` while it waits for its children, and `failed` while one of its descendants is buried. A
 * `done` job has ended, and is kept for its result.
 */
export type JobState = Guarded<typeof isState>
const isState = oneOf('ready', 'delayed', 'reserved', 'buried', 'blocked', 'failed', 'done')
/** How a `done` job has ended. */
export type JobOutcome = Guarded<typeof isOutcome>
const isOutcome = oneOf('completed', 'failed', 'cancelled')
/** What a buried child does to its parent: `fail` holds it back until the child is kicked, and `run` lets it run. */
export type OnChildFailure = Guarded<typeof isOnChildFailure>
const isOnChildFailure = oneOf('fail', 'run')

/** Returns the state that is shown to clients without support for flows. They do not see done jobs at all. */
export const earlierState = (state: JobState): JobState => state === 'blocked' || state === 'failed' ? 'delayed' : state

/** The client on whose behalf a broker sends a request. */
export type JobCaller = Guarded<typeof isJobCaller>
const isJobCaller = shapeOf({ principal: isText, host: isText, listener: isText })

/** Identifies a call in all its attempts. protocol/jobs.ts describes the fields. */
export type RetryToken = Guarded<typeof hasRetryFields>
const hasRetryFields = shapeOf({ sender: isText, sequence: isCount, ageMs: isCount, timeoutMs: isCount })
export const isRetryToken = ({ sender, sequence, ageMs, timeoutMs }: RetryToken): boolean =>
  /^[\w-]{1,32}$/.test(sender) && sequence >= 0 && ageMs >= 0 && timeoutMs >= 0

export type NewJob = Guarded<typeof isNewJob>
const isNewJob = shapeOf({
  tube: isTube,
  /** A uint32. Lower values go first. */
  priority: isUint32,
  delayMs: isAmount,
  /** The time to run: how long a worker may hold the job without extending it. From 1 to {@link ttrMsMax}. */
  ttrMs: integerOf(1, ttrMsMax),
  /** The idempotency key, up to 255 bytes, or '' for none. While the tube has a job with this key, no other is put. */
  ownId: textUpTo(idempotencyKeyBytesMax),
  /** The bytes are borrowed, so a receiver must copy them to keep them beyond the current turn. */
  body: isBytes,
  /** The fairness key, which names the tenant that the job belongs to. It is never empty. */
  key: optional(isKey),
  /** How long the job is kept with its result after it has ended. It is never 0. */
  keepMs: optional(isId),
  /** The index of the job's parent in the same request, which is above the job's own. A child has no `ownId`. */
  parent: optional(isCount),
  /** The policy of the job's flow, `fail` by default. All jobs of a flow carry the same one. */
  onChildFailure: optional(isOnChildFailure),
  /** How long the job may stay buried before it is cancelled. It is never 0. */
  keepFailedMs: optional(isId),
  debounceId: optional(isText),
  /** The producer's trace context. The leader drops it if the memory for traces is used up. */
  trace: optional(textUpTo(jobBounds.traceBytesMax))
})

export type ClaimedJob = Guarded<typeof isClaimedJob>
const claimedJobFields = {
  id: isId,
  tube: isTube,
  priority: isUint32,
  ttrMs: isCount,
  /** How often the job was reserved, including this time, since it was put or last kicked while buried. */
  attempts: isCount,
  /** The number of attempts that ended because the TTR expired or the worker was lost. Older leaders omit it. */
  crashes: optional(isCount),
  key: optional(isText),
  /** Whether a result would be stored, because the job has `keepMs` or a parent. Workers send none if not. */
  keepsResult: optional(isBoolean),
  /** If a schedule has put the job, its name and the time of the run, as `NAME@TIME`. */
  runKey: optional(isText),
  trace: optional(isText),
  /** The bytes are borrowed, so a receiver must copy them to keep them beyond the current turn. */
  body: isBytes
}
const isClaimedJob = shapeOf(claimedJobFields)

export type SearchStep = Guarded<typeof isSearchStep>
const isSearchStep = shapeOf({
  text: isText,
  inAnyState: isBoolean,
  /** The cursor of the previous response, or ''. */
  cursor: isText
})

export type SeenJob = Guarded<typeof isSeenJob>
const isSeenJob = shapeOf({
  ...claimedJobFields,
  state: isState,
  createdMs: isAmount,
  /** The delay that the job was put or released with. */
  delayMs: isAmount,
  /**
   * The time until a delayed job is due, or a reservation or a done job expires. It is 0 in other states, and once the
   * time has passed.
   */
  remainingMs: isAmount,
  /**
   * The total number of times that the job was reserved. Reservations that were postponed, or came before a kick out of
   * the buried state, are counted only if that happened under this leader.
   */
  reserves: isCount,
  /** This count and the next three start when this replica becomes the leader. */
  timeouts: isCount,
  releases: isCount,
  buries: isCount,
  kicks: isCount,
  /** Why the last attempt has failed. Like the body, it is sent only on request. */
  lastError: optional(isText),
  /** The stack trace of `lastError`. It is sent only if the request names the job's id and asks for the body. */
  stack: optional(isText),
  debounceId: optional(isText),
  keepFailedMs: optional(isCount),
  /** The progress that the worker has reported. Like the body, it is sent only on request. The bytes are borrowed. */
  progress: optional(isBytes),
  keepMs: optional(isCount),
  /** The id of the job's parent. */
  parent: optional(isCount),
  /** The number of the job's children that still exist, and of those that are not done. */
  children: optional(isCount),
  unfinishedChildren: optional(isCount),
  /** Present for the jobs of a flow. */
  onChildFailure: optional(isOnChildFailure),
  /** Present for a done job. */
  outcome: optional(isOutcome),
  /** Whether a done job's result was not stored, for lack of space or because its worker could not send it. */
  resultDropped: optional(isBoolean),
  /** For a done job, this is its result. The bytes are borrowed. Empty if the body was not requested. */
  body: isBytes
})

/** A job's state, progress and result. Unlike a {@link SeenJob}, it needs a read from disk only for a result. */
export type JobStatus = Guarded<typeof isJobStatus>
const isJobStatus = shapeOf({
  id: isCount,
  /** `unknown` stands for a job that does not exist or that the caller may not read. Its tube is ''. */
  state: (value): value is JobState | 'unknown' => value === 'unknown' || isState(value),
  tube: isTubeOrNone,
  /** Present for a done job. */
  outcome: optional(isOutcome),
  /** Set if the job has ended during a wait, and is not kept. */
  isGone: optional(isBoolean),
  /** Absent or empty if the job has no result. The bytes are borrowed. */
  result: optional(isBytes),
  resultDropped: optional(isBoolean),
  /** The bytes are borrowed, so a receiver must copy them to keep them beyond the current turn. */
  progress: optional(isBytes),
  /** For a job in the state `failed`, this is the error of a buried descendant if the caller may read that. */
  lastError: optional(isText)
})

/** The limits of a tube. 0 means unlimited. */
export type TubeLimits = Guarded<typeof isTubeLimits>
const isTubeLimits = shapeOf({
  /** The maximum number of reserved jobs in the tube, and of those with the same fairness key. */
  concurrency: isCount,
  keyConcurrency: isCount,
  /** At most `rate` jobs are reserved in `perMs`, and `burst` at once. A `burst` of 0 equals `rate`. */
  rate: isCount,
  perMs: isCount,
  burst: isCount,
  attemptsMax: isCount,
  /** Set if no period may have more than `rate` reservations, whatever `burst` is. */
  isStrict: optional(isBoolean)
})

export type KeyCounts = Guarded<typeof isKeyCounts>
const isKeyCounts = shapeOf({ key: isText, ready: isCount, reserved: isCount })

export type TubeCounts = Guarded<typeof isTubeCounts>
const isTubeCounts = shapeOf({
  name: isTube,
  /** The number of ready jobs with a priority below 1024. */
  urgent: isCount,
  ready: isCount,
  delayed: isCount,
  reserved: isCount,
  buried: isCount,
  /** Each job counts in one state only. Older leaders omit `blocked`, `failed` and `done`. */
  blocked: optional(isCount),
  failed: optional(isCount),
  done: optional(isCount),
  /** Absent if the tube has no limits. */
  limits: optional(isTubeLimits),
  /** Why the tube's ready jobs are not handed out. Absent if one can be. */
  heldBy: optional(oneOf('pause', 'concurrency', 'rate', 'keyConcurrency')),
  /** The number of fairness keys that have jobs in the tube, and of those that have reached `keyConcurrency`. */
  keys: optional(isCount),
  keysAtLimit: optional(isCount),
  /** The 10 busiest fairness keys. They are sent only if the request names the tube. */
  busiestKeys: optional(listOf(isKeyCounts, listMax)),
  /**
   * How long the oldest ready job has been ready under this leader, to the second. In a large tube, only jobs near the
   * front are examined.
   */
  oldestReadyMs: isAmount,
  /** The number of claims that wait for this tube. */
  waiting: isCount,
  /** The numbers of connections that use the tube and that watch it, as reported by `use-tubes`. */
  using: isCount,
  watching: isCount,
  /** This count and the next three start when this replica becomes the leader. */
  put: isCount,
  deleted: isCount,
  timeouts: isCount,
  pauses: isCount,
  /** The jobs that this leader has buried at the tube's limit of attempts. Older leaders omit it. */
  exhausted: optional(isCount),
  /** The length of the current pause, or 0 if the tube is not paused. */
  pauseMs: isAmount,
  pauseLeftMs: isAmount
})

// ---- the messages

/**
 * The right that a client needs on the tube that a request names. The broker that serves the client checks it. A
 * request that names jobs by id or token is checked `by-leader`, because only the leader knows their tubes; see
 * job-access.ts. An `internal` request is never sent for a client's command.
 */
type Right = Operation | 'by-leader' | 'internal'

/**
 * Declares a request. It is `repeatable` if it is safe to send it again when its outcome is unknown. A repeated put
 * would store its jobs twice, and a repeated kick would go on from the buried jobs to the delayed ones.
 */
function request<K extends keyof typeof jobReplies, R extends Right, G extends Guards> (
  reply: K,
  right: R,
  sending: 'repeatable' | 'once',
  fields: G
) {
  return { reply, right, isRepeatable: sending === 'repeatable', fields }
}

/** The client whose rights the leader checks. It is absent if security is off, or if a broker asks for itself. */
const caller = optional(isJobCaller)
export type FromClient = Shape<{ caller: typeof caller }>
/** Makes a repeated request take effect only once. Below feature level 14, only `finish-job` may have this field. */
const retry = optional((value): value is RetryToken => hasRetryFields(value) && isRetryToken(value))
export type Retried = Shape<{ retry: typeof retry }>

const ids = listOf(isCount, listMax)
const isJobList = listOf(isNewJob, listMax)
const areNewJobs = (value: unknown): value is readonly NewJob[] =>
  isJobList(value) && problemOfJobs(value) === undefined
const bytesUpTo = (bytesMax: number): Guard<Uint8Array> => (value): value is Uint8Array =>
  isBytes(value) && value.length <= bytesMax
const isTubeUse = (value: unknown): value is readonly [name: string, using: number, watching: number] =>
  Array.isArray(value) && value.length === 3 && isTube(value[0]) && isCount(value[1]) && isCount(value[2])

export const idleWaitMsMax = 10_000

export const jobRequests = {
  /**
   * Stores either all of the jobs or none. They may include any number of flows. The sender has checked the feature
   * level, the bounds of the options and the shape of the flows.
   */
  'put-jobs': request('jobs-put', Operation.Write, 'once', { jobs: areNewJobs, retry }),
  /**
   * Reserves ready jobs. The response, {@link JobsClaimed}, is sent as soon as there are jobs, after an
   * {@link EndClaim}, or when `waitMs` has passed.
   */
  'claim-jobs': request('jobs-claimed', Operation.Read, 'repeatable', {
    tubes: listOf(isTube, listMax),
    limit: isId,
    token: isId,
    /** How long to wait for a job. With 0, the claim does not wait. */
    waitMs: isAmount,
    caller
  }),
  /** Reserves one specific job, unless it is already reserved. In that case the response has no job. */
  'claim-job': request('jobs-claimed', 'by-leader', 'repeatable', { id: isCount, token: isId, caller }),
  /**
   * Ends a reservation, or moves an unreserved job.
   *
   * | token | the job must be |
   * |---|---|
   * | above 0 | reserved with this token |
   * | 0 | not reserved; to make it ready it must be delayed or buried |
   */
  'finish-job': request('job-done', 'by-leader', 'repeatable', {
    id: isCount,
    token: isCount,
    to: oneOf('deleted', 'ready', 'buried'),
    /** The delay before the job becomes ready. */
    delayMs: isAmount,
    /** The new priority, or -1 to keep the current one. */
    priority: integerOf(-1, 2 ** 32 - 1),
    /** Whether the released reservation is left out of the job's `attempts`. It applies only if `to` is `ready`. */
    postpone: optional(isBoolean),
    /** Why the worker releases or buries the job, in at most 256 bytes. Earlier versions ignore it. */
    error: optional(isText),
    /** The stack trace of `error`, in at most 4 KiB. */
    stack: optional(textUpTo(jobBounds.stackBytesMax)),
    /** The result of a job that is `deleted` with a token. A job that is not kept drops it. The bytes are borrowed. */
    result: optional(bytesUpTo(jobBounds.resultBytesMax)),
    /** Set if the worker has a result that it cannot send. The job completes as if there had been no space for it. */
    resultDropped: optional(isBoolean),
    /**
     * Set on a `deleted` without a token if it comes from the worker whose reservation has ended. The job has then
     * completed; any other delete of a flow's unreserved job cancels it.
     */
    isLate: optional(isBoolean),
    /** Set for beanstalkd clients. The leader then assumes `isLate` if the job's last reservation was lost. */
    mayBeLate: optional(isBoolean),
    retry,
    caller
  }),
  /** Cancels an unfinished job in any state. The rest of its flow is affected as if the job were deleted. */
  'cancel-job': request('job-cancelled', 'by-leader', 'repeatable', { id: isCount, retry, caller }),
  /** Restarts the TTR of a reservation. */
  'extend-job': request('job-done', 'by-leader', 'repeatable', {
    id: isCount,
    token: isCount,
    /** Replaces the job's progress, which the leader keeps in memory. The bytes are borrowed. */
    progress: optional(bytesUpTo(jobBounds.progressBytesMax)),
    caller
  }),
  /**
   * Reports that a worker is gone. The jobs that are reserved or being reserved with these tokens become ready again.
   */
  'abandon-jobs': request('job-done', 'internal', 'repeatable', {
    tokens: listOf(isId, listMax),
    /**
     * Set if the worker never got the jobs or its broker is stopping. The jobs then get their attempt back; otherwise
     * each counts a crash.
     */
    postpone: optional(isBoolean),
    /** Set if the worker has received the jobs, so that it may still be running them. */
    wasReceived: optional(isBoolean)
  }),
  /** Makes a tube's buried jobs ready, oldest first, or its delayed jobs if none is buried. */
  'kick-jobs': request('jobs-kicked', Operation.Alter, 'once', {
    /** Whether delayed jobs are left alone. Only the leader's own broker sets it. */
    buriedOnly: optional(isBoolean),
    tube: isTube,
    limit: isCount
  }),
  /**
   * Finds a job by its id, or lists a tube's jobs in one state, starting with the next to leave that state. Without the
   * bodies, the right Describe is enough.
   */
  'find-job': request('job-found', Operation.Read, 'repeatable', {
    /** The job's id, or 0 to search by tube and state. */
    id: isCount,
    tube: isTubeOrNone,
    state: isState,
    /**
     * The number of jobs to find by tube and state. The response may have fewer to stay small, but at least one if any
     * exist.
     */
    limit: isId,
    /** Whether the bodies are wanted. */
    withBody: isBoolean,
    /** Selects the tube's job with this idempotency key, in any state. */
    ownId: optional(isText),
    /** Searches the next portion of the tube's unfinished jobs for a text. `limit` is then ignored. */
    search: optional(isSearchStep),
    caller
  }),
  /** Reads the statuses of jobs without waiting. The response, {@link JobStatuses}, has them in the order of `ids`. */
  'find-statuses': request('job-statuses', 'by-leader', 'repeatable', { ids, caller }),
  /**
   * Lists the children of jobs, parent by parent and then by id. An unknown parent, or one that the caller may not
   * read, has no children; a child that the caller may not read is `unknown`.
   */
  'list-children': request('children-listed', 'by-leader', 'repeatable', {
    parents: ids,
    /** The children of the first parent start after this id. */
    after: isCount,
    /** The maximum number of children in the response. */
    limit: isId,
    caller
  }),
  /**
   * Waits until jobs have *settled*: they are done, buried, failed or unknown. The leader keeps the ids under the token
   * between requests, so that a client that waits for thousands of jobs sends each id once.
   *
   * The response, {@link JobStatuses}, has the jobs that have settled since the previous one, including added jobs that
   * had settled before, and they leave the wait. It is sent as soon as there is one, when `waitMs` has passed, or when
   * the next request with the token arrives. A job that is not kept and ends during the wait is reported as done.
   *
   * The leader forgets a wait that has had no request in flight for {@link idleWaitMsMax}, and then rejects its token
   * with FETCH_SESSION_ID_NOT_FOUND. After any error or lost response, the client starts over with a new token.
   */
  'wait-jobs': request('job-statuses', 'by-leader', 'repeatable', {
    token: isId,
    /** Whether this is the first request with the token. */
    isNew: isBoolean,
    /** The ids to stop waiting for. They are removed before those of `add` are added. */
    remove: ids,
    add: ids,
    waitMs: isAmount,
    caller
  }),
  /** Replaces all limits of a tube, which need not exist. {@link ListTubes} reads them. */
  'set-limits': request('job-done', Operation.Alter, 'repeatable', { tube: isTube, limits: isTubeLimits, retry }),
  /** Stops handing out the tube's jobs for `pauseMs`. `isDone` is false in the response if the tube is unknown. */
  'pause-tube': request('job-done', Operation.Alter, 'repeatable', {
    tube: isTube,
    pauseMs: isAmount,
    /** Set if the pause lasts until it is ended. The tube then need not exist. */
    isEndless: optional(isBoolean),
    retry
  }),
  /** Lists one tube, or up to `limit` tubes if `tube` is ''. */
  'list-tubes': request('tubes-listed', Operation.Describe, 'repeatable', {
    tube: isTubeOrNone,
    limit: isCount,
    caller
  })
}

/** The messages to the leader that get no response. */
export const jobNotices = {
  /** Ends the wait of the claim with this token. Its response may still contain jobs. */
  'end-claim': {
    token: isId,
    /**
     * The client is gone, so a claim without a response yet returns no jobs. Jobs of an earlier response stay reserved.
     */
    isAbandoned: optional(isBoolean),
    caller
  },
  /** Makes the leader respond to the waiting request with this token and forget its ids. */
  'end-wait': { token: isId, caller },
  /**
   * Reports which tubes the connections of an edge (an actor that serves job clients) use and watch, so that an empty
   * tube exists as long as a connection refers to it. Each report is complete and replaces the previous one. A report
   * expires after a minute.
   */
  'use-tubes': {
    /** The id of the reporting actor. It changes each time that actor restarts. */
    from: integerOf<ActorId>(0),
    tubes: listOf(isTubeUse, listMax)
  }
}

/** Declares a response, which also has an error code. After an error, its fields have the values of `empty`. */
function reply<G extends Guards> (empty: NoInfer<Shape<G>>, fields: G) {
  return { empty, fields: { errorCode: integerOf(-1, 2 ** 15 - 1), ...fields } }
}

const statuses = {
  jobs: listOf(isJobStatus, listMax),
  /** Whether jobs were left out to keep the response small. */
  hasMore: isBoolean
}

export const jobReplies = {
  'jobs-put': reply(
    { ids: [], known: [] },
    {
      /** The cause of the error, if its code is not specific enough. */
      errorMessage: optional(isText),
      /** The descendants of a root whose idempotency key already existed are not stored, and have the id 0. */
      ids,
      /** The indexes of the jobs whose idempotency keys already existed. */
      known: listOf(isCount, listMax)
    }
  ),
  'jobs-claimed': reply({ jobs: [] }, { jobs: listOf(isClaimedJob, listMax) }),
  'job-cancelled': reply(
    { found: 'unknown', tube: '' },
    {
      errorMessage: optional(isText),
      found: oneOf('cancelled', 'finished', 'unknown'),
      /** '' if the job is unknown. */
      tube: isTubeOrNone
    }
  ),
  'job-done': reply(
    { isDone: false, isRepeated: false },
    {
      /** The cause of the error, if its code is not specific enough. */
      errorMessage: optional(isText),
      /** False if the job is gone or not in the required state, in which case nothing has changed. */
      isDone: isBoolean,
      /** Whether an earlier request with the same token had already made the change, so that this one was a retry. */
      isRepeated: isBoolean
    }
  ),
  'jobs-kicked': reply({ count: 0 }, { count: isCount }),
  'job-found': reply(
    { jobs: [] },
    {
      jobs: listOf(isSeenJob, listMax),
      /** Where a search continues. It is absent at the end. */
      cursor: optional(isText)
    }
  ),
  /** Lists the statuses of jobs. The list is cut off once their results exceed 1 MiB. */
  'job-statuses': reply({ jobs: [], hasMore: false }, statuses),
  'children-listed': reply(
    { jobs: [], counts: [], hasMore: false },
    {
      ...statuses,
      /** How many of `jobs` belong to each parent. With `hasMore`, the list ends at the first parent that has more. */
      counts: listOf(isCount, listMax)
    }
  ),
  'tubes-listed': reply(
    { tubes: [], omitted: 0 },
    {
      /** The tubes, sorted by name. */
      tubes: listOf(isTubeCounts, listMax),
      /** The number of tubes beyond the limit. */
      omitted: isCount
    }
  )
}

// ---- what is derived from the declarations

export type JobRequestKind = keyof typeof jobRequests
type Declared<Kind, G extends Guards> = { readonly kind: Kind } & Shape<G>
export type JobRequestOf<K> = K extends JobRequestKind ? Request & Declared<K, typeof jobRequests[K]['fields']> : never
type JobReplyOf<K extends keyof typeof jobReplies> = Reply & Declared<K, typeof jobReplies[K]['fields']>
type JobNoticeOf<K> = K extends keyof typeof jobNotices ? Declared<K, typeof jobNotices[K]> : never

/** The fields that are particular to the response to a request. */
export type ResultOf<K extends JobRequestKind> = Omit<
  JobReplyOf<typeof jobRequests[K]['reply']>,
  keyof Reply | 'errorCode'
>

export type JobRequest = JobRequestOf<JobRequestKind>
export type JobMessage = JobRequest | JobNoticeOf<keyof typeof jobNotices>

export type PutJobs = JobRequestOf<'put-jobs'>
export type ClaimJobs = JobRequestOf<'claim-jobs'>
export type ClaimJob = JobRequestOf<'claim-job'>
export type FinishJob = JobRequestOf<'finish-job'>
export type CancelJob = JobRequestOf<'cancel-job'>
export type ExtendJob = JobRequestOf<'extend-job'>
export type AbandonJobs = JobRequestOf<'abandon-jobs'>
export type KickJobs = JobRequestOf<'kick-jobs'>
export type FindJob = JobRequestOf<'find-job'>
export type FindStatuses = JobRequestOf<'find-statuses'>
export type ListChildren = JobRequestOf<'list-children'>
export type WaitJobs = JobRequestOf<'wait-jobs'>
export type SetLimits = JobRequestOf<'set-limits'>
export type PauseTube = JobRequestOf<'pause-tube'>
export type ListTubes = JobRequestOf<'list-tubes'>
export type JobsPut = JobReplyOf<'jobs-put'>
export type JobsClaimed = JobReplyOf<'jobs-claimed'>
export type JobCancelled = JobReplyOf<'job-cancelled'>
export type JobDone = JobReplyOf<'job-done'>
export type JobsKicked = JobReplyOf<'jobs-kicked'>
export type JobFound = JobReplyOf<'job-found'>
export type JobStatuses = JobReplyOf<'job-statuses'>
export type ChildrenListed = JobReplyOf<'children-listed'>
export type TubesListed = JobReplyOf<'tubes-listed'>
export type EndClaim = JobNoticeOf<'end-claim'>
export type EndWait = JobNoticeOf<'end-wait'>
export type UseTubes = JobNoticeOf<'use-tubes'>

const kinds: ReadonlySet<string> = new Set(Object.keys({ ...jobRequests, ...jobNotices }))
export const isJobMessage = (message: Message): message is JobMessage => kinds.has(message.kind)

/** The leader also serves requests about schedules. They are declared elsewhere, and are all repeatable. */
export const isRepeatable = ({ kind }: Message): boolean => jobRequests[kind as JobRequestKind]?.isRepeatable ?? true

/** Returns a response to the request that has no results. */
export function emptyReply ({ kind, correlation }: JobRequest, errorCode: number): Reply & { errorCode: number } {
  const { reply } = jobRequests[kind]
  return { kind: reply, ...jobReplies[reply].empty, correlation, errorCode }
}

/** Responds with an error, unless the message expects no response. */
export function reject (message: JobMessage, errorCode: number, out: Outbox, errorMessage?: string): void {
  if (!('replyTo' in message)) return
  out.tell(message.replyTo, { ...emptyReply(message, errorCode), ...errorMessage !== undefined && { errorMessage } })
}
