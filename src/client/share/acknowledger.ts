/**
 * Sends acknowledgements and renewals, and repeats them at the next leader. Those of one event loop turn share a
 * request to each leader. They have their own connections, so that they do not queue behind a fetch that waits.
 */
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { shareAcknowledge } from '../../protocol/apis/share-acknowledge.ts'
import { AcknowledgeType, ShareSessionEpoch } from '../../protocol/group-fields.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { isRetriable } from '../deadlines.ts'
import { check, topicError } from '../errors/broker-error.ts'
import { ClusterChangedError } from '../errors/cluster-changed-error.ts'
import type { LockHolders } from './lock-holders.ts'
import type { MemberName } from './share-member.ts'
import { byTopicId, noLeader, type SharePartition, type SharePartitions } from './share-partitions.ts'

/** A lock lasts for at least `lockMs` after the request that has acquired or renewed it was sent. */
export interface Lease {
  readonly holder: MemberName
  readonly sentAtMs: number
  /** The same moment by the wall clock, which also advances while the machine is suspended. */
  readonly sentAtWallMs: number
  readonly lockMs: number
}

export interface Acknowledgement {
  /** The cluster that granted the lock. In a restored one, the offset may belong to another message. */
  readonly clusterId: string | null
  readonly holder: MemberName
  readonly partition: SharePartition
  readonly offset: number
  readonly type: AcknowledgeType
  /** Why a released message has failed. */
  readonly error: string | undefined
  /** The monotonic time until which a message that is released or given back waits. A repeat sends only the rest. */
  readonly dueMs: number | undefined
  /** Whether an earlier attempt to send it may have taken effect. */
  isRepeated: boolean
  /** If set, it is not sent again. */
  isWithdrawn: boolean
}

/** The leader's confirmation or refusal, or undefined after a withdrawal, a topic's deletion or the consumer's end. */
type Outcome = Lease | Error | undefined

/** Any epoch that neither opens nor closes a share session. RingMQ needs no session for acknowledgements. */
const anyEpoch = 1

export class Acknowledger {
  readonly #cluster: Cluster
  readonly #holders: LockHolders
  readonly #partitions: SharePartitions
  /** At most a renewal and a final acknowledgement for each lock. */
  readonly #pending = new Map<Acknowledgement, (outcome: Outcome) => void>()
  readonly #unsent: Acknowledgement[] = []

  constructor (cluster: Cluster, holders: LockHolders, partitions: SharePartitions) {
    this.#cluster = cluster
    this.#holders = holders
    this.#partitions = partitions
  }

  get clusterId (): string | null {
    return this.#cluster.id
  }

