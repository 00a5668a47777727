/**
 * The job queue APIs on the Kafka port. Clients send them to the leader of `__jobs`, which the first request creates.
 */
import type { ActorRequest } from '../../gateway/actor-request.ts'
import {
  isRepeatable,
  idempotencyKeyBytesMax,
  ttrMsMax,
  type FinishJob,
  type JobCaller,
  type JobDone,
  type JobFound,
  type JobsKicked,
  type JobsPut,
  type JobState,
  type TubesListed
} from '../../../actors/jobs/messages.ts'
import { noActor, type TopicsCreated } from '../../../actors/controller/messages.ts'
import { ErrorCode } from '../../../base/domain/error-code.ts'
import type { ActorId } from '../../../base/domain/ids.ts'
import { isInternal, jobsTopic } from '../../../base/domain/internal-topics.ts'
import { cutText } from '../../../base/text/cut.ts'
import type { RequestOf } from '../../../protocol/api.ts'
import type { jobFind } from '../../../protocol/apis/job-find.ts'
import type { jobFinish } from '../../../protocol/apis/job-finish.ts'
import type { jobPut } from '../../../protocol/apis/job-put.ts'
import type { jobReserve } from '../../../protocol/apis/job-reserve.ts'
import type { jobTubes } from '../../../protocol/apis/job-tubes.ts'
import { jobErrorBytesMax } from '../../../protocol/jobs.ts'
import type { Reply, Undeliverable } from '../../../runtime/actor.ts'
import type { Exchange } from '../session.ts'
import type { RequestContext } from '../request-context.ts'
import { askController, controllerDeadlineMs } from './ask-controller.ts'
import { askOne } from './ask-one.ts'
import { askSeveral } from './ask-several.ts'
import { JobClaim } from './job-claim.ts'
import { undeliverableCode } from './undeliverable.ts'

const deadlineMs = 30_000
const waitMsMax = 60_000
const makeTopicMs = 5000
const jobsMax = 10_000
const tubesMax = 100_000
/** The maximum length of a tube name, in beanstalkd and in the log format. */
const tubeBytesMax = 200
const uint32Max = 2 ** 32 - 1
const states: readonly JobState[] = ['ready', 'delayed', 'reserved', 'buried']
const outcomes: ReadonlyArray<FinishJob['to'] | undefined> = ['deleted', 'ready', 'buried']
const toExtend = 3

export function handleJobPut (
  exchange: Exchange,
  { jobs }: RequestOf<typeof jobPut>,
  context: RequestContext
): boolean {
  const isValid = jobs.length <= jobsMax &&
    jobs.every(({ tube, priority, delayMs, ttrMs, ownId }) =>
      isTube(tube) && Buffer.byteLength(ownId) <= idempotencyKeyBytesMax && priority >= 0 && priority <= uint32Max &&
      delayMs >= 0 && ttrMs >= 0 && ttrMs <= ttrMsMax
    )
  if (!isValid) return reject(exchange, ErrorCode.INVALID_REQUEST)
  const body: ActorRequest = {
    kind: 'put-jobs',
    jobs: jobs.map(job => ({ ...job, ttrMs: Math.max(1, job.ttrMs) }))
  }
  return askLeader<JobsPut>(exchange, context, body, ({ errorCode, ids, known }) => ({ errorCode, ids, known }))
}

export function handleJobReserve (
  exchange: Exchange,
  { tubes, id, limit, token, maxWaitMs, endsWait }: RequestOf<typeof jobReserve>,
  context: RequestContext
): boolean {
  if (token <= 0 || (id === 0 && !endsWait && (tubes.length === 0 || !tubes.every(isTube)))) {
    return reject(exchange, ErrorCode.INVALID_REQUEST)
  }
  const target = leaderFor(exchange, context)
  if (target === undefined) return true
  const caller = callerOf(exchange, context)
  const claim = new JobClaim(exchange, context, target, { token, caller })
  if (endsWait) {
    claim.stopWaiting()
    exchange.respond({ errorCode: ErrorCode.NONE })
  } else if (id !== 0) claim.ask({ kind: 'claim-job', id, token, caller }, deadlineMs)
  else {
    const waitMs = Math.min(Math.max(0, maxWaitMs), waitMsMax)
    claim.ask({ kind: 'claim-jobs', tubes: [...new Set(tubes)], limit, token, waitMs, caller }, waitMs + deadlineMs)
  }
  return true
}

