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
/** A request can name several tubes, so the message of a denial ends with the one that is the reason. */
const deniedTube = new RegExp(`${tubeResource('')}(.*)$`, 's')

interface StepOptions {
  /** Whether the request uses results, flows or limits, which older brokers lack. It is sent in its last version. */
  readonly needsLevel?: boolean
  /** The same for the control of jobs, which came later. */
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
  /** The right on the tubes that the request needs, for the message of a denial; Read by default. */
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

  /** @param request  builds the request for each attempt */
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
   * @param take  sees only the result of the current attempt, whereas an abandoned step keeps running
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
          // Every request waits for a probe in flight, or it would overtake the one that has started the probe.
          const probe = level > 0 ? this.#probes.start(connection, level) : this.#probes.inFlight(connection)
          if (probe !== undefined) await inTime(leader.watch(node, probe))
          if (level > 0) this.#probes.check(connection, level)
          isSent = true
          const inFlight = leader.watch(node, step(connection, isRetry))
          // Only a repeatable request that is not a long poll is abandoned at the deadline. An abandoned call fails
          // with the error of its previous attempt, and that of a full disk would promise that nothing was stored.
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
