/**
 * The requests that the leader of `__jobs` serves, and its responses. A write gets its response when it is committed,
 * and a read once other replicas have confirmed the leader. After an error the outcome is unknown, and the requester
 * retries with the same token.
 *
 * A *token* identifies one reservation of one or more jobs. The requester chooses a new token for each reservation,
 * unique across all brokers and their restarts. Only a request with that token can finish the reservation.
 */
import type { ActorId } from '../../base/ids.ts'
import type { Message, Outbox, Reply, Request } from '../../runtime/actor.ts'

/**
 * A job of a flow is `blocked` while it waits for its children, and `failed` while one of its descendants is buried.
 * A `done` job has ended, and is kept for its result.
 */
export type JobState = 'ready' | 'delayed' | 'reserved' | 'buried' | 'blocked' | 'failed' | 'done'
/** How a `done` job has ended. */
export type JobOutcome = 'completed' | 'failed' | 'cancelled'
/** What a buried child does to its parent: `fail` holds it back until the child is kicked, and `run` lets it run. */
export type OnChildFailure = 'fail' | 'run'

/** Returns the state that is shown to clients without support for flows. They do not see done jobs at all. */
export const earlierState = (state: JobState): JobState => state === 'blocked' || state === 'failed' ? 'delayed' : state

/** The longest time to run (TTR) that a job may have. The limit is the same as beanstalkd's. */
export const ttrMsMax = 1000 * (2 ** 32 - 1)
/** The longest idempotency key that a log entry can hold, in bytes of UTF-8. */
export const idempotencyKeyBytesMax = 255

/** The client on whose behalf a broker asks. */
export interface JobCaller {
  readonly principal: string
  readonly host: string
  readonly listener: string
}
/** A message whose rights the leader checks. The gateway checks those that name a tube. */
export interface FromClient {
  /** Absent if the sender's security is off, or if the broker asks for itself. Earlier versions ignore it. */
  readonly caller?: JobCaller | undefined
}

/** Identifies a call in all its attempts. protocol/jobs.ts describes the fields. */
export interface RetryToken {
  readonly sender: string
  readonly sequence: number
  readonly ageMs: number
  readonly timeoutMs: number
}
/** A request that takes effect once if it has a token. Below feature level 14, only `finish-job` may have one. */
export interface Retried {
  readonly retry?: RetryToken | undefined
}
export const isRetryToken = ({ sender, sequence, ageMs, timeoutMs }: RetryToken): boolean =>
  /^[\w-]{1,32}$/.test(sender) && sequence >= 0 && ageMs >= 0 && timeoutMs >= 0

export interface NewJob {
  readonly tube: string
  /** A uint32. Lower values go first. */
  readonly priority: number
  readonly delayMs: number
  /** The time to run: how long a worker may hold the job without extending it. From 1 to {@link ttrMsMax}. */
  readonly ttrMs: number
  /** The idempotency key, up to 255 bytes, or '' for none. While the tube has a job with this key, no other is put. */
  readonly ownId: string
  /** The bytes are borrowed. */
  readonly body: Uint8Array
  /** The tenant that the job belongs to, for fairness and limits. It is absent rather than ''. */
  readonly key?: string | undefined
  /** How long the job is kept with its result after it has ended. It is absent rather than 0. */
  readonly keepMs?: number | undefined
  /** The index of the job's parent in the same request, which is above the job's own. A child has no `ownId`. */
  readonly parent?: number | undefined
  /** The policy of the job's flow, `fail` by default. All jobs of a flow carry the same one. */
  readonly onChildFailure?: OnChildFailure | undefined
  /** How long the job may stay buried before it is cancelled. It is absent rather than 0. */
  readonly keepFailedMs?: number | undefined
  readonly debounceId?: string | undefined
  /** The producer's trace context. The leader drops it beyond its budget. */
  readonly trace?: string | undefined
}

