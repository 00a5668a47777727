/**
 * Adds a partition's current leader to the error for a client that contacted the wrong broker. The client can then go
 * to the leader without a Metadata request. A hint from stale metadata does no harm, because clients ignore a hint with
 * an older epoch than their own.
 *
 * Source: KIP-951.
 */
import { noActor, noNode, type PartitionImage } from '../../../../actors/controller/messages.ts'
import type { ListenerConfig } from '../../../../config/listeners.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { NodeId } from '../../../../base/ids.ts'
import type { MetadataCache } from '../../../gateway/metadata-cache.ts'
import { onListener } from '../../listener-addresses.ts'
import type { RequestContext } from '../../request-context.ts'
import type { ClientNode, ThreadAddresses } from '../../thread-addresses.ts'

export interface Leader {
  readonly leaderId: number
  readonly leaderEpoch: number
}

export class LeaderHints {
  readonly #metadata: MetadataCache
  readonly #threads: ThreadAddresses | undefined
  readonly #listener: ListenerConfig
  readonly #nodes = new Map<number, ClientNode>()

  constructor ({ metadata, options }: Pick<RequestContext, 'metadata' | 'options'>, listener: ListenerConfig) {
    this.#listener = listener
    this.#metadata = metadata
    this.#threads = options.threads
  }

  /**
   * Returns the leader to use after this error, or null if the error is not about leadership or the leader is unknown.
   */
  of (errorCode: number, partition: PartitionImage | undefined): Leader | null {
    if (errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER && errorCode !== ErrorCode.FENCED_LEADER_EPOCH) return null
    if (partition === undefined || partition.leader === noNode) return null
    const node = this.#otherThread(partition) ?? this.#broker(errorCode, partition.leader)
    if (node === undefined) return null
    this.#nodes.set(node.nodeId, node)
    return { leaderId: node.nodeId, leaderEpoch: partition.term }
  }

  #broker (errorCode: number, leader: NodeId): ClientNode | undefined {
    // The metadata names this broker as leader, but the partition has just denied that, so a hint would be wrong.
    if (errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER && leader === this.#metadata.cluster.self) return undefined
    const broker = onListener(this.#metadata.broker(leader), this.#listener)
    return broker?.fenced === false ? broker : undefined
  }

  /** Returns the thread that runs the partition, if it has its own address and is not this thread. */
  #otherThread (partition: PartitionImage): ClientNode | undefined {
    const isOwn = partition.leader === this.#metadata.cluster.self
    // A partition without an actor has left this broker, and the metadata does not have its new leader yet.
    if (isOwn && (partition.actor === noActor || this.#threads?.isHere(partition.actor) === true)) return undefined
    const id = this.#threads?.leaderOf(partition, this.#metadata, this.#listener)
    return id === undefined
      ? undefined
      : this.#threads!.nodes(this.#metadata, this.#listener).find(({ nodeId }) => nodeId === id)
  }

  /** The addresses of all leaders in the hints. */
  get endpoints (): Array<{ nodeId: number, host: string, port: number, rack: string | null }> {
    return [...this.#nodes.values()].map(({ nodeId, host, port, rack }) => ({ nodeId, host, port, rack }))
  }
}
