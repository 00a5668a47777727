/**
 * What programs ask the job queue of a cluster. Whoever leads it gets the requests; they are asked again when it changes, or an answer is lost.
 * A put that may have been stored is asked again only if each of its jobs has an id of its own, and a kick that may have been done not at all.
 */
import { systemClock } from '../../base/clock.ts'
import { ErrorCode, errorName } from '../../base/domain/error-code.ts'
import type { RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import { jobFind } from '../../protocol/apis/job-find.ts'
import { jobFinish } from '../../protocol/apis/job-finish.ts'
import { jobPut } from '../../protocol/apis/job-put.ts'
import { jobReserve } from '../../protocol/apis/job-reserve.ts'
import { jobTubes } from '../../protocol/apis/job-tubes.ts'
import { BrokerError, check } from '../errors/broker-error.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { retrying, startDeadline } from '../deadlines.ts'
import { RingMQError } from '../errors/error.ts'
import { JobLeader, jobsFeature } from './job-leader.ts'
import { JobWaits } from './job-waits.ts'
import { requestExtension } from '../cluster/extension-apis.ts'

export type JobState = 'ready' | 'delayed' | 'reserved' | 'buried'

export interface NewJob {
  /** Up to 200 bytes. */
  readonly tube: string
  readonly body: Uint8Array
  /** The smallest goes first; 0 to 2^32 - 1. */
  readonly priority: number
  readonly delayMs: number
  /** How long a worker may have the job without a sign of life. */
  readonly ttrMs: number
  /** Of your own, up to 255 bytes: while there is a job with it in the tube, in whatever state, no other one is put. */
  readonly uniqueId?: string | undefined
}

export interface ClaimedJob {
  readonly id: number
  readonly tube: string
  readonly priority: number
  readonly ttrMs: number
  /** How often it was reserved, this time included. */
  readonly attempts: number
  /** How many of these ended by the TTR or a lost worker; 0 below feature level 8. */
  readonly crashes: number
  readonly body: Uint8Array
}

export interface SeenJob extends Omit<ResponseToRead<typeof jobFind>['jobs'][number], 'state'> {
  readonly state: JobState
}

export type TubeCounts = ResponseToRead<typeof jobTubes>['tubes'][number]

export interface ReserveJobs {
  /** 1 by default, at most 1,000. */
  readonly limit?: number
  /** Names the reservation: a new one for each call, at random from 1 to 2^53 - 1. */
  readonly token: number
  /** How long to wait for a first job; not at all by default. */
  readonly waitMs?: number
  /** Ends the wait. Jobs that come at the same moment are returned. In an outage it ends within 2 s. */
  readonly signal?: AbortSignal | undefined
}

export interface JobToFinish {
  readonly id: number
  /** Of its reservation; 0: nobody has the job. */
  readonly token: number
  /** `extended`: its worker has it for the whole TTR again. */
  readonly to: 'deleted' | 'ready' | 'buried' | 'extended'
  readonly delayMs?: number
  /** It keeps its own by default. */
  readonly priority?: number | undefined
  /** A reserved job that becomes ready gets its attempt back. Below feature level 8 it is released as usual. */
  readonly postpone?: boolean | undefined
}

const states: readonly JobState[] = ['ready', 'delayed', 'reserved', 'buried']
const outcomes: ReadonlyArray<JobToFinish['to']> = ['deleted', 'ready', 'buried', 'extended']
const tubesMax = 100_000
/** How long a wait that was aborted still waits for the leader, whose response may bring jobs. */
const abortMsMax = 2000
/** What is refused with one of them is certainly not done. */
const rejectionCodes: ReadonlySet<string> = new Set([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.THROTTLING_QUOTA_EXCEEDED,
  ErrorCode.KAFKA_STORAGE_ERROR
].map(errorName))
const unknownOutcome = 'the job queue changed its leader or did not commit in time; the request may have had its effect'

type JobApi = typeof jobPut | typeof jobReserve | typeof jobFinish | typeof jobFind | typeof jobTubes

interface RequestOptions<A extends JobApi> {
  /** Also after a request that may have had its effect; true by default. */
  readonly canRepeat?: boolean
  /** For a request that waits at the broker. It outlasts the call's deadline, as its response may bring jobs. */
  readonly connect?: (node: number) => Promise<Connection>
  /** Throws where something of the answer is to be asked again. */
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

  /** Puts all of them or none. @returns their ids, in the same order; those of jobs that were there before have `isNew` false */
  async put (jobs: readonly NewJob[]): Promise<Array<{ id: number, isNew: boolean }>> {
    const request = { jobs: jobs.map(({ uniqueId = '', ...job }) => ({ ...job, ownId: uniqueId })) }
    const { ids, known } = await this.#request(jobPut, () => request, {
      canRepeat: request.jobs.every(({ ownId }) => ownId !== '')
    })
    const before = new Set(known)
    return ids.map((id, index) => ({ id, isNew: !before.has(index) }))
  }

  /**
   * Reserves the next jobs of some tubes: the smallest priority first, then the oldest.
   * @returns none if there are none in time
   * @throws RingMQError  TOO_MANY_WAITING
   */
  async reserve (
    tubes: readonly string[],
    { limit = 1, token, waitMs = 0, signal }: ReserveJobs
  ): Promise<ClaimedJob[]> {
    if (waitMs <= 0) return (await this.#request(jobReserve, () => ({ tubes, limit, token }))).jobs
    const endMs = systemClock.monotonicMs() + waitMs
    const leftMs = (): number => signal?.aborted === true ? 0 : Math.max(0, endMs - systemClock.monotonicMs())
    // A broker that hangs is noticed while others wait.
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
        // On the same connection it cannot overtake the request.
        connection?.request(jobReserve, 0, { token, endsWait: true }).catch(() => {})
        cancel = startDeadline(systemClock.monotonicMs() + abortMsMax, () => {
          // The broker takes back what it has not sent when the connection ends.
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

  /** Reserves a certain job, whatever its state is. Undefined: there is none with this id, or somebody has it. */
  async reserveOne (id: number, token: number): Promise<ClaimedJob | undefined> {
    return (await this.#request(jobReserve, () => ({ id, token }))).jobs[0]
  }

  /**
   * Says what becomes of jobs.
   * @returns `isDone` false: the job is gone, or somebody else's, and nothing has changed. `isRepeated`: an earlier call had done it with this token
   */
  async finish (jobs: readonly JobToFinish[]): Promise<Array<{ isDone: boolean, isRepeated: boolean }>> {
    const done: Array<{ isDone: boolean, isRepeated: boolean }> = []
    let open = [...jobs.keys()]
    let attempts = 0
    await this.#request(jobFinish, () => {
      // From the second one on, this call itself may have done it before.
      attempts++
      return {
        jobs: open.map(index => {
          const { id, token, to, delayMs = 0, priority = -1, postpone } = jobs[index]!
          return { id, token, to: outcomes.indexOf(to), delayMs, priority, postpone }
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

  /** Returns a job without reserving it. */
  async find (id: number): Promise<SeenJob | undefined> {
    return (await this.#request(jobFind, () => ({ id, withBody: true }))).jobs.map(seen)[0]
  }

  /** Returns up to 1,000 jobs that leave a state of a tube first, without reserving them. Of large ones there are fewer, but at least one. */
  async first (tube: string, state: JobState, limit: number): Promise<SeenJob[]> {
    return (await this.#request(jobFind, () => ({ tube, state: states.indexOf(state), limit, withBody: true }))).jobs
      .map(
        seen
      )
  }

  /** Returns what is in each tube, of up to 100,000, or in this one if it is there. */
  async tubes (tube = ''): Promise<TubeCounts[]> {
    return (await this.#request(jobTubes, () => ({ tube, limit: tubesMax }))).tubes
  }

  /** Makes buried jobs ready, or delayed ones if none is buried. @returns how many */
  async kick (tube: string, limit: number): Promise<number> {
    return (await this.#request(jobTubes, () => ({ tube, kick: limit }), { canRepeat: false })).kicked
  }

  /** None of the tube's jobs is given out for so long; 0 ends a pause. @returns false: there is no such tube */
  async pause (tube: string, pauseMs: number): Promise<boolean> {
    try {
      await this.#request(jobTubes, () => ({ tube, pauseMs }))
      return true
    } catch (error) {
      if (error instanceof BrokerError && error.code === errorName(ErrorCode.RESOURCE_NOT_FOUND)) return false
      throw error
    }
  }

  async #request<A extends JobApi> (
    api: A,
    request: () => RequestToWrite<A>,
    { canRepeat = true, connect, take }: RequestOptions<A> = {}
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
          // At the deadline the call fails with its previous error, which may say that nothing was done.
          const response = await (canRepeat && connect === undefined ? inTime(inFlight) : inFlight)
          const isUnknown = !canRepeat && response.errorCode === ErrorCode.REQUEST_TIMED_OUT
          check(response.errorCode, response.errorMessage ?? (isUnknown ? unknownOutcome : null))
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
