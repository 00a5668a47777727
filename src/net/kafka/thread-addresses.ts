/**
 * Gives each thread its own address. Clients see each thread of a broker as one more broker, which leads the partitions
 * that run on that thread. They therefore connect to the right thread, and no request has to cross threads.
 *
 * ```
 *  id 1        the broker's port   any thread: bootstrap, groups, transactions, the controller; listed as the replica
 *  id 1000001  thread 0's port     produces and fetches of the partitions on thread 0
 *  id 2000001  thread 1's port     …
 * ```
 * Threads appear only where clients look for leaders: in Metadata and leader hints. DescribeCluster and the replica
 * lists, which tools read, show real brokers.
 */
import { type BrokerImage, noActor, type PartitionImage } from '../../actors/controller/messages.ts'
import type { ListenerConfig } from '../../config/listeners.ts'
import type { ActorId } from '../../base/ids.ts'
import { threadNodeId } from '../../protocol/domain/thread-node.ts'
import type { MetadataCache } from '../gateway/metadata-cache.ts'
import { allOnListener, onListener } from './listener-addresses.ts'

export type ClientNode = Pick<BrokerImage, 'host' | 'port' | 'rack'> & { readonly nodeId: number }

export class ThreadAddresses {
  readonly #self: number
  readonly #threadOf: (actor: ActorId) => number

  /**
   * @param self      the index of this thread
   * @param threadOf  returns the thread on which a local actor currently runs
   */
  constructor (self: number, threadOf: (actor: ActorId) => number) {
    this.#self = self
    this.#threadOf = threadOf
  }

  /**
   * Returns the threads with their own address, of all live brokers. Clients forget any node that the latest Metadata
   * response omits.
   */
  nodes ({ live }: MetadataCache, listener: ListenerConfig): ClientNode[] {
    if (listener.hidesThreads === true) return []
    return allOnListener(live, listener).flatMap(({ nodeId, host, rack, threadPorts = [] }) =>
      threadPorts.map((port, thread) => ({ nodeId: threadNodeId(nodeId, thread), host, port, rack }))
    )
  }

  /**
   * Returns the node id of the thread that leads a partition, or undefined if the thread is unknown or has no address.
   */
  leaderOf (partition: PartitionImage, metadata: MetadataCache, listener: ListenerConfig): number | undefined {
    if (listener.hidesThreads === true) return undefined
    const { leader, actor } = partition
    const thread = leader === metadata.cluster.self && actor !== noActor ? this.#threadOf(actor) : partition.thread
    return thread === undefined || onListener(metadata.broker(leader), listener)?.threadPorts?.[thread] === undefined
      ? undefined
      : threadNodeId(leader, thread)
  }

  /** Whether the partition's actor runs on this thread. */
  isHere (actor: ActorId): boolean {
    return this.#threadOf(actor) === this.#self
  }
}