/**
 * Stores either all of the jobs or none. They may include any number of flows. The sender has checked the feature
 * level, the bounds of the options and the shape of the flows. The response is {@link JobsPut}.
 */
export interface PutJobs extends Request, Retried {
  readonly kind: 'put-jobs'
  readonly jobs: readonly NewJob[]
}
export interface JobsPut extends Reply {
  readonly kind: 'jobs-put'
  readonly errorCode: number
  /** The cause of the error, if its code is not specific enough. */
  readonly errorMessage?: string | undefined
  /** The descendants of a root whose idempotency key already existed are not stored, and have the id 0. */
  readonly ids: readonly number[]
  /** The indexes of the jobs whose idempotency keys already existed. */
  readonly known: readonly number[]
}

/**
 * Reserves ready jobs. The response, {@link JobsClaimed}, is sent as soon as there are jobs, after an {@link EndClaim},
 * or when `waitMs` has passed.
 */
export interface ClaimJobs extends Request, FromClient {
  readonly kind: 'claim-jobs'
  readonly tubes: readonly string[]
  readonly limit: number
  readonly token: number
  /** How long to wait for a job. With 0, the claim does not wait. */
  readonly waitMs: number
}
/**
 * Reserves one specific job, unless it is already reserved. The response is {@link JobsClaimed}, which may be empty.
 */
export interface ClaimJob extends Request, FromClient {
  readonly kind: 'claim-job'
  readonly id: number
  readonly token: number
}
export interface JobsClaimed extends Reply {
  readonly kind: 'jobs-claimed'
  readonly errorCode: number
  readonly jobs: readonly ClaimedJob[]
}
export interface ClaimedJob {
  readonly id: number
  readonly tube: string
  readonly priority: number
  readonly ttrMs: number
  /** How often the job was reserved, including this time, since it was put or last kicked while buried. */
  readonly attempts: number
  /** The number of attempts that ended because the TTR expired or the worker was lost. Older leaders omit it. */
  readonly crashes?: number
  readonly key?: string | undefined
  /** Whether a result would be stored, because the job has `keepMs` or a parent. Workers send none if not. */
  readonly keepsResult?: boolean | undefined
  /** `NAME@TICK`, if a schedule has put the job. */
  readonly runKey?: string | undefined
  readonly trace?: string | undefined
  /** The bytes are borrowed. */
  readonly body: Uint8Array
}
/** Ends the wait of the claim with this token. Its response may still contain jobs. */
export interface EndClaim extends Message, FromClient {
  readonly kind: 'end-claim'
  readonly token: number
  /**
   * The client is gone, so a claim without a response yet returns no jobs. Jobs of an earlier response stay reserved.
   */
  readonly isAbandoned?: boolean
}

/**
 * Ends a reservation, or moves an unreserved job. The response is {@link JobDone}.
 *
 * | token | the job must be |
 * |---|---|
 * | above 0 | reserved with this token |
 * | 0 | not reserved; to make it ready it must be delayed or buried |
 */
