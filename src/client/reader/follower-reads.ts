/**
 * Decides when a partition is read from a follower (KIP-392). A fetch names the client's rack, and the leader redirects
 * it to an in-sync replica there.
 *
 * | event | how the client notices | the partition is then read from |
 * |---|---|---|
 * | the follower dies, freezes, or loses the replica or the offset | the fetch fails | the leader, for a minute |
 * | the follower lags | its end is below the leader's end at an earlier check | the leader, for a minute |
 * | the leader is deposed, and keeps serving as a follower | a check finds another leader | that leader's choice |
 *
 * The client checks the leader periodically, because a lagging follower looks like a partition with no new messages.
 */
import { systemClock } from '../../base/clock.ts'
import type { Cluster, TopicInfo } from '../cluster/cluster.ts'
import type { Isolation } from '../cluster/isolation.ts'
import type { AssignedPartition } from '../consumer/assignment.ts'

const checkMs = 2500
const stayAtLeaderMs = 60_000
/** The special timestamp with which ListOffsets asks for a partition's end offset. */
const endOffset = -1

interface Route {
  readonly isRedirected: boolean
  /** Until this time, fetches omit the rack, so that the leader returns records instead of redirecting again. */
  readonly staysUntilMs: number
  /** The leader and its end offset at the last check. */
  leader?: number
  leaderEnd?: number | undefined
  /** The leader's end offset at the second-to-last check. A follower that has not reached it counts as lagging. */
  dueEnd?: number | undefined
}

export class FollowerReads {
  readonly #cluster: Cluster
  readonly #rack: string
  readonly #isolation: Isolation
  /**
   * Where each partition is read from. Switching brokers creates a new `Route`, so that a lag check that is still
   * running updates only the old object.
   */
  readonly #routes = new Map<AssignedPartition, Route>()
  #checkAtMs = systemClock.monotonicMs() + checkMs

  constructor (cluster: Cluster, rack: string, isolation: Isolation) {
    this.#cluster = cluster
    this.#rack = rack
    this.#isolation = isolation
  }

  /** Returns the rack to send in a fetch, or '' to keep reading from the leader. Starts a lag check if one is due. */
  beginFetch (partitions: readonly AssignedPartition[]): string {
    const nowMs = systemClock.monotonicMs()
    if (nowMs >= this.#checkAtMs) this.#check()
    const routes = partitions.map(partition => this.#routes.get(partition)!)
    const isNamed = routes.some(route => route.isRedirected) || routes.every(route => route.staysUntilMs <= nowMs)
    return isNamed ? this.#rack : ''
  }

  isRedirected (partition: AssignedPartition): boolean {
    return this.#routes.get(partition)!.isRedirected
  }

  /** Records a switch of brokers. The partition is now read from a follower if `isRedirected`, else from the leader. */
  moved (partition: AssignedPartition, isRedirected: boolean): void {
    const before = this.#routes.get(partition)
    const staysUntilMs = before?.isRedirected ? systemClock.monotonicMs() + stayAtLeaderMs : before?.staysUntilMs ?? 0
    this.#routes.set(partition, { isRedirected, staysUntilMs })
  }

  /** Whether the broker that has reported this end offset is a follower that lags, or a former leader. */
  isOutdated (partition: AssignedPartition, node: number, readableEnd: number): boolean {
    const { isRedirected, leader = node, dueEnd = 0 } = this.#routes.get(partition)!
    return isRedirected ? readableEnd < dueEnd : leader !== node
  }

  /** Looks up the leaders and their end offsets. Errors are ignored: an unreachable leader cannot be read anyway. */
  async #check (): Promise<void> {
    this.#checkAtMs = Infinity
    for (const route of this.#routes.values()) route.dueEnd = route.leaderEnd
    const byTopic = Map.groupBy(this.#routes, ([{ topic }]) => topic)
    const topics = await this.#cluster.existingTopics([...byTopic.keys()]).catch(() => [])
    await Promise.allSettled(topics.map(async topic => await this.#checkTopic(topic, byTopic.get(topic.name)!)))
    this.#checkAtMs = systemClock.monotonicMs() + checkMs
  }

  forget (partition: AssignedPartition): void {
    this.#routes.delete(partition)
  }

  async #checkTopic (topic: TopicInfo, routes: ReadonlyArray<[AssignedPartition, Route]>): Promise<void> {
    const redirected = new Map<number, Route>()
    for (const [{ partition }, route] of routes) {
      const leader = topic.partitions[partition]?.leader ?? -1
      if (leader < 0) continue
      route.leader = leader
      if (route.isRedirected) redirected.set(partition, route)
    }
    const ends = await this.#cluster.offsetsAt(topic, [...redirected.keys()], endOffset, this.#isolation)
    for (const [partition, route] of redirected) route.leaderEnd = ends.get(partition)
  }
}
