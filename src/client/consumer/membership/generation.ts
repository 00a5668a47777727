/**
 * The partitions of a member from one join to the next. With the classic protocol, each rebalance ends the generation.
 * With the consumer protocol it lasts until the member is fenced, and single partitions come and go:
 *
 * ```
 *  assign: in the target -> take: owned -> assign: no longer in the target -> drop: free for another member
 * ```
 */
import type { TopicIds } from '../../cluster/topic-ids.ts'
import { BrokerError } from '../../errors/broker-error.ts'
import { RingMQError } from '../../errors/error.ts'
import { FetchedEpochs } from '../../reader/fetched-epochs.ts'
import type { AssignedPartition } from '../assignment.ts'
import { partitionName } from '../finished-offsets.ts'
import { Changes } from './changes.ts'

export interface MemberName {
  readonly group: string
  readonly memberId: string
  readonly instanceId: string | undefined
  readonly generation: number
}

/** The heartbeats that keep a generation alive. */
interface Session {
  readonly over: AbortSignal
  readonly lost: AbortSignal
  /** Sends a heartbeat at once, and resolves when it has ended. Only the consumer protocol has a use for that. */
  renew?(): Promise<void>
}

/** The errors for an outdated epoch, in a transaction and outside one. */
const epochErrors = ['ILLEGAL_GENERATION', 'STALE_MEMBER_EPOCH']
const generationErrors = [...epochErrors, 'REBALANCE_IN_PROGRESS', 'UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH']

/** Whether an error means that the member has lost its partitions, or is about to. */
export const isGenerationError = (error: unknown): error is BrokerError =>
  error instanceof BrokerError && generationErrors.includes(error.code)

export const notAssigned = ({ topic, partition }: AssignedPartition): RingMQError =>
  new RingMQError('NOT_ASSIGNED', `partition ${partition} of ${topic} is not assigned to this consumer`)

export class Generation implements MemberName {
  readonly group: string
  readonly memberId: string
  readonly instanceId: string | undefined
  /** The generation id of the classic protocol, or the latest member epoch. */
  generation: number
  /** The ids that the topics had when they were assigned. Offsets refer to these, even if a topic is recreated. */
  readonly topicIds = new Map<string, string>()
  /** Each topic's partition count when the group began to read it. Commits store it; see `first-partitions.ts`. */
  readonly firstCounts = new Map<string, number>()
  /** The leader epochs that fetches and commits name with their offsets. */
  readonly leaderEpochs = new FetchedEpochs()
  /** Aborted as soon as the member has to rejoin. */
  readonly over: AbortSignal
  /** Aborted when the group has moved on without this member, and so rejects its commits. */
  readonly lost: AbortSignal
  readonly targetChanges = new Changes()
  readonly #session: Session
  readonly #owned = new Map<string, AssignedPartition & { readonly since: number }>()
  #target = new Map<string, AssignedPartition>()
  #version = 0

  constructor ({ group, memberId, instanceId, generation }: MemberName, session: Session) {
    this.group = group
    this.memberId = memberId
    this.instanceId = instanceId
    this.generation = generation
    this.over = session.over
    this.lost = session.lost
    this.#session = session
  }

  /** Rises whenever the member takes partitions. */
  get version (): number {
    return this.#version
  }

  get owned (): AssignedPartition[] {
    return Array.from(this.#owned.values(), ({ topic, partition }) => ({ topic, partition }))
  }

  /** The partitions that the member has yet to take. */
  get gained (): AssignedPartition[] {
    return [...this.#target.values()].filter(one => !this.owns(one))
  }

  /** The partitions that the member has yet to drop. */
  get revoked (): AssignedPartition[] {
    return this.owned.filter(one => !this.keeps(one))
  }

  /** Whether the member has owned the partition ever since that {@link version}. */
  owns (partition: AssignedPartition, version = this.#version): boolean {
    return (this.#owned.get(partitionName(partition))?.since ?? Infinity) <= version
  }

  /** Like {@link owns}, but false once the partition is being revoked. */
  keeps (partition: AssignedPartition, version?: number): boolean {
    return this.owns(partition, version) && this.isInTarget(partition)
  }

  isInTarget (partition: AssignedPartition): boolean {
    return this.#target.has(partitionName(partition))
  }

  assign (target: readonly AssignedPartition[], topicIds: TopicIds): void {
    this.#target = new Map(target.map(one => [partitionName(one), one]))
    for (const [topic, id] of topicIds) this.topicIds.set(topic, id)
    this.#forgetUnusedTopics()
    this.targetChanges.announce()
  }

  take (partitions: readonly AssignedPartition[]): void {
    const since = ++this.#version
    for (const one of partitions) this.#owned.set(partitionName(one), { ...one, since })
  }

  drop (partitions: readonly AssignedPartition[]): void {
    for (const one of partitions) this.#owned.delete(partitionName(one))
    this.#forgetUnusedTopics()
    this.#session.renew?.()
  }

  #forgetUnusedTopics (): void {
    const used = new Set([...this.#owned.values(), ...this.#target.values()].map(({ topic }) => topic))
    for (const map of [this.topicIds, this.firstCounts]) {
      for (const topic of map.keys()) if (!used.has(topic)) map.delete(topic)
    }
  }

  /**
   * Runs a commit with the member's epoch, and repeats it if a heartbeat has overtaken it. A coordinator accepts the
   * current epoch for any partition, so the member itself must check that it still owns these.
   */
  async withEpoch (partitions: readonly AssignedPartition[], commit: (epoch: number) => Promise<void>): Promise<void> {
    if (this.#session.renew === undefined) return await commit(this.generation)
    const version = this.#version
    for (;;) {
      const gone = partitions.find(one => !this.owns(one, version))
      if (gone !== undefined) throw notAssigned(gone)
      const epoch = this.generation
      try {
        return await commit(epoch)
      } catch (error) {
        if (!(error instanceof BrokerError && epochErrors.includes(error.code))) throw error
        await this.#session.renew()
        if (this.generation === epoch) throw error
      }
    }
  }
}
