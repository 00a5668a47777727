/**
 * Finds the leader of the job queue, and detects when another broker takes over. A leader that loses power closes no
 * connections, and its silence looks like an empty queue. So while a request is slow, the client asks the other
 * replicas in turn for the current leader.
 */
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { jobsTopic } from '../../protocol/domain/internal-topics.ts'
import { jobTubes } from '../../protocol/apis/jobs.ts'
import { BrokerError, check } from '../errors/broker-error.ts'
import { RingMQError } from '../errors/error.ts'
import { ClosedError, ConnectionError } from '../errors/connection-error.ts'
import type { Cluster, PartitionInfo } from '../cluster/cluster.ts'
import { requestExtension } from '../cluster/extension-apis.ts'

export const jobsFeature = 'job queue'

const checkMs = 1000
const noLeader = -1
/** An election or a restart takes less than this, so only a longer loss of the leader is worth a report. */
const quietOutageMs = 5000

interface Watched {
  /** The broker that the request was sent to, or {@link noLeader} for a leader lookup. */
  readonly node: number
  readonly fail: (error: Error) => void
  /** Whether the request was already in flight at the previous check. */
  isSlow: boolean
}

/** @throws BrokerError  LEADER_NOT_AVAILABLE in place of a timeout, which would cast doubt on the caller's request */
async function createQueue (pool: Cluster): Promise<void> {
  const connection = await pool.any()
  try {
    const { errorCode, errorMessage } = await requestExtension(connection, jobTubes, {}, jobsFeature)
    check(errorCode, errorMessage)
  } catch (error) {
    if (!(error instanceof RingMQError) || !['TIMEOUT', 'REQUEST_TIMED_OUT', 'NOT_CONTROLLER'].includes(error.code)) {
      throw error
    }
    throw new BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, `the job queue is still being created: ${error.message}`)
  }
}

export class JobLeader {
  /** Whether the latest request has got a connection to the leader. */
  isConnected = false
  onConnectionFailed: ((error: ConnectionError) => void) | undefined
  /** When the connection was lost. The first failure is reported at once if there has never been one. */
  #lostAtMs = -Infinity
  readonly #cluster: Cluster
  /** The latest metadata of the queue's partition that named a leader. */
  #partition: PartitionInfo | undefined
  #node = noLeader
  /** The lookup in flight on each pool of connections. They are apart, because a quota may hold one of them up. */
  readonly #finding = new Map<Cluster, Promise<number>>()
  readonly #watched = new Set<Watched>()
  /** The replicas that were asked for the current leader and have not responded yet. */
  readonly #inFlight = new Set<number>()
  #checks = 0
  #isClosed = false
  #timer: NodeJS.Timeout | undefined

  constructor (cluster: Cluster) {
    this.#cluster = cluster
  }

  get clusterId (): string | null {
    return this.#cluster.id
  }

  /** Returns the node id of the leader. @throws BrokerError  LEADER_NOT_AVAILABLE */
  async find (pool: Cluster): Promise<number> {
    if (this.#isClosed) throw new ClosedError()
    if (this.#node !== noLeader) return this.#node
    if (!this.#finding.has(pool)) {
      this.#finding.set(pool, this.watch(noLeader, this.#lookUp(pool)).finally(() => this.#finding.delete(pool)))
    }
    return await this.#finding.get(pool)!
  }

  /** Whether requests go to this broker, as far as the client knows. */
  isAt (node: number): boolean {
    return node === this.#node && !this.#isClosed
  }

  /** Takes note that a request has failed before it had a connection to the leader. */
  unreached (error: unknown): void {
    const nowMs = systemClock.monotonicMs()
    if (this.isConnected) this.#lostAtMs = nowMs
    this.isConnected = false
    if (error instanceof ConnectionError && nowMs - this.#lostAtMs >= quietOutageMs) this.onConnectionFailed?.(error)
  }

  /** Forgets the cached leader after a request to it failed, so that the next request looks it up again. */
  invalidate (node: number, pool: Cluster): void {
    if (node === this.#node) this.#node = noLeader
    pool.distrustLeaders(jobsTopic.name)
  }

  /**
   * Settles as `step` does, unless a broker other than `node` becomes the leader first.
   * @throws BrokerError  REQUEST_TIMED_OUT after a leader change; the step may have taken effect
   */
  async watch<T> (node: number, step: Promise<T>): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const watched = { node, fail: reject, isSlow: false }
    this.#watched.add(watched)
    this.#timer ??= realTimers.setInterval(() => this.#check(), checkMs).unref()
    step.then(resolve, reject)
    if (this.#isClosed) reject(new ClosedError())
    try {
      return await promise
    } finally {
      this.#watched.delete(watched)
    }
  }

  /** Fails the requests in flight and all later ones. */
  close (): void {
    this.#isClosed = true
    realTimers.clearInterval(this.#timer)
    for (const { fail } of this.#watched) fail(new ClosedError())
  }

  async #lookUp (pool: Cluster): Promise<number> {
    const [topic] = await pool.existingTopics([jobsTopic.name])
    const partition = topic?.partitions[0]
    if (partition !== undefined && partition.leader !== noLeader) return this.#follow(partition)
    // The queue's topic does not exist yet. Any job request to any broker creates it, so send a harmless one.
    if (topic === undefined) await createQueue(pool)
    pool.distrustLeaders(jobsTopic.name)
    throw new BrokerError(ErrorCode.LEADER_NOT_AVAILABLE, 'no broker leads the job queue')
  }

  #follow (partition: PartitionInfo): number {
    this.#partition = partition
    return (this.#node = partition.leader)
  }

  #check (): void {
    if (this.#watched.size === 0) {
      realTimers.clearInterval(this.#timer)
      this.#timer = undefined
      return
    }
    const slow = [...this.#watched].filter(({ isSlow }) => isSlow)
    for (const watched of this.#watched) watched.isSlow = true
    const others = this.#partition?.replicas.filter(node => node !== this.#node && !this.#inFlight.has(node)) ?? []
    if (slow.length === 0 || others.length === 0) return
    const node = others[this.#checks++ % others.length]!
    this.#inFlight.add(node)
    // Ignore a failed probe: it says nothing about the leader, and the slow requests time out by themselves.
    this.#probeReplica(node).catch(() => {}).finally(() => this.#inFlight.delete(node))
  }

  async #probeReplica (node: number): Promise<void> {
    const [topic] = await this.#cluster.existingTopics([jobsTopic.name], await this.#cluster.to(node))
    const partition = topic?.partitions[0]
    if (partition === undefined || partition.leader === noLeader) return
    if (partition.leaderEpoch < this.#partition!.leaderEpoch) return
    const leader = this.#follow(partition)
    // Fail only the slow requests to a former leader. After a clean handover it will still answer the recent ones.
    for (const { node, isSlow, fail } of this.#watched) {
      if (!isSlow || node === leader) continue
      fail(
        new BrokerError(ErrorCode.REQUEST_TIMED_OUT, `the request timed out; broker ${leader} now leads the job queue`)
      )
    }
  }
}