export interface FinishJob extends Request, FromClient, Retried {
  readonly kind: 'finish-job'
  readonly id: number
  readonly token: number
  readonly to: 'deleted' | 'ready' | 'buried'
  /** The delay before the job becomes ready. */
  readonly delayMs: number
  /** The new priority, or -1 to keep the current one. */
  readonly priority: number
  /** Whether the released reservation is left out of the job's `attempts`. It applies only if `to` is `ready`. */
  readonly postpone?: boolean
  /** Why the worker releases or buries the job, in at most 256 bytes. Earlier versions ignore it. */
  readonly error?: string | undefined
  /** The stack trace of `error`, in at most 4 KiB. */
  readonly stack?: string | undefined
  /** The result of a job that is `deleted` with a token. A job that is not kept drops it. The bytes are borrowed. */
  readonly result?: Uint8Array | undefined
  /** Set if the worker has a result that it cannot send. The job completes as if there had been no space for it. */
  readonly resultDropped?: boolean | undefined
  /**
   * Set on a `deleted` without a token if it comes from the worker whose reservation has ended. The job has then
   * completed; any other delete of a flow's unreserved job cancels it.
   */
  readonly isLate?: boolean | undefined
  /** Set by beanstalkd, which cannot say `isLate`. The request is late if the job's last reservation was lost. */
  readonly mayBeLate?: boolean | undefined
}
/** Cancels an unfinished job in any state, and its flow as a deletion would. The response is {@link JobCancelled}. */
export interface CancelJob extends Request, FromClient, Retried {
  readonly kind: 'cancel-job'
  readonly id: number
}
export interface JobCancelled extends Reply {
  readonly kind: 'job-cancelled'
  readonly errorCode: number
  readonly errorMessage?: string | undefined
  readonly found: 'cancelled' | 'finished' | 'unknown'
  /** '' if the job is unknown. */
  readonly tube: string
}
/** Restarts the TTR of a reservation. The response is {@link JobDone}. */
export interface ExtendJob extends Request, FromClient {
  readonly kind: 'extend-job'
  readonly id: number
  readonly token: number
  /** Replaces the job's progress, which the leader keeps in memory. The bytes are borrowed. */
  readonly progress?: Uint8Array | undefined
}
export interface JobDone extends Reply {
  readonly kind: 'job-done'
  readonly errorCode: number
  /** The cause of the error, if its code is not specific enough. */
  readonly errorMessage?: string | undefined
  /** False if the job is gone or not in the required state, in which case nothing has changed. */
  readonly isDone: boolean
  /** Whether an earlier request with the same token had already made the change, so that this one was a retry. */
  readonly isRepeated: boolean
}

/**
 * Reports that a worker is gone. The jobs that are reserved or being reserved with these tokens become ready again. The
 * response is {@link JobDone}.
 */
export interface AbandonJobs extends Request {
  readonly kind: 'abandon-jobs'
  readonly tokens: readonly number[]
  /**
   * Set if the worker never got the jobs or its broker is stopping. The jobs then get their attempt back; otherwise
   * each counts a crash.
   */
  readonly postpone?: boolean
  /** Set if the worker has got the jobs, and so may still do them. */
  readonly wasReceived?: boolean
}

/**
 * Makes a tube's buried jobs ready, oldest first, or its delayed jobs if none is buried. The response is
 * {@link JobsKicked}.
 */
export interface KickJobs extends Request {
  readonly kind: 'kick-jobs'
  /** Whether delayed jobs are left alone. Only the leader's own broker sets it. */
  readonly buriedOnly?: boolean | undefined
  readonly tube: string
  readonly limit: number
}
export interface JobsKicked extends Reply {
  readonly kind: 'jobs-kicked'
  readonly errorCode: number
  readonly count: number
}

/**
 * Finds a job by its id, or lists a tube's jobs in one state, starting with the next to leave that state. The response
 * is {@link JobFound}.
 */
