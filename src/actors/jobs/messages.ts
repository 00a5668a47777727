/**
 * What the leader of `__jobs` is asked about jobs. An answer comes when what was asked for is committed; a read is answered once others have
 * confirmed that this replica leads. With an error nothing is known of what was asked for: ask again, with the same token.
 *
 * A *token* stands for one reservation of one or more jobs, and is chosen by who asks: a new one for each, unique among all brokers and their
 * runs. Only who names it ends the reservation.
 */
import type { ActorId } from '../../base/domain/ids.ts'
import type { Message, Outbox, Reply, Request } from '../../runtime/actor.ts'

export type JobState = 'ready' | 'delayed' | 'reserved' | 'buried'

/** beanstalkd's limit. */
export const ttrMsMax = 1000 * (2 ** 32 - 1)
/** In UTF-8: what the log has room for. */
export const idempotencyKeyBytesMax = 255

export interface NewJob {
  readonly tube: string
  /** The smallest goes first; a uint32. */
  readonly priority: number
  readonly delayMs: number
  /** How long a worker may have the job without a sign of life; 1 to {@link ttrMsMax}. */
  readonly ttrMs: number
  /** Unique in its tube, up to 255 bytes: while there is such a job, no other one is put. '': none. */
  readonly ownId: string
  /** Borrowed. */
  readonly body: Uint8Array
}

/** Answered with {@link JobsPut}: all are stored, or with an error none. */
export interface PutJobs extends Request {
  readonly kind: 'put-jobs'
  readonly jobs: readonly NewJob[]
}
export interface JobsPut extends Reply {
  readonly kind: 'jobs-put'
  readonly errorCode: number
  readonly ids: readonly number[]
  /** Indexes of the jobs that were there before, by their own ids. */
  readonly known: readonly number[]
}

/** Answered with {@link JobsClaimed} as soon as there are jobs, when it is told to {@link EndClaim}, or when its time is up. */
export interface ClaimJobs extends Request {
  readonly kind: 'claim-jobs'
  readonly tubes: readonly string[]
  readonly limit: number
  readonly token: number
  /** 0: it does not wait. */
  readonly waitMs: number
}
/** Reserves this job, in whatever state it is but reserved. Answered with {@link JobsClaimed}: the job, or nothing. */
export interface ClaimJob extends Request {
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
  /** How often it was reserved since it was put, or since it was last kicked out of the buried ones; this time included. */
  readonly attempts: number
  /** How many of these ended by the TTR or a lost worker. Leaders of earlier versions leave it out. */
  readonly crashes?: number
  /** Borrowed. */
  readonly body: Uint8Array
}
/** The claim with this token is to be answered now. It may bring jobs all the same. */
export interface EndClaim extends Message {
  readonly kind: 'end-claim'
  readonly token: number
  /** The client is gone: a claim that has no response yet brings no jobs. Jobs of an earlier response stay reserved. */
  readonly isAbandoned?: boolean
}

/**
 * Ends a reservation, or moves a job that nobody has. Answered with {@link JobDone}.
 *
 * | token | the job must be |
 * |---|---|
 * | above 0 | reserved with it |
 * | 0 | not reserved; to make it ready it must be delayed or buried |
 */
export interface FinishJob extends Request {
  readonly kind: 'finish-job'
  readonly id: number
  readonly token: number
  readonly to: 'deleted' | 'ready' | 'buried'
  /** Before it is ready. */
  readonly delayMs: number
  /** -1: it keeps its own. */
  readonly priority: number
  /** A reserved job that becomes ready gets its attempt back. */
  readonly postpone?: boolean
}
/** Gives a reservation its whole time again. Answered with {@link JobDone}. */
export interface ExtendJob extends Request {
  readonly kind: 'extend-job'
  readonly id: number
  readonly token: number
}
export interface JobDone extends Reply {
  readonly kind: 'job-done'
  readonly errorCode: number
  /** False: the job is gone, or not in the state that it must be in; nothing has changed. */
  readonly isDone: boolean
  /** It was done before, by the same token. */
  readonly isRepeated: boolean
}

/** The worker is gone: whatever is reserved with these tokens, or would be, is ready again. Answered with {@link JobDone}. */
export interface AbandonJobs extends Request {
  readonly kind: 'abandon-jobs'
  readonly tokens: readonly number[]
  /** The worker never got the jobs, or its broker stops: they get their attempt back. Otherwise each counts a crash. */
  readonly postpone?: boolean
}

/** Makes buried jobs of the tube ready, the first ones first; delayed ones if none is buried. Answered with {@link JobsKicked}. */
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

/** Looks at a job by its id, or at those that leave a state of a tube first. Answered with {@link JobFound}. */
export interface FindJob extends Request {
  readonly kind: 'find-job'
  /** 0: by the tube and state. */
  readonly id: number
  readonly tube: string
  readonly state: JobState
  /** By tube and state: how many. There can be fewer in the answer, so that it stays small, but not none. */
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
  /** As it was put or released with. */
  readonly delayMs: number
  /** Until a delayed job is due, or a reservation ends; 0 in other states, and if that has passed. */
  readonly remainingMs: number
  /** How often it was reserved at all; of the times before it was kicked, only those are known that this replica has led. */
  readonly reserves: number
  /** Since this replica leads. */
  readonly timeouts: number
  readonly releases: number
  readonly buries: number
  readonly kicks: number
  /** Borrowed; empty where it was not wanted. */
  readonly body: Uint8Array
}

/** No further job of the tube is given out for this long. Answered with {@link JobDone}: false where there is no such tube. */
export interface PauseTube extends Request {
  readonly kind: 'pause-tube'
  readonly tube: string
  readonly pauseMs: number
}

/** Answered with {@link TubesListed}: one tube, or with '' all that there are, but no more than `limit`. */
export interface ListTubes extends Request {
  readonly kind: 'list-tubes'
  readonly tube: string
  readonly limit: number
}
export interface TubesListed extends Reply {
  readonly kind: 'tubes-listed'
  readonly errorCode: number
  /** By name. */
  readonly tubes: readonly TubeCounts[]
  /** Tubes beyond the limit. */
  readonly omitted: number
}
export interface TubeCounts {
  readonly name: string
  /** Ready ones with a priority below 1024. */
  readonly urgent: number
  readonly ready: number
  readonly delayed: number
  readonly reserved: number
  readonly buried: number
  /** How long the job that is ready for longest has been so, since this replica leads, to the second. Of many, one of those that go next. */
  readonly oldestReadyMs: number
  /** Claims that wait for it. */
  readonly waiting: number
  /** Connections, as {@link UseTubes} said. */
  readonly using: number
  readonly watching: number
  /** Since this replica leads. */
  readonly put: number
  readonly deleted: number
  readonly timeouts: number
  readonly pauses: number
  /** 0: it is not paused. */
  readonly pauseMs: number
  readonly pauseLeftMs: number
}

/**
 * An edge says which tubes its connections use and watch: so a tube without jobs exists as long as somebody refers to it. All of them each time;
 * those of an edge that has not said so for a minute are forgotten.
 */
export interface UseTubes extends Message {
  readonly kind: 'use-tubes'
  /** Of the edge: another one in each life. */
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

/** Whether it comes to the same if it is asked twice. Jobs would be put again, and after the buried ones the delayed ones would be kicked. */
export const isRepeatable = ({ kind }: Pick<Message, 'kind'>): boolean => kind !== 'put-jobs' && kind !== 'kick-jobs'

/** What a request that is refused is answered with, besides the error. */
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