export function handleJobFinish (
  exchange: Exchange,
  { jobs }: RequestOf<typeof jobFinish>,
  context: RequestContext
): boolean {
  const isValid = jobs.length <= jobsMax &&
    jobs.every(({ to, delayMs, priority }) =>
      (to === toExtend || outcomes[to] !== undefined) && delayMs >= 0 && priority >= -1 && priority <= uint32Max
    )
  if (!isValid) return reject(exchange, ErrorCode.INVALID_REQUEST)
  const target = leaderOf(context)
  // If the topic does not exist, neither does the job, so the topic is not created here.
  if (target === undefined || target === noActor) return reject(exchange, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  const caller = callerOf(exchange, context)
  askSeveral(
    exchange,
    context,
    jobs.map(({ id, token, to, delayMs, priority, postpone, error }) => ({
      target,
      body: to === toExtend
        ? { kind: 'extend-job', id, token, caller }
        : {
          kind: 'finish-job',
          id,
          token,
          to: outcomes[to]!,
          delayMs,
          priority,
          postpone,
          error: errorOf(error),
          caller
        }
    })),
    deadlineMs,
    replies => ({
      errorCode: ErrorCode.NONE,
      jobs: replies.map(reply => {
        if (reply.kind === 'undeliverable') {
          return { errorCode: undeliverableCode(reply as Undeliverable), isDone: false }
        }
        const { errorCode, isDone, isRepeated } = reply as JobDone
        return { errorCode, isDone, isRepeated }
      })
    })
  )
  return true
}

export function handleJobFind (
  exchange: Exchange,
  { id, tube, state, withBody, limit }: RequestOf<typeof jobFind>,
  context: RequestContext
): boolean {
  const wanted = states[state]
  if (wanted === undefined || (id === 0 && !isTube(tube))) return reject(exchange, ErrorCode.INVALID_REQUEST)
  return askLeader<JobFound>(exchange, context, {
    kind: 'find-job',
    id,
    tube,
    state: wanted,
    limit: Math.max(1, limit),
    withBody,
    caller: callerOf(exchange, context)
  }, ({ errorCode, jobs }) => ({
    errorCode,
    jobs: jobs.map(job => ({ ...withCopiedBody(job), state: states.indexOf(job.state) }))
  }))
}

export function handleJobTubes (
  exchange: Exchange,
  { tube, kick, pauseMs, limit }: RequestOf<typeof jobTubes>,
  context: RequestContext
): boolean {
  const lists = kick <= 0 && pauseMs < 0
  if ((tube !== '' || !lists) && !isTube(tube)) return reject(exchange, ErrorCode.INVALID_REQUEST)
  if (lists) {
    return askLeader<TubesListed>(exchange, context, {
      kind: 'list-tubes',
      tube,
      limit: Math.min(tubesMax, Math.max(0, limit)),
      // The rules have checked a single tube already. The leader filters a list before it applies the limit.
      caller: tube === '' ? callerOf(exchange, context) : undefined
    }, ({ errorCode, tubes, omitted }) => ({ errorCode, tubes, omitted }))
  }
  if (kick > 0) {
    return askLeader<JobsKicked>(
      exchange,
      context,
      { kind: 'kick-jobs', tube, limit: kick },
      ({ errorCode, count }) => ({ errorCode, kicked: count })
    )
  }
  return askLeader<JobDone>(exchange, context, { kind: 'pause-tube', tube, pauseMs }, ({ errorCode, isDone }) => ({
    errorCode: errorCode === ErrorCode.NONE && !isDone ? ErrorCode.RESOURCE_NOT_FOUND : errorCode
  }))
}

/** Returns the client for a request whose rights the leader checks, or undefined if security is off. */
function callerOf ({ session }: Exchange, { gateway }: RequestContext): JobCaller | undefined {
  return gateway.security === undefined ? undefined : session.caller
}

function askLeader<R extends Reply> (
  exchange: Exchange,
  context: RequestContext,
  body: ActorRequest,
  succeeded: (reply: R) => unknown
): boolean {
  const target = leaderFor(exchange, context)
  if (target !== undefined) {
    askOne(
      exchange,
      context,
      target,
      body,
      deadlineMs,
      errorCode => ({ errorCode: isRepeatable(body) ? errorCode : unknownOutcomeCode(errorCode) }),
      succeeded
    )
  }
  return true
}

/**
 * Maps the error of a request that the leader may have applied before it stopped. Clients would take
 * NOT_LEADER_OR_FOLLOWER for a rejection and retry.
 */
const unknownOutcomeCode = (errorCode: number): number =>
  errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER ? ErrorCode.REQUEST_TIMED_OUT : errorCode

/**
 * Returns the local leader. Returns undefined if the client has got an error response instead, or will get one after
 * the attempt to create the topic.
 */
function leaderFor (exchange: Exchange, context: RequestContext): ActorId | undefined {
  const target = leaderOf(context)
  if (target === undefined) makeTopic(exchange, context)
  else if (target !== noActor) return target
  else reject(exchange, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  return undefined
}

/** Returns undefined if the topic does not exist yet, and {@link noActor} if this broker is not the leader. */
function leaderOf ({ metadata }: RequestContext): ActorId | undefined {
  const topic = metadata.byName(jobsTopic.name)
  if (topic === undefined || !isInternal(topic)) return undefined
  const { leader, actor } = topic.partitions[0]!
  return leader === metadata.cluster.self ? actor : noActor
}

/** Creates the topic. On success the client gets LEADER_NOT_AVAILABLE, so that it retries at the new leader. */
function makeTopic (exchange: Exchange, context: RequestContext): void {
  askController(
    exchange,
    context,
    { kind: 'create-internal-topic', name: jobsTopic.name, timeoutMs: makeTopicMs },
    controllerDeadlineMs(makeTopicMs),
    (errorCode, errorMessage) => ({ errorCode, errorMessage }),
    ({ results: [result] }: TopicsCreated) => ({
      errorCode: result!.errorCode === ErrorCode.NONE ? ErrorCode.LEADER_NOT_AVAILABLE : result!.errorCode,
      errorMessage: result!.errorMessage
    })
  )
}

function reject (exchange: Exchange, errorCode: ErrorCode): true {
  exchange.respond({ errorCode })
  return true
}

/** A long text is cut rather than rejected, because ending a reservation must always work. */
const errorOf = (text: string): string | undefined => text === '' ? undefined : cutText(text, jobErrorBytesMax)

const isTube = (name: string): boolean => name !== '' && Buffer.byteLength(name) <= tubeBytesMax

/** Copies a job's body, because the body is borrowed and the response is sent later. */
const withCopiedBody = <Job extends { readonly body: Uint8Array }>(job: Job): Job => ({
  ...job,
  body: job.body.slice()
})
