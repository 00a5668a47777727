/**
 * Kafka's replication throttle: finds the quota for a replica that catches up, from the brokers' rates and the topic's
 * lists of throttled replicas. Leaders push batches, so they enforce the follower's rate too. The brokers that send to
 * one follower share its rate equally, and each of them counts the senders in its own copy of the metadata.
 */
import { noNode, type TopicImage } from '../../actors/controller/messages.ts'
import { rateOf, type Side, throttledReplicasName } from '../../config/replication-rates.ts'
import { listElements } from '../../config/setting-value.ts'
import type { MemberId, NodeId, TopicId } from '../../base/ids.ts'
import type { MetadataCache } from '../../net/gateway/metadata-cache.ts'
import { safeReplicas } from '../../protocol/domain/placement/risks.ts'
import type { Quota } from '../../replication/replica/catch-up/throttle.ts'
import type { SharedBuckets } from '../../runtime/threads/shared-buckets.ts'

/** The token bucket key for this broker's total rate as leader. The per-follower buckets use node ids, never 0. */
const leaderBucket = 0
/** The throttle for replicas that the controller adds by itself. It leaves most of a gigabit link to the clients. */
export const growthBytesPerSecond = 50_000_000

export class ReplicationQuotas {
  readonly #buckets: SharedBuckets
  readonly #metadata: () => MetadataCache | undefined
  /** Caches the parsed lists of throttled replicas. A change of settings replaces the key, so none gets stale. */
  readonly #lists = new WeakMap<TopicImage, Readonly<Record<Side, ReadonlySet<string>>>>()
  /** For each throttled follower, how many sending brokers share its rate limit. Cached until the metadata changes. */
  readonly #senders = new Map<NodeId, number>()
  #revision: object | undefined

  /** @param metadata  returns this thread's copy of the metadata, once it has one */
  constructor (buckets: SharedBuckets, metadata: () => MetadataCache | undefined) {
    this.#buckets = buckets
    this.#metadata = metadata
  }

  /** Returns the quota for a follower of a partition that this broker leads, or undefined if no rate applies. */
  of (topicId: TopicId, partition: number, member: MemberId): Quota | undefined {
    const metadata = this.#metadata()
    const configs = metadata?.cluster.brokerConfigs
    const topic = metadata?.byId(topicId)
    if (metadata === undefined || topic === undefined) return undefined
    if (configs === undefined && !topic.partitions[partition]?.adding.length) return undefined
    const { self, brokers } = metadata.cluster
    const follower = brokers.find(broker => broker.member === member)?.nodeId ?? noNode
    const rateFor = (side: Side, nodeId: NodeId): number => {
      const isListed = configs !== undefined && nodeId !== noNode && this.#isListed(topic, partition, side, nodeId)
      const listedRate = isListed ? rateOf(configs, nodeId, side) : undefined
      return Math.min(listedRate ?? Infinity, moveRate(metadata, topic, partition, follower))
    }
    const [sendRate, receiveRate] = [rateFor('leader', self), rateFor('follower', follower)]
    const quotas: Quota[] = []
    if (sendRate < Infinity) quotas.push(this.#buckets.bucket(leaderBucket, sendRate))
    if (receiveRate < Infinity) {
      quotas.push(this.#buckets.bucket(follower, receiveRate / this.#sendersTo(follower, metadata)))
    }
    return quotas.length === 0 ? undefined : allOf(quotas)
  }

  #isListed (topic: TopicImage, partition: number, side: Side, nodeId: NodeId): boolean {
    let lists = this.#lists.get(topic)
    if (lists === undefined) {
      const read = (side: Side): Set<string> => new Set(listElements(topic.config[throttledReplicasName(side)] ?? ''))
      this.#lists.set(topic, lists = { leader: read('leader'), follower: read('follower') })
    }
    return lists[side].has('*') || lists[side].has(`${partition}:${nodeId}`)
  }

  /** Counts the brokers that share `follower`'s rate limit: this one, and all that send it throttled catch-up data. */
  #sendersTo (follower: NodeId, metadata: MetadataCache): number {
    if (this.#revision !== metadata.revision) this.#senders.clear()
    this.#revision = metadata.revision
    const known = this.#senders.get(follower)
    if (known !== undefined) return known
    const senders = new Set([metadata.cluster.self])
    for (const topic of metadata.topics()) {
      for (const [partition, { leader, replicas, isr }] of topic.partitions.entries()) {
        const catchesUp = leader !== noNode && replicas.includes(follower) && !isr.includes(follower)
        if (!catchesUp) continue
        const isMoved = moveRate(metadata, topic, partition, follower) < Infinity
        if (isMoved || this.#isListed(topic, partition, 'follower', follower)) senders.add(leader)
      }
    }
    this.#senders.set(follower, senders.size)
    return senders.size
  }
}

/** Returns the throttle for both ends of a move: that of a running rebalance, that of a growth, or else Infinity. */
function moveRate ({ cluster }: MetadataCache, topic: TopicImage, partition: number, follower: NodeId): number {
  const image = topic.partitions[partition]
  if (image?.adding.includes(follower) !== true) return Infinity
  const { replicas, removing } = image
  const grows = topic.hasChosenReplicas === false && removing.length === 0 && replicas.length === safeReplicas
  return cluster.placement?.moveBytesPerSecond || (grows ? growthBytesPerSecond : Infinity)
}

function allOf (quotas: readonly Quota[]): Quota {
  return {
    isSpent: () => quotas.some(quota => quota.isSpent()),
    charge: bytes => {
      for (const quota of quotas) quota.charge(bytes)
    }
  }
}