export interface FindJob extends Request, FromClient {
  readonly kind: 'find-job'
  /** The job's id, or 0 to search by tube and state. */
  readonly id: number
  readonly tube: string
  readonly state: JobState
  /**
   * The number of jobs to find by tube and state. The response may have fewer to stay small, but at least one if any
   * exist.
   */
  readonly limit: number
  /** Whether the bodies are wanted. */
  readonly withBody: boolean
  /** Selects the tube's job with this idempotency key, in any state. */
  readonly ownId?: string | undefined
  /** Selects by text among some of the tube's unfinished jobs, whatever `limit` is. */
  readonly search?: SearchStep | undefined
}
export interface SearchStep {
  readonly text: string
  readonly inAnyState: boolean
  /** The cursor of the previous response, or ''. */
  readonly cursor: string
}
export interface JobFound extends Reply {
  readonly kind: 'job-found'
  readonly errorCode: number
  readonly jobs: readonly SeenJob[]
  /** Where a search continues. It is absent at the end. */
  readonly cursor?: string | undefined
}
export interface SeenJob extends Omit<ClaimedJob, 'body'> {
  readonly state: JobState
  readonly createdMs: number
  /** The delay that the job was put or released with. */
  readonly delayMs: number
  /**
   * The time until a delayed job is due, or a reservation or a done job expires. It is 0 in other states, and once the
   * time has passed.
   */
  readonly remainingMs: number
  /**
   * The total number of times that the job was reserved. Reservations that were postponed, or came before a kick out of
   * the buried state, are counted only if that happened under this leader.
   */
  readonly reserves: number
  /** This count and the next three start when this replica becomes the leader. */
  readonly timeouts: number
  readonly releases: number
  readonly buries: number
  readonly kicks: number
  /** Why the last attempt has failed. Like the body, it is sent only on request. */
  readonly lastError?: string | undefined
  /** It is sent only with the body of a job that is found by its id. */
  readonly stack?: string | undefined
  readonly debounceId?: string | undefined
  readonly keepFailedMs?: number | undefined
  /** Like the body, it is sent only on request. The bytes are borrowed. */
  readonly progress?: Uint8Array | undefined
  readonly keepMs?: number | undefined
  /** The id of the job's parent. */
  readonly parent?: number | undefined
  /** The number of the job's children that still exist, and of those that are not done. */
  readonly children?: number | undefined
  readonly unfinishedChildren?: number | undefined
  /** Present for the jobs of a flow. */
  readonly onChildFailure?: OnChildFailure | undefined
  /** Present for a done job. */
  readonly outcome?: JobOutcome | undefined
  /** Whether a done job's result was not stored, for lack of space or because its worker could not send it. */
  readonly resultDropped?: boolean | undefined
  /** For a done job, this is its result. The bytes are borrowed. Empty if the body was not requested. */
  readonly body: Uint8Array
}

/** A job's state, progress and result. Unlike a {@link SeenJob}, it needs a read from disk only for a result. */
export interface JobStatus {
  readonly id: number
  /** `unknown` stands for a job that does not exist or that the caller may not read. Its tube is ''. */
  readonly state: JobState | 'unknown'
  readonly tube: string
  /** Present for a done job. */
  readonly outcome?: JobOutcome | undefined
  /** Set if the job has ended during a wait, and is not kept. */
  readonly isGone?: boolean | undefined
  /** Absent or empty if the job has no result. The bytes are borrowed. */
  readonly result?: Uint8Array | undefined
  readonly resultDropped?: boolean | undefined
  /** The bytes are borrowed. */
  readonly progress?: Uint8Array | undefined
  /** For a job in the state `failed`, this is the error of a buried descendant if the caller may read that. */
  readonly lastError?: string | undefined
}
/** A response ends with the job that takes its results beyond 1 MiB. */
export interface JobStatuses extends Reply {
  readonly kind: 'job-statuses'
  readonly errorCode: number
  readonly jobs: readonly JobStatus[]
  /** Whether jobs were left out to keep the response small. */
  readonly hasMore: boolean
}

/** Reads the statuses of jobs without waiting. The response, {@link JobStatuses}, has them in the order of `ids`. */
export interface FindStatuses extends Request, FromClient {
  readonly kind: 'find-statuses'
  readonly ids: readonly number[]
}

/**
 * Lists the children of jobs, parent by parent and then by id. The response is {@link ChildrenListed}. An unknown
 * parent, or one that the caller may not read, has no children; a child that the caller may not read is `unknown`.
 */
