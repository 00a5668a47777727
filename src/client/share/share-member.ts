/**
 * Keeps a consumer in its share group. Membership only tells it which partitions to fetch from. Locks decide who may
 * process a message, so a member that the group has removed simply joins again, and its handlers continue.
 */
import { cryptoRandom, uuidHex } from '../../base/prng.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { shareGroupHeartbeat } from '../../protocol/apis/share-group-heartbeat.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { Coordinator } from '../cluster/coordinator.ts'
import { defaultRetries } from '../consumer/consumer-options.ts'
import { FailurePolicy } from '../consumer/failure-policy.ts'
import { BrokerError, check } from '../errors/broker-error.ts'
import { RingMQError, shown } from '../errors/error.ts'
import { sleep } from '../timers.ts'

/** The fields that identify a member in its requests. */
export interface MemberName {
  readonly groupId: string
  readonly memberId: string
}

export type ShareAssignment = ReadonlyArray<{ readonly topicId: string, readonly partitions: readonly number[] }>

const [joinEpoch, leaveEpoch] = [0, -1]
/** A member learns only from a heartbeat that it has to take over the partitions of one that has left. */
const intervalMsMax = 1000

export function nameTaken (group: string, options?: ErrorOptions): RingMQError {
  const message = `group ${shown(group)} is a consumer group: give the share group another name`
  return new RingMQError('INCONSISTENT_GROUP_PROTOCOL', message, options)
}

export class ShareMember {
  readonly name: MemberName
  readonly #cluster: Cluster
  readonly #coordinator: Coordinator
  readonly #topics: readonly string[]
  readonly #onAssigned: (assignment: ShareAssignment) => void
  readonly #prepare: () => Promise<void>
  readonly #left = new AbortController()
  #epoch = joinEpoch
  #intervalMs = 0
  #stop: AbortSignal | undefined

  /** @param prepare  awaited before each heartbeat, once it is known which cluster the connection leads to */
  constructor (
    cluster: Cluster,
    group: string,
    topics: readonly string[],
    onAssigned: (assignment: ShareAssignment) => void,
    prepare: () => Promise<void>
  ) {
    this.name = { groupId: group, memberId: uuidHex(cryptoRandom) }
    this.#cluster = cluster
    this.#coordinator = new Coordinator(cluster, 'group', group)
    this.#topics = topics
    this.#onAssigned = onAssigned
    this.#prepare = prepare
  }

  /**
   * Sends heartbeats until {@link leave} is called. It waits out outages, and rejects if the group refuses it.
   * @param stop  aborted when the consumer fetches no more, so that the member gives up its partitions
   */
  async stay (onError: (error: unknown) => void, stop: AbortSignal): Promise<void> {
    this.#stop = stop
    const { signal: left } = this.#left
    const failures = new FailurePolicy({ retries: defaultRetries, onError })
    while (!left.aborted) {
      try {
        await this.#coordinator.request(this.#beat)
        failures.succeeded()
        await sleep(this.#intervalMs, left)
      } catch (error) {
        if (error instanceof BrokerError && error.code === 'GROUP_ID_NOT_FOUND') {
          throw nameTaken(this.name.groupId, { cause: error })
        }
        if (!left.aborted) await failures.after(error, left)
      }
    }
  }

  /** Leaves the group. If that fails, the group removes the member when its session ends. */
  async leave (): Promise<void> {
    this.#left.abort()
    await this.#coordinator.request(this.#beat).catch(() => {})
  }

  readonly #beat = async (connection: Connection): Promise<void> => {
    if (!this.#left.signal.aborted) await this.#prepare()
    // Repeating the subscription makes the coordinator repeat the assignment, so a lost response does no harm.
    // A stopping member still subscribes, so that a new leader can open the share state for its acknowledgements.
    const response = await connection.request(shareGroupHeartbeat, 1, {
      ...this.name,
      memberEpoch: this.#left.signal.aborted ? leaveEpoch : this.#epoch,
      subscribedTopicNames: this.#topics,
      isStopping: this.#stop?.aborted === true
    })
    const { errorCode, errorMessage, assignment } = response
    const isRemoved = errorCode === ErrorCode.UNKNOWN_MEMBER_ID || errorCode === ErrorCode.FENCED_MEMBER_EPOCH
    if (isRemoved && this.#epoch !== joinEpoch) {
      this.#epoch = joinEpoch
      return await this.#beat(connection)
    }
    check(errorCode, errorMessage, { group: ['Read', this.name.groupId], user: this.#cluster.username })
    this.#epoch = response.memberEpoch
    this.#intervalMs = Math.min(response.heartbeatIntervalMs, intervalMsMax)
    if (assignment !== null) this.#onAssigned(assignment.topicPartitions)
  }
}