  /** Waits out outages of any length. It never rejects. */
  send (acknowledgement: Acknowledgement): Promise<Outcome> {
    this.#queue(acknowledgement)
    return new Promise(resolve => this.#pending.set(acknowledgement, resolve))
  }

  /** Releases the locks of fetches whose responses were lost. It ends all other locks in those partitions too. */
  async releaseUnknown (): Promise<void> {
    const affected = this.#partitions.all.filter(({ unansweredFetches }) => unansweredFetches > 0)
    await Promise.allSettled(Array.from(Map.groupBy(affected, ({ leader }) => leader), async ([node, led]) => {
      const request = { shareSessionEpoch: ShareSessionEpoch.close, topics: byTopicId(led) }
      const leader = await this.#cluster.to(node)
      await Promise.all(this.#holders.recent.map(each => leader.request(shareAcknowledge, 2, { ...each, ...request })))
    }))
  }

  #queue (acknowledgement: Acknowledgement): void {
    if (this.#unsent.push(acknowledgement) === 1) realTimers.setImmediate(() => this.#flush())
  }

  #flush (): void {
    const byLeader = Map.groupBy(
      this.#unsent.splice(0).sort((a, b) => a.offset - b.offset),
      ({ partition, isWithdrawn }) =>
        isWithdrawn || partition.isDeleted || this.#cluster.closed.aborted ? undefined : partition.leader
    )
    for (const [node, batch] of byLeader) {
      if (node === undefined) this.#end(batch, undefined)
      else if (node === noLeader) this.#repeat(batch)
      else Map.groupBy(batch, ({ holder }) => holder).forEach(same => this.#request(node, same))
    }
  }

  async #request (node: number, batch: readonly Acknowledgement[]): Promise<void> {
    const { holder } = batch[0]!
    const byPartition = Map.groupBy(batch, ({ partition }) => partition)
    const { username: user } = this.#cluster
    const [sentAtMs, sentAtWallMs] = [systemClock.monotonicMs(), systemClock.wallMs()]
    try {
      const leader = await this.#cluster.to(node)
      if (batch.some(({ clusterId }) => clusterId !== this.clusterId)) {
        for (const each of batch) {
          if (each.clusterId === this.clusterId) this.#queue(each)
          else this.#end([each], new ClusterChangedError(each.clusterId, this.clusterId))
        }
        return
      }
      const response = await leader.request(shareAcknowledge, 2, {
        ...holder,
        shareSessionEpoch: anyEpoch,
        isRenewAck: batch.some(({ type }) => type === AcknowledgeType.renew),
        topics: byTopicId(byPartition.keys(), each => ({ acknowledgementBatches: rangesOf(byPartition.get(each)!) })),
        failures: batch.filter(({ error }) => error !== undefined).map(failureOf),
        waits: batch.filter(({ dueMs }) => dueMs !== undefined).map(waitOf)
      })
      check(response.errorCode, response.errorMessage, { group: ['Read', holder.groupId], user })
      const lease = { holder, sentAtMs, sentAtWallMs, lockMs: response.acquisitionLockTimeoutMs }
      for (const [{ topic, topicId, partition }, same] of byPartition) {
        const results = response.topics.find(each => each.topicId === topicId)?.partitions
        const { errorCode = ErrorCode.UNKNOWN_SERVER_ERROR } = results?.find(({ index }) => index === partition) ?? {}
        if (errorCode === ErrorCode.NONE) this.#end(same, lease)
        else this.#fail(node, same, topicError(topic, errorCode, null, 'Read', user))
      }
    } catch (error) {
      this.#holders.retire(holder)
      if (this.#cluster.closed.aborted) this.#end(batch, undefined)
      else this.#fail(node, batch, error as Error)
    }
  }

  #fail (node: number, batch: readonly Acknowledgement[], error: Error): void {
    if (isRetriable(error)) {
      this.#partitions.suspend(batch.map(({ partition }) => partition), error)
      this.#repeat(batch)
    } else if (batch.length === 1) this.#end(batch, error)
    else {
      // One lost lock fails the whole partition. At most its accepts and rejects apply, and those can be repeated.
      this.#request(node, batch.slice(0, batch.length >> 1))
      this.#request(node, batch.slice(batch.length >> 1))
    }
  }

  async #repeat (batch: readonly Acknowledgement[]): Promise<void> {
    await this.#partitions.refresh()
    for (const acknowledgement of batch) {
      acknowledgement.isRepeated = true
      this.#queue(acknowledgement)
    }
  }

  #end (batch: readonly Acknowledgement[], outcome: Outcome): void {
    for (const acknowledgement of batch) {
      this.#pending.get(acknowledgement)!(outcome)
      this.#pending.delete(acknowledgement)
    }
  }
}

const failureOf = ({ partition: { topicId, partition }, offset, error }: Acknowledgement) => ({
  topicId,
  index: partition,
  offset,
  error: error!
})

const waitOf = ({ partition: { topicId, partition }, offset, dueMs }: Acknowledgement) => ({
  topicId,
  index: partition,
  offset,
  waitMs: Math.max(0, Math.ceil(dueMs! - systemClock.monotonicMs()))
})

interface Range {
  readonly firstOffset: number
  lastOffset: number
  readonly acknowledgeTypes: readonly AcknowledgeType[]
}

function rangesOf (ascending: readonly Acknowledgement[]): Range[] {
  const ranges: Range[] = []
  for (const { offset, type } of ascending) {
    const last = ranges.at(-1)
    if (last?.lastOffset === offset - 1 && last.acknowledgeTypes[0] === type) last.lastOffset = offset
    else ranges.push({ firstOffset: offset, lastOffset: offset, acknowledgeTypes: [type] })
  }
  return ranges
}
