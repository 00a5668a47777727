/**
 * The client of a cluster's job queue. Requests go to the queue's leader, and are retried after a leader change or a
 * lost response. A put that may have been stored is retried only if all its jobs have idempotency keys. A kick that may
 * have taken effect is never retried.
 */
import { systemClock } from '../../base/clock.ts'
import { Operation, ResourceType, tubeResource } from '../../base/domain/acl.ts'
import { ErrorCode, errorName } from '../../base/domain/error-code.ts'
import { securityLevel } from '../../base/versions.ts'
import type { RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import { explainAccess } from '../../protocol/apis/explain-access.ts'
import { jobFind } from '../../protocol/apis/job-find.ts'
import { jobFinish } from '../../protocol/apis/job-finish.ts'
import { jobPut } from '../../protocol/apis/job-put.ts'
import { jobReserve } from '../../protocol/apis/job-reserve.ts'
import { jobTubes } from '../../protocol/apis/job-tubes.ts'
import { BrokerError, brokerError, check } from '../errors/broker-error.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { retrying, startDeadline } from '../deadlines.ts'
import { RingMQError } from '../errors/error.ts'
import { JobLeader, jobsFeature } from './job-leader.ts'
import { JobWaits } from './job-waits.ts'
import { requestExtension } from '../cluster/extension-apis.ts'

export type JobState = 'ready' | 'delayed' | 'reserved' | 'buried'

export interface NewJob {
  /** The name of the tube, up to 200 bytes. */
  readonly tube: string
  readonly body: Uint8Array
  /** A priority from 0 to 2^32 - 1. Smaller values go first. */
  readonly priority: number
  readonly delayMs: number
  /** The time to run: how long a worker may hold the job without extending its reservation. */
  readonly ttrMs: number
  /** An idempotency key of up to 255 bytes. No job is added while the tube has one with this key, in any state. */
  readonly uniqueId?: string | undefined
}

export interface ClaimedJob {
  readonly id: number
  readonly tube: string
  readonly priority: number
  readonly ttrMs: number
  /** The number of reservations, including this one. */
  readonly attempts: number
  /**
   * The number of reservations that ended because the time to run expired or the worker was lost. It is always 0 below
   * feature level 8.
   */
  readonly crashes: number
  readonly body: Uint8Array
}

export interface SeenJob extends Omit<ResponseToRead<typeof jobFind>['jobs'][number], 'state'> {
  readonly state: JobState
}

export type TubeCounts = ResponseToRead<typeof jobTubes>['tubes'][number]

export interface ReserveJobs {
  /** The maximum number of jobs to reserve: 1 by default, at most 1,000. */
  readonly limit?: number
  /** Identifies the reservation. Each call needs a new random token from 1 to 2^53 - 1. */
  readonly token: number
  /** How long to wait for the first job; 0 by default. */
  readonly waitMs?: number
  /**
   * Ends the wait. Jobs that the broker has already reserved for this call are still returned. If the broker does not
   * respond, the call ends 2 s after the abort.
   */
  readonly signal?: AbortSignal | undefined
}

export interface JobToFinish {
  readonly id: number
  /** The token of the job's reservation, or 0 if the job is not reserved. */
  readonly token: number
  /** The job's new state. `extended` keeps the job reserved and restarts its TTR. */
  readonly to: 'deleted' | 'ready' | 'buried' | 'extended'
  readonly delayMs?: number
  /** The new priority; by default the job keeps its priority. */
  readonly priority?: number | undefined
  /** If true, releasing a reserved job does not count as an attempt. This is ignored below feature level 8. */
  readonly postpone?: boolean | undefined
  /** Why the job is released or buried. */
  readonly error?: string | undefined
}

const states: readonly JobState[] = ['ready', 'delayed', 'reserved', 'buried']
const outcomes: ReadonlyArray<JobToFinish['to']> = ['deleted', 'ready', 'buried', 'extended']
const tubesMax = 100_000
const securityFeature = { name: 'ACLs', level: securityLevel }
/** How long an aborted reserve still waits for the leader's response, which may contain jobs. */
const abortMsMax = 2000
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

type JobApi = typeof jobPut | typeof jobReserve | typeof jobFinish | typeof jobFind | typeof jobTubes

interface RequestOptions<A extends JobApi> {
  /** The right on the tubes that the request needs, for the message of a denial; Read by default. */
  readonly right?: string
  /** Whether to retry even if the request may have taken effect; true by default. */
  readonly canRepeat?: boolean
  /**
   * Provides the connection for a long poll. Such a request is not abandoned at the call's deadline, because its
   * response may contain jobs.
   */
  readonly connect?: (node: number) => Promise<Connection>
  /** Processes the response, and throws if part of the request must be retried. */
  readonly take?: (response: ResponseToRead<A>) => void
}

export class JobClient {
  readonly #cluster: Cluster
  readonly #waits: JobWaits
  readonly #leader: JobLeader

  constructor (cluster: Cluster) {
    this.#cluster = cluster
    this.#waits = new JobWaits(cluster)
    this.#leader = new JobLeader(cluster)
  }

  /**
   * Adds jobs atomically.
   * @returns their ids in the same order, with `isNew` false for jobs that already existed
   */
  async put (jobs: readonly NewJob[]): Promise<Array<{ id: number, isNew: boolean }>> {
    const request = { jobs: jobs.map(({ uniqueId = '', ...job }) => ({ ...job, ownId: uniqueId })) }
    const { ids, known } = await this.#request(jobPut, () => request, {
      right: 'Write',
      canRepeat: request.jobs.every(({ ownId }) => ownId !== '')
    })
    const before = new Set(known)
    return ids.map((id, index) => ({ id, isNew: !before.has(index) }))
  }

  /**
   * Reserves the next jobs from the given tubes, by smallest priority and then by age.
   * @returns an empty list if no job became ready in time
   * @throws RingMQError  TOO_MANY_WAITING
   */
  async reserve (
    tubes: readonly string[],
    { limit = 1, token, waitMs = 0, signal }: ReserveJobs
  ): Promise<ClaimedJob[]> {
    if (waitMs <= 0) return (await this.#request(jobReserve, () => ({ tubes, limit, token }))).jobs
    const endMs = systemClock.monotonicMs() + waitMs
    const leftMs = (): number => signal?.aborted === true ? 0 : Math.max(0, endMs - systemClock.monotonicMs())
    // Each poll is shorter than the response timeout, so that only a frozen broker causes a timeout.
    const request = (): RequestToWrite<typeof jobReserve> => ({
      tubes,
      limit,
      token,
      maxWaitMs: Math.ceil(Math.min(leftMs(), this.#cluster.responseTimeoutMs / 2))
    })
    return await this.#waits.with(async connect => {
      let connection: Connection | undefined
      const { promise: givenUp, resolve: giveUp } = Promise.withResolvers<ClaimedJob[]>()
      let cancel: (() => void) | undefined
      const endWait = (): void => {
        // The cancellation uses the same connection, so it cannot overtake the reserve request.
        connection?.request(jobReserve, 0, { token, endsWait: true }).catch(() => {})
        cancel = startDeadline(systemClock.monotonicMs() + abortMsMax, () => {
          // When the connection closes, the broker releases the jobs that it has not sent yet.
          connection?.close()
          giveUp([])
        })
      }
      const options = { connect: async (node: number) => (connection = await connect(node)) }
      const wait = async (): Promise<ClaimedJob[]> => {
        for (;;) {
          const { jobs } = await this.#request(jobReserve, request, options)
          if (jobs.length > 0 || leftMs() === 0) return jobs
        }
      }
      if (signal?.aborted === true) endWait()
      signal?.addEventListener('abort', endWait)
      try {
        return await Promise.race([givenUp, wait()])
      } finally {
        cancel?.()
        signal?.removeEventListener('abort', endWait)
      }
    })
  }

  /** Reserves a specific job. It returns undefined if the job does not exist or is already reserved. */
  async reserveOne (id: number, token: number): Promise<ClaimedJob | undefined> {
    return (await this.#request(jobReserve, () => ({ id, token }))).jobs[0]
  }

  /**
   * Deletes, releases, buries or extends jobs.
   * @returns a result for each job. `isDone` is false if nothing changed because the job is gone or another worker
   *   holds it. `isRepeated` is true if an earlier call had already made the change with this token
   */
  async finish (jobs: readonly JobToFinish[]): Promise<Array<{ isDone: boolean, isRepeated: boolean }>> {
    const done: Array<{ isDone: boolean, isRepeated: boolean }> = []
    let open = [...jobs.keys()]
    let attempts = 0
    await this.#request(jobFinish, () => {
      // On a retry, `isRepeated` may refer to an earlier attempt of this call, so only the first attempt reports it.
      attempts++
      return {
        jobs: open.map(index => {
          const { id, token, to, delayMs = 0, priority = -1, postpone, error } = jobs[index]!
          return { id, token, to: outcomes.indexOf(to), delayMs, priority, postpone, error }
        })
      }
    }, {
      take: ({ jobs }) => {
        for (const [i, { errorCode, isDone, isRepeated }] of jobs.entries()) {
          if (errorCode === ErrorCode.NONE) done[open[i]!] = { isDone, isRepeated: isRepeated && attempts === 1 }
        }
        open = open.filter(index => done[index] === undefined)
        for (const { errorCode } of jobs) check(errorCode)
      }
    })
    return done
  }

  /**
   * Finds out whether {@link finish} changed nothing because the client lacks a right. The leader treats such a job as
   * absent, because ids are easy to guess.
   *
   * @throws BrokerError  TOPIC_AUTHORIZATION_FAILED
   */
  async checkRight ({ token, to }: Pick<JobToFinish, 'token' | 'to'>, tube: string): Promise<void> {
    if (!this.#cluster.isSecured) return
    const right = token !== 0 ? 'Read' : to === 'deleted' ? 'Delete' : 'Alter'
    const question = {
      principal: null,
      host: null,
      resourceType: ResourceType.Topic,
      resourceName: tubeResource(tube),
      operation: Operation[right]
    }
    // The job's result is known, so a failure of this question must not replace it.
    const answer = await this.#cluster.any()
      .then(async connection => await requestExtension(connection, explainAccess, question, securityFeature))
      .catch(() => undefined)
    if (answer?.isEnforced === true && !answer.isAllowed) {
      throw brokerError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, null, {
        tube: [right, tube],
        user: this.#cluster.username
      })
    }
  }

  /** Returns a job without reserving it. */
  async find (id: number): Promise<SeenJob | undefined> {
    return (await this.#request(jobFind, () => ({ id, withBody: true }))).jobs.map(seen)[0]
  }

  /**
   * Returns the jobs at the front of a tube's queue for the given state, without reserving them. It returns at most
   * 1,000. If the jobs are large it returns fewer, but at least one if there is any.
   */
  async first (tube: string, state: JobState, limit: number): Promise<SeenJob[]> {
    return (await this.#request(jobFind, () => ({ tube, state: states.indexOf(state), limit, withBody: true }))).jobs
      .map(
        seen
      )
  }

  /** Returns the job counts of up to 100,000 tubes, or only those of the given tube if it exists. */
  async tubes (tube = ''): Promise<TubeCounts[]> {
    return (await this.#request(jobTubes, () => ({ tube, limit: tubesMax }), { right: 'Describe' })).tubes
  }

  /** Resolves when the queue has a leader that responds. It needs no right on any tube. */
  async reach (): Promise<void> {
    await this.#request(jobTubes, () => ({ limit: 1 }))
  }

  /** Makes buried jobs ready, or delayed ones if none is buried. @returns the number of jobs kicked */
  async kick (tube: string, limit: number): Promise<number> {
    return (await this.#request(jobTubes, () => ({ tube, kick: limit }), { right: 'Alter', canRepeat: false })).kicked
  }

  /** Stops handing out a tube's jobs for `pauseMs`; 0 ends a pause. @returns false if the tube does not exist */
  async pause (tube: string, pauseMs: number): Promise<boolean> {
    try {
      await this.#request(jobTubes, () => ({ tube, pauseMs }), { right: 'Alter' })
      return true
    } catch (error) {
      if (error instanceof BrokerError && error.code === errorName(ErrorCode.RESOURCE_NOT_FOUND)) return false
      throw error
    }
  }

  async #request<A extends JobApi> (
    api: A,
    request: () => RequestToWrite<A>,
    { right = 'Read', canRepeat = true, connect, take }: RequestOptions<A> = {}
  ): Promise<ResponseToRead<A>> {
    const leader = this.#leader
    let isSent = false
    return await retrying(
      this.#cluster.timeoutMs,
      async inTime => {
        isSent = false
        const node = await inTime(leader.find())
        try {
          const connection = await inTime(leader.watch(node, connect?.(node) ?? this.#cluster.to(node)))
          isSent = true
          const inFlight = leader.watch(node, requestExtension(connection, api, request(), jobsFeature))
          // Only a repeatable request that is not a long poll is abandoned at the deadline. An abandoned call fails
          // with the error of its previous attempt, which may wrongly imply that nothing was done.
          const response = await (canRepeat && connect === undefined ? inTime(inFlight) : inFlight)
          const isUnknown = !canRepeat && response.errorCode === ErrorCode.REQUEST_TIMED_OUT
          const { errorCode, errorMessage } = response
          if (errorCode !== ErrorCode.NONE) {
            const tube = deniedTube.exec(errorMessage ?? '')?.[1]
            check(
              errorCode,
              errorMessage ?? (isUnknown ? unknownOutcome : null),
              tube === undefined ? {} : { tube: [right, tube], user: this.#cluster.username }
            )
          }
          take?.(response)
          return response
        } catch (error) {
          leader.invalidate(node)
          throw error
        }
      },
      error =>
        error instanceof RingMQError && error.canRetry && (canRepeat || !isSent || rejectionCodes.has(error.code))
    )
  }
}

const seen = ({ state, ...job }: ResponseToRead<typeof jobFind>['jobs'][number]): SeenJob => ({
  ...job,
  state: states[state]!
})
