/** Sends requests to the leader of the job queue, and retries them after a leader change or a lost response. */
import { tubeResource } from '../../domain/acl.ts'
import { ErrorCode, errorName } from '../../domain/error-code.ts'
import { jobControlLevel, schedulesLevel } from '../../base/versions.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import { retrying } from '../deadlines.ts'
import { check } from '../errors/broker-error.ts'
import { RingMQError } from '../errors/error.ts'
import { JobLeader, jobsFeature } from './job-leader.ts'
import { LevelProbes } from './level-probes.ts'

/** The errors that guarantee that the request had no effect. */
const rejectionCodes: ReadonlySet<string> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.THROTTLING_QUOTA_EXCEEDED,
  ErrorCode.KAFKA_STORAGE_ERROR
].map(errorName))
const unknownOutcome = 'the job queue changed its leader or did not commit in time; the request may have taken effect'
/** Extracts the denied tube from the end of the broker's error message, because a request can name several tubes. */
const deniedTube = new RegExp(`${tubeResource('')}(.*)$`, 's')

interface StepOptions {
  /** Whether the request uses results, flows or limits, and so needs the newest API version and an upgraded cluster. */
  readonly needsLevel?: boolean
  /** Whether the request needs the cluster feature level that added job control, such as cancel and search. */
  readonly needsControl?: boolean
  /** Whether to retry even if the request may have taken effect; true by default. */
  readonly canRepeat?: boolean
  /**
   * Provides the connection for a long poll. Such a request is not abandoned at the call's deadline, because its
   * response may contain jobs.
   */
  readonly connect?: (node: number) => Promise<Connection>
}

interface RequestOptions<A extends AnyApi> extends StepOptions {
  /** The permission that the request needs on its tubes, which an access error names; Read by default. */
  readonly right?: string
  /** Processes the response, and throws if part of the request must be retried. */
  readonly take?: (response: ResponseToRead<A>) => void
}

interface ResponseError {
  readonly errorCode: number
  readonly errorMessage: string | null
}

export class JobRequests {
  readonly #cluster: Cluster
  readonly #leader: JobLeader
  readonly #probes = new LevelProbes()

  constructor (cluster: Cluster) {
    this.#cluster = cluster
    this.#leader = new JobLeader(cluster)
  }

  close (): void {
    this.#leader.close()
  }

  /** Sends a request to the queue's leader, with retries. It calls `request` to build each attempt. */
  send<A extends AnyApi> (
    api: A,
    request: (isRetry: boolean) => RequestToWrite<A>,
    options: RequestOptions<A> = {}
  ): Promise<ResponseToRead<A>> {
    const { right = 'Read', canRepeat = true, needsLevel = false, needsControl = false, take } = options
    return this.withLeader(
      async (connection, isRetry) => {
        const response = await (needsLevel || needsControl
          ? connection.request(api, api.versions[1], request(isRetry))
          : requestExtension(connection, api, request(isRetry), jobsFeature))
        const { errorCode, errorMessage } = response as ResponseToRead<A> & ResponseError
        if (errorCode !== ErrorCode.NONE) {
          const isUnknown = !canRepeat && errorCode === ErrorCode.REQUEST_TIMED_OUT
          const tube = deniedTube.exec(errorMessage ?? '')?.[1]
          check(
            errorCode,
            errorMessage ?? (isUnknown ? unknownOutcome : null),
            tube === undefined ? {} : { tube: [right, tube], user: this.#cluster.username }
          )
        }
        return response
      },
      options,
      take
    )
  }

  /**
   * Runs `step` on a connection to the leader, until it succeeds or the cluster's timeout has passed.
   * @param take  processes the result of `step`. It is not called for an abandoned attempt that finishes late.
   */
  async withLeader<T> (
    step: (connection: Connection, isRetry: boolean) => Promise<T>,
    { needsLevel = false, needsControl = false, canRepeat = true, connect }: StepOptions,
    take?: (result: T) => void
  ): Promise<T> {
    const leader = this.#leader
    const level = needsControl ? jobControlLevel : needsLevel ? schedulesLevel : 0
    let isSent = false
    let attempts = 0
    let wasFull = false
    return await retrying(
      this.#cluster.timeoutMs,
      async inTime => {
        isSent = false
        const isRetry = attempts++ > 0
        const node = await inTime(leader.find())
        try {
          const connection = await inTime(leader.watch(node, connect?.(node) ?? this.#cluster.to(node)))
          // Some requests must first ask which features the cluster supports. The others also wait while that query is
          // in flight, so that they do not overtake them.
          const probe = level > 0 ? this.#probes.start(connection, level) : this.#probes.inFlight(connection)
          if (probe !== undefined) await inTime(leader.watch(node, probe))
          if (level > 0) this.#probes.check(connection, level)
          isSent = true
          const inFlight = leader.watch(node, step(connection, isRetry))
          // Enforce the deadline only if the request is safe to repeat and is not a long poll. A retry after a
          // full-disk error is exempt too: a timeout would rethrow that error, which tells the caller that nothing was
          // stored, although the retry may still succeed.
          const result = await (canRepeat && connect === undefined && !wasFull ? inTime(inFlight) : inFlight)
          take?.(result)
          return result
        } catch (error) {
          leader.invalidate(node)
          wasFull = error instanceof RingMQError && error.code === errorName(ErrorCode.KAFKA_STORAGE_ERROR)
          throw error
        }
      },
      error =>
        error instanceof RingMQError && error.canRetry && (canRepeat || !isSent || rejectionCodes.has(error.code))
    )
  }
}
