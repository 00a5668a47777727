/** How the handlers of the job APIs reach the leader of `__jobs`, which must be on this broker. */
import { noActor, type TopicsCreated } from '../../../../actors/controller/messages.ts'
import {
  isRepeatable,
  isRetryToken,
  type JobCaller,
  type JobRequestKind,
  type RetryToken
} from '../../../../actors/jobs/messages.ts'
import { ErrorCode } from '../../../../domain/error-code.ts'
import type { ActorId } from '../../../../base/ids.ts'
import { isInternal, jobsTopic } from '../../../../domain/internal-topics.ts'
import { jobControlLevel } from '../../../../base/versions.ts'
import type { RequestOf } from '../../../../protocol/api.ts'
import type * as jobApis from '../../../../protocol/apis/jobs.ts'
import { controlLevelProblem, jobLevelProblem } from '../../../../protocol/jobs.ts'
import type { Reply } from '../../../../runtime/actor.ts'
import type { ActorRequest } from '../../../gateway/actor-request.ts'
import type { RequestContext } from '../../request-context.ts'
import type { Exchange } from '../../session.ts'
import { askController, controllerDeadlineMs } from '../ask-controller.ts'
import { askOne } from '../ask-one.ts'
import { ownToken } from '../own-token.ts'

export type JobApi = keyof typeof jobApis
type Request<Name extends JobApi> = RequestOf<typeof jobApis[Name]>
export type JobHandler<N extends JobApi> = (exchange: Exchange, request: Request<N>, context: RequestContext) => boolean

export interface JobRoute<Name extends JobApi> {
  readonly handle: JobHandler<Name>
  /** The request to the leader whose right the client needs. Without it, the API needs a rule in job-rules.ts. */
  readonly rightOf?: JobRequestKind
  /** Describes an administrative change to the request's tube, for the audit log. */
  readonly change?: (request: Request<Name>) => string
}

export const deadlineMs = 30_000
export const waitMsMax = 60_000
const makeTopicMs = 5000

/** Returns the client for a request whose rights the leader checks, or undefined if security is off. */
export function callerOf ({ session }: Exchange, { gateway }: RequestContext): JobCaller | undefined {
  return gateway.security === undefined ? undefined : session.caller
}

export function askLeader<R extends Reply> (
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
export function leaderFor (exchange: Exchange, context: RequestContext): ActorId | undefined {
  const target = leaderOf(context)
  if (target === undefined) makeTopic(exchange, context)
  else if (target !== noActor) return target
  else reject(exchange, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  return undefined
}

/** Returns undefined if the topic does not exist yet, and {@link noActor} if this broker is not the leader. */
export function leaderOf ({ metadata }: RequestContext): ActorId | undefined {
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

export function reject (exchange: Exchange, errorCode: ErrorCode, errorMessage?: string): true {
  exchange.respond({ errorCode, errorMessage })
  return true
}

/** Rejects the request if the cluster's feature level is too low for results, flows and limits. */
export function rejectsForLevel (exchange: Exchange, { metadata }: RequestContext): boolean {
  const problem = jobLevelProblem(metadata.cluster.featureLevel)
  return problem !== undefined && reject(exchange, ErrorCode.UNSUPPORTED_VERSION, problem)
}

/** The same for the control of jobs. */
export function rejectsControl (exchange: Exchange, { metadata }: RequestContext): boolean {
  const problem = controlLevelProblem(metadata.cluster.featureLevel)
  return problem !== undefined && reject(exchange, ErrorCode.UNSUPPORTED_VERSION, problem)
}

export const hasControl = ({ metadata }: RequestContext): boolean => metadata.cluster.featureLevel >= jobControlLevel

export const isValidRetry = (retry: RetryToken | null): boolean => retry === null || isRetryToken(retry)

/** Drops a retry token while the cluster cannot store it, as an older broker would. */
export const retryOf = (
  retry: RetryToken | null,
  exchange: Exchange,
  context: RequestContext
): RetryToken | undefined => retry !== null && hasControl(context) ? ownToken(retry, exchange) : undefined

/** Copies borrowed bytes. Small copies come from the pool of Buffer, which is cheaper than an ArrayBuffer each. */
export const copyOf = (bytes: Uint8Array): Uint8Array => Buffer.from(bytes)
