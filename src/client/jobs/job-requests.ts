/** Sends requests to the leader of the job queue, and retries them after a leader change or a lost response. */
import { ErrorCode, errorName } from '../../protocol/domain/error-code.ts'
import { deniedTubeIn } from '../../protocol/domain/refusal-texts.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import { isRetriable, type Outage, retrying } from '../deadlines.ts'
import { check } from '../errors/broker-error.ts'
import { RingMQError } from '../errors/error.ts'
import { type JobLeader, jobsFeature } from './job-leader.ts'

/** The errors that guarantee that the request had no effect. */
const rejectionCodes: ReadonlySet<string> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.THROTTLING_QUOTA_EXCEEDED,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
].map(errorName))
export const unknownOutcome =
  'the job queue changed its leader or did not commit in time; the request may have taken effect'

/** Whether the error shows that this attempt had no effect, and that another may succeed. */
export const isRejection = (error: unknown): boolean => error instanceof RingMQError && rejectionCodes.has(error.code)

export interface StepOptions {
  /** Runs before the step, which does not begin if the call has timed out meanwhile. */
  readonly prepare?: (connection: Connection) => Promise<void>
  /** Whether to retry even if the request may have taken effect; true by default. */
  readonly canRepeat?: boolean
  /** How long to retry; the cluster's timeout by default. */
  readonly timeoutMs?: number
  readonly outage?: Outage | undefined
  /**
   * Provides the connection for a long poll. Such a request is not abandoned at the call's deadline, because its
   * response may contain jobs.
   */
  readonly connect?: (node: number) => Promise<Connection>
  /** A less busy pool for the first attempt. The step does not depend on it, as a broker may refuse new connections. */
  readonly bypass?: Cluster | undefined
}

interface RequestOptions<A extends AnyApi> extends StepOptions {
  /** The permission that the request needs on its tubes, which an access error names; Read by default. */
  readonly right?: string
  /** Returns the fields that differ between attempts, such as the retry token. */
  readonly vary?: (isRetry: boolean) => Partial<RequestToWrite<A>>
  /** Processes the response, and throws if part of the request must be retried. */
  readonly take?: (response: ResponseToRead<A>) => void
}

interface ResponseError {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export class JobRequests {
  readonly cluster: Cluster
  readonly leader: JobLeader
  /** The number of calls on the pool's connection, which leaves out long polls. */
  #inFlight = 0

  /** @param cluster  the pool of connections for these requests and their lookups */
  constructor (cluster: Cluster, leader: JobLeader) {
    this.cluster = cluster
    this.leader = leader
  }

  get isBusy (): boolean {
    return this.#inFlight > 0
  }

  /** Sends a request to the queue's leader, with retries. */
  send<A extends AnyApi> (
    api: A,
    request: RequestToWrite<A>,
    options: RequestOptions<A> = {}
  ): Promise<ResponseToRead<A>> {
    const step = (connection: Connection, isRetry: boolean) =>
      this.attempt(connection, api, { ...request, ...options.vary?.(isRetry) }, options)
    return this.withLeader(step, options, options.take)
  }

  /** Sends a request once, and throws the error in its response. */
  async attempt<A extends AnyApi> (
    connection: Connection,
    api: A,
    request: RequestToWrite<A>,
    options: RequestOptions<A> = {}
  ): Promise<ResponseToRead<A>> {
    const { right = 'Read', canRepeat = true } = options
    const response = await requestExtension(connection, api, request, jobsFeature, canRepeat)
    const { errorCode, errorMessage } = response as ResponseToRead<A> & ResponseError
    if (errorCode !== ErrorCode.NONE) {
      const isUnknown = !canRepeat && errorCode === ErrorCode.REQUEST_TIMED_OUT
      const tube = deniedTubeIn(errorMessage)
      check(
        errorCode,
        errorMessage ?? (isUnknown ? unknownOutcome : null),
        tube === undefined ? {} : { tube: [right, tube], user: this.cluster.username }
      )
    }
    return response
  }

  /**
   * Runs `step` on a connection to the leader, until it succeeds or the cluster's timeout has passed.
   * @param take  processes the result of `step`. It is not called for an abandoned attempt that finishes late.
   */
  async withLeader<T> (
    step: (connection: Connection, isRetry: boolean, node: number) => Promise<T>,
    options: StepOptions,
    take?: (result: T) => void
  ): Promise<T> {
    const { cluster, leader } = this
    const { prepare, canRepeat = true, timeoutMs = cluster.timeoutMs, outage, connect, bypass } = options
    let isSent = false
    let attempts = 0
    let wasFull = isFullDisk(outage?.failure)
    return await retrying(
      timeoutMs,
      async inTime => {
        isSent = false
        const isRetry = attempts++ > 0
        const node = await inTime(leader.find(cluster))
        if (connect === undefined) this.#inFlight++
        try {
          const opening = isRetry || bypass === undefined
            ? connect?.(node) ?? cluster.to(node)
            : bypass.to(node).catch(() => cluster.to(node))
          const connection = await inTime(leader.watch(node, opening))
          if (prepare !== undefined) await inTime(leader.watch(node, prepare(connection)))
          isSent = leader.isConnected = true
          const inFlight = leader.watch(node, step(connection, isRetry, node))
          // Enforce the deadline only if the request is safe to repeat and is not a long poll. A retry after a
          // full-disk error is exempt too: a timeout would rethrow that error, which tells the caller that nothing was
          // stored, although the retry may still succeed.
          const isBounded = canRepeat && connect === undefined && !wasFull
          const result = await (isBounded ? inTime(inFlight) : inFlight)
          take?.(result)
          return result
        } catch (error) {
          if (isRetriable(error) || !isSent) leader.invalidate(node, cluster)
          wasFull = isFullDisk(error)
          throw error
        } finally {
          if (connect === undefined) this.#inFlight--
        }
      },
      error => {
        if (!isSent) leader.unreached(error)
        return isRetriable(error) && (canRepeat || !isSent || isRejection(error))
      },
      outage
    )
  }
}

export const isFullDisk = (error: unknown): boolean =>
  error instanceof RingMQError && error.code === 'KAFKA_STORAGE_ERROR'
