/** Finds a partition's leader in this broker's metadata, which may be stale. The receiver checks that it leads. */
import { noActor, noNode, type TopicImage } from '../../actors/controller/messages.ts'
import { type ActorId, groupOf, type MemberId, type RaftGroupKey } from '../../base/ids.ts'
import type { MetadataCache } from './metadata-cache.ts'
import type { ActorRequest } from './actor-request.ts'

/** Where to reach a partition's leader: an actor id if the leader is local, otherwise a broker and a Raft group. */
export type Leader = ActorId | { readonly to: MemberId, readonly group: RaftGroupKey }

/** Returns undefined if the partition has no leader or does not exist. */
export function leaderOf (
  { cluster }: MetadataCache,
  topic: TopicImage | undefined,
  index: number
): Leader | undefined {
  const partition = topic?.partitions[index]
  if (topic === undefined || partition === undefined || partition.leader === noNode) return undefined
  if (partition.leader === cluster.self) return partition.actor === noActor ? undefined : partition.actor
  const broker = cluster.brokers.find(({ nodeId }) => nodeId === partition.leader)
  return broker === undefined ? undefined : { to: broker.member, group: groupOf(topic.id, index) }
}

/** Addresses a request so that it reaches the leader. @param links  this thread's links to other brokers */
export function addressTo (
  leader: Leader,
  links: ActorId,
  request: ActorRequest,
  waitMs: number
): { readonly target: ActorId, readonly request: ActorRequest } {
  return typeof leader === 'number'
    ? { target: leader, request }
    : { target: links, request: { kind: 'ask-partition', ...leader, body: request, waitMs } }
}
