/**
 * The requests that the leader of `__jobs` serves, and its responses. A write gets its response when it is committed,
 * and a read once other replicas have confirmed the leader. After an error the outcome is unknown, and the requester
 * retries with the same token.
 *
 * A *token* identifies one reservation of one or more jobs. The requester chooses a new token for each reservation,
 * unique across all brokers and their restarts. Only a request with that token can finish the reservation.
 */
import type { ActorId } from '../../base/domain/ids.ts'
import type { Message, Outbox, Reply, Request } from '../../runtime/actor.ts'

export type JobState = 'ready' | 'delayed' | 'reserved' | 'buried'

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
}

/** Stores either all of the jobs or none. The response is {@link JobsPut}. */
export interface PutJobs extends Request {
  readonly kind: 'put-jobs'
  readonly jobs: readonly NewJob[]
}
export interface JobsPut extends Reply {
  readonly kind: 'jobs-put'
  readonly errorCode: number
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
export interface FinishJob extends Request, FromClient {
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
}
/** Restarts the TTR of a reservation. The response is {@link JobDone}. */
export interface ExtendJob extends Request, FromClient {
  readonly kind: 'extend-job'
  readonly id: number
  readonly token: number
}
export interface JobDone extends Reply {
  readonly kind: 'job-done'
  readonly errorCode: number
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
}

/**
 * Makes a tube's buried jobs ready, oldest first, or its delayed jobs if none is buried. The response is
 * {@link JobsKicked}.
 */
export interface KickJobs extends Request {
  readonly kind: 'kick-jobs'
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
}
export interface JobFound extends Reply {
  readonly kind: 'job-found'
  readonly errorCode: number
  readonly jobs: readonly SeenJob[]
}
export interface SeenJob extends Omit<ClaimedJob, 'body'> {
  readonly state: JobState
  readonly createdMs: number
  /** The delay that the job was put or released with. */
  readonly delayMs: number
  /**
   * The time until a delayed job is due or a reservation expires. It is 0 in other states, and once the time has
   * passed.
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
  /** The last error that a worker has reported to this leader. Like the body, it is sent only on request. */
  readonly lastError?: string | undefined
  /** The bytes are borrowed. Empty if the body was not requested. */
  readonly body: Uint8Array
}

/** Stops handing out the tube's jobs for `pauseMs`. The response is {@link JobDone}, with false for an unknown tube. */
export interface PauseTube extends Request {
  readonly kind: 'pause-tube'
  readonly tube: string
  readonly pauseMs: number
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
  /** The length of the current pause, or 0 if the tube is not paused. */
  readonly pauseMs: number
  readonly pauseLeftMs: number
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
  ExtendJob |
  AbandonJobs |
  KickJobs |
  FindJob |
  PauseTube |
  ListTubes
export type JobMessage = JobRequest | EndClaim | UseTubes

/**
 * Whether a request is idempotent. A repeated put would store its jobs twice, and a repeated kick would go on from the
 * buried jobs to the delayed ones.
 */
export const isRepeatable = ({ kind }: Pick<Message, 'kind'>): boolean => kind !== 'put-jobs' && kind !== 'kick-jobs'

/** The fields of the response to a rejected request, apart from the error code. */
const rejections = {
  'put-jobs': { kind: 'jobs-put', ids: [], known: [] },
  'claim-jobs': { kind: 'jobs-claimed', jobs: [] },
  'claim-job': { kind: 'jobs-claimed', jobs: [] },
  'finish-job': { kind: 'job-done', isDone: false, isRepeated: false },
  'extend-job': { kind: 'job-done', isDone: false, isRepeated: false },
  'abandon-jobs': { kind: 'job-done', isDone: false, isRepeated: false },
  'kick-jobs': { kind: 'jobs-kicked', count: 0 },
  'find-job': { kind: 'job-found', jobs: [] },
  'pause-tube': { kind: 'job-done', isDone: false, isRepeated: false },
  'list-tubes': { kind: 'tubes-listed', tubes: [], omitted: 0 }
} as const

/** Responds with an error, unless the message expects no response. */
export function reject (message: JobMessage, errorCode: number, out: Outbox): void {
  if (!('replyTo' in message)) return
  const { kind, replyTo, correlation } = message
  const reply: Reply & { readonly errorCode: number } = { ...rejections[kind], correlation, errorCode }
  out.tell(replyTo, reply)
}

const kinds: ReadonlySet<string> = new Set<JobMessage['kind']>([
  'put-jobs',
  'claim-jobs',
  'claim-job',
  'finish-job',
  'extend-job',
  'kick-jobs',
  'find-job',
  'pause-tube',
  'list-tubes',
  'end-claim',
  'abandon-jobs',
  'use-tubes'
])
export const isJobMessage = (message: Message): message is JobMessage => kinds.has(message.kind)
