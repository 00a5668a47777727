/**
 * Addresses of single threads. Clients see each thread of a broker as one more broker, which leads the partitions that run there, so they connect
 * to the right thread and no request has to hop.
 *
 * ```
 *  id 1        the broker's port   any thread: the first connection, groups, transactions, the controller; it holds the replicas
 *  id 1000001  thread 0's port     produces and fetches of the partitions on thread 0
 *  id 2000001  thread 1's port     …
 * ```
 * Only Metadata and its hints, by which clients find leaders, name threads. What tools read (DescribeCluster, replicas) names brokers.
 */
import { type BrokerImage, noActor, type PartitionImage } from '../../actors/controller/messages.ts'
import type { ActorId } from '../../base/domain/ids.ts'
import { threadNodeId } from '../../base/domain/thread-node.ts'
import type { MetadataCache } from '../gateway/metadata-cache.ts'

export type ClientNode = Pick<BrokerImage, 'host' | 'port' | 'rack'> & { readonly nodeId: number }

export class ThreadAddresses {
  readonly #self: number
  readonly #threadOf: (actor: ActorId) => number

  /**
   * @param self      the thread that these answers come from
   * @param threadOf  where an actor of this broker runs at this moment
   */
  constructor (self: number, threadOf: (actor: ActorId) => number) {
    this.#self = self
    this.#threadOf = threadOf
  }

  /** The threads of all brokers, as far as they have addresses: clients know only those nodes that the newest answer names. */
  nodes ({ live }: MetadataCache): ClientNode[] {
    return live.flatMap(({ nodeId, host, rack, threadPorts = [] }) =>
      threadPorts.map((port, thread) => ({ nodeId: threadNodeId(nodeId, thread), host, port, rack }))
    )
  }

  /** The id under which clients find a partition's leader. Undefined: its thread is not known, or has no address. */
  leaderOf (partition: PartitionImage, metadata: MetadataCache): number | undefined {
    const { leader, actor } = partition
    const thread = leader === metadata.cluster.self && actor !== noActor ? this.#threadOf(actor) : partition.thread
    return thread === undefined || metadata.broker(leader)?.threadPorts?.[thread] === undefined
      ? undefined
      : threadNodeId(leader, thread)
  }

  /** Whether the partition's actor runs on this thread. */
  isHere (actor: ActorId): boolean {
    return this.#threadOf(actor) === this.#self
  }
}