export interface ListChildren extends Request, FromClient {
  readonly kind: 'list-children'
  readonly parents: readonly number[]
  /** The children of the first parent start after this id. */
  readonly after: number
  /** The maximum number of children in the response. */
  readonly limit: number
}
export interface ChildrenListed extends Omit<JobStatuses, 'kind'> {
  readonly kind: 'children-listed'
  /** How many of `jobs` belong to each parent. With `hasMore`, the list ends at the first parent that has more. */
  readonly counts: readonly number[]
}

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
export interface WaitJobs extends Request, FromClient {
  readonly kind: 'wait-jobs'
  readonly token: number
  /** Whether this is the first request with the token. */
  readonly isNew: boolean
  /** The ids that leave the wait, and then those that join it. */
  readonly remove: readonly number[]
  readonly add: readonly number[]
  readonly waitMs: number
}
export const idleWaitMsMax = 10_000
/** Makes the leader respond to the waiting request with this token and forget its ids. */
export interface EndWait extends Message, FromClient {
  readonly kind: 'end-wait'
  readonly token: number
}

/** The limits of a tube. 0 means unlimited. */
export interface TubeLimits {
  /** The maximum number of reserved jobs in the tube, and of those with the same key. */
  readonly concurrency: number
  readonly keyConcurrency: number
  /** At most `rate` jobs are reserved in `perMs`, and `burst` at once. A `burst` of 0 equals `rate`. */
  readonly rate: number
  readonly perMs: number
  readonly burst: number
  readonly attemptsMax: number
  /** Set if no period may have more than `rate` reservations, whatever `burst` is. */
  readonly isStrict?: boolean | undefined
}
/** Replaces all limits of a tube, which need not exist. {@link ListTubes} reads them. The response is a `JobDone`. */
export interface SetLimits extends Request, Retried {
  readonly kind: 'set-limits'
  readonly tube: string
  readonly limits: TubeLimits
}

/** Stops handing out the tube's jobs for `pauseMs`. The response is {@link JobDone}, with false for an unknown tube. */
export interface PauseTube extends Request, Retried {
  readonly kind: 'pause-tube'
  readonly tube: string
  readonly pauseMs: number
  /** Set if the pause lasts until it is ended. The tube then need not exist. */
  readonly isEndless?: boolean | undefined
}

/** Lists one tube, or up to `limit` tubes if `tube` is ''. The response is {@link TubesListed}. */
export interface ListTubes extends Request, FromClient {
  readonly kind: 'list-tubes'
  readonly tube: string
  readonly limit: number
}
export interface TubesListed extends Reply {
  readonly kind: 'tubes-listed'
  readonly errorCode: number
  /** The tubes, sorted by name. */
  readonly tubes: readonly TubeCounts[]
  /** The number of tubes beyond the limit. */
  readonly omitted: number
}
export interface TubeCounts {
  readonly name: string
  /** The number of ready jobs with a priority below 1024. */
  readonly urgent: number
  readonly ready: number
  readonly delayed: number
  readonly reserved: number
  readonly buried: number
  /** Each job counts in one state only. Older leaders omit these three. */
  readonly blocked?: number | undefined
  readonly failed?: number | undefined
  readonly done?: number | undefined
  /** Absent if the tube has no limits. */
  readonly limits?: TubeLimits | undefined
  /** Why the tube's ready jobs are not handed out. Absent if one can be. */
  readonly heldBy?: 'pause' | 'concurrency' | 'rate' | 'keyConcurrency' | undefined
  /** The number of keys that have jobs in the tube, and of those that have reached `keyConcurrency`. */
  readonly keys?: number | undefined
  readonly keysAtLimit?: number | undefined
  /** Up to 10 keys, and only if the request names the tube. */
  readonly busiestKeys?: readonly KeyCounts[] | undefined
  /**
   * How long the oldest ready job has been ready under this leader, to the second. In a large tube, only jobs near the
   * front are examined.
   */
  readonly oldestReadyMs: number
  /** The number of claims that wait for this tube. */
  readonly waiting: number
  /** The numbers of connections that use the tube and that watch it, as reported by {@link UseTubes}. */
  readonly using: number
  readonly watching: number
  /** This count and the next three start when this replica becomes the leader. */
  readonly put: number
  readonly deleted: number
  readonly timeouts: number
  readonly pauses: number
  /** The jobs that this leader has buried at the tube's limit of attempts. Older leaders omit it. */
  readonly exhausted?: number | undefined
  /** The length of the current pause, or 0 if the tube is not paused. */
  readonly pauseMs: number
  readonly pauseLeftMs: number
}
export interface KeyCounts {
  readonly key: string
  readonly ready: number
  readonly reserved: number
}

