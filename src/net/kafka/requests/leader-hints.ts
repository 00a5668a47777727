/**
 * Where a client that asked the wrong broker finds a partition's leader, told with the refusal: it goes there at once, instead of
 * asking for metadata first. A hint from an image that is behind does no harm: clients leave one with an older epoch than theirs alone.
 *
 * Source: KIP-951.
 */
import { noActor, noNode, type PartitionImage } from '../../../actors/controller/messages.ts'
import { ErrorCode } from '../../../base/domain/error-code.ts'
import type { NodeId } from '../../../base/domain/ids.ts'
import type { MetadataCache } from '../../gateway/metadata-cache.ts'
import type { RequestContext } from '../request-context.ts'
import type { ClientNode, ThreadAddresses } from '../thread-addresses.ts'

export interface Leader {
  readonly leaderId: number
  readonly leaderEpoch: number
}

/** The hints of one answer. */
export class LeaderHints {
  readonly #metadata: MetadataCache
  readonly #threads: ThreadAddresses | undefined
  readonly #nodes = new Map<number, ClientNode>()

  constructor ({ metadata, options }: Pick<RequestContext, 'metadata' | 'options'>) {
    this.#metadata = metadata
    this.#threads = options.threads
  }

  /** The leader to go to after this error; null where it is none of the leader's, or the leader is not known here. */
  of (errorCode: number, partition: PartitionImage | undefined): Leader | null {
    if (errorCode !== ErrorCode.NOT_LEADER_OR_FOLLOWER && errorCode !== ErrorCode.FENCED_LEADER_EPOCH) return null
    if (partition === undefined || partition.leader === noNode) return null
    const node = this.#otherThread(partition) ?? this.#broker(errorCode, partition.leader)
    if (node === undefined) return null
    this.#nodes.set(node.nodeId, node)
    return { leaderId: node.nodeId, leaderEpoch: partition.term }
  }

  #broker (errorCode: number, leader: NodeId): ClientNode | undefined {
    // The partition here has just said that it does not lead: the image has yet to learn of it.
    if (errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER && leader === this.#metadata.cluster.self) return undefined
    const broker = this.#metadata.broker(leader)
    return broker?.fenced === false ? broker : undefined
  }

  /** The thread that runs the partition, if clients can go there and it is not this one. */
  #otherThread (partition: PartitionImage): ClientNode | undefined {
    const isOwn = partition.leader === this.#metadata.cluster.self
    // Without an actor it has left this broker, and the image has yet to learn who leads.
    if (isOwn && (partition.actor === noActor || this.#threads?.isHere(partition.actor) === true)) return undefined
    const id = this.#threads?.leaderOf(partition, this.#metadata)
    return id === undefined ? undefined : this.#threads!.nodes(this.#metadata).find(({ nodeId }) => nodeId === id)
  }

  /** The addresses of all leaders that were named. */
  get endpoints (): Array<{ nodeId: number, host: string, port: number, rack: string | null }> {
    return [...this.#nodes.values()].map(({ nodeId, host, port, rack }) => ({ nodeId, host, port, rack }))
  }
}