/**
 * Reports which tubes the connections of an edge (an actor that serves job clients) use and watch, so that an empty
 * tube exists as long as a connection refers to it. Each report is complete and replaces the previous one. A report
 * expires after a minute.
 */
export interface UseTubes extends Message {
  readonly kind: 'use-tubes'
  /** The id of the reporting actor. It changes each time that actor restarts. */
  readonly from: ActorId
  readonly tubes: ReadonlyArray<readonly [name: string, using: number, watching: number]>
}

export type JobRequest =
  PutJobs |
  ClaimJobs |
  ClaimJob |
  FinishJob |
  CancelJob |
  ExtendJob |
  AbandonJobs |
  KickJobs |
  FindJob |
  PauseTube |
  ListTubes |
  FindStatuses |
  ListChildren |
  WaitJobs |
  SetLimits
export type JobMessage = JobRequest | EndClaim | EndWait | UseTubes

/**
 * Whether a request is idempotent. A repeated put would store its jobs twice, and a repeated kick would go on from the
 * buried jobs to the delayed ones.
 */
export const isRepeatable = ({ kind }: Pick<Message, 'kind'>): boolean => kind !== 'put-jobs' && kind !== 'kick-jobs'

/** The fields of the response to a rejected request, apart from the error code. */
export const rejections = {
  'put-jobs': { kind: 'jobs-put', ids: [], known: [] },
  'claim-jobs': { kind: 'jobs-claimed', jobs: [] },
  'claim-job': { kind: 'jobs-claimed', jobs: [] },
  'finish-job': { kind: 'job-done', isDone: false, isRepeated: false },
  'cancel-job': { kind: 'job-cancelled', found: 'unknown', tube: '' },
  'extend-job': { kind: 'job-done', isDone: false, isRepeated: false },
  'abandon-jobs': { kind: 'job-done', isDone: false, isRepeated: false },
  'kick-jobs': { kind: 'jobs-kicked', count: 0 },
  'find-job': { kind: 'job-found', jobs: [] },
  'pause-tube': { kind: 'job-done', isDone: false, isRepeated: false },
  'list-tubes': { kind: 'tubes-listed', tubes: [], omitted: 0 },
  'find-statuses': { kind: 'job-statuses', jobs: [], hasMore: false },
  'list-children': { kind: 'children-listed', jobs: [], counts: [], hasMore: false },
  'wait-jobs': { kind: 'job-statuses', jobs: [], hasMore: false },
  'set-limits': { kind: 'job-done', isDone: false, isRepeated: false }
} as const

/** Responds with an error, unless the message expects no response. */
export function reject (message: JobMessage, errorCode: number, out: Outbox, errorMessage?: string): void {
  if (!('replyTo' in message)) return
  const { kind, replyTo, correlation } = message
  const reply = { ...rejections[kind], correlation, errorCode, ...errorMessage !== undefined && { errorMessage } }
  out.tell(replyTo, reply)
}

const kinds: ReadonlySet<string> = new Set<JobMessage['kind']>([
  'put-jobs',
  'claim-jobs',
  'claim-job',
  'finish-job',
  'cancel-job',
  'extend-job',
  'kick-jobs',
  'find-job',
  'pause-tube',
  'list-tubes',
  'find-statuses',
  'list-children',
  'wait-jobs',
  'set-limits',
  'end-claim',
  'end-wait',
  'abandon-jobs',
  'use-tubes'
])
export const isJobMessage = (message: Message): message is JobMessage => kinds.has(message.kind)
