/** Finds a partition's leader in this broker's metadata, which may be stale. The receiver checks that it leads. */
import { noActor, noNode, type TopicImage } from '../../actors/controller/messages.ts'
import { type ActorId, groupOf, type MemberId, type RaftGroupKey } from '../../base/ids.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { Reply } from '../../runtime/actor.ts'
import type { MetadataCache } from './metadata-cache.ts'
import {
  type ActorRequest,
  type AnswerTo,
  type BodyOf,
  isUndeliverable,
  type ReplyOf,
  type RequestKind
} from './actor-request.ts'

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

/** The part of the gateway that is needed to reach a leader. */
export interface LeaderCaller {
  readonly metadata: MetadataCache
  readonly links: ActorId
  callAsync(target: ActorId, request: ActorRequest, deadlineMs: number): Promise<Reply>
}

/** Like `Gateway.callAsync`, for a leader on any broker. */
export async function callLeader<Kind extends RequestKind> (
  gateway: LeaderCaller,
  leader: Leader,
  body: BodyOf<Kind>,
  waitMs: number
): Promise<AnswerTo<Kind>> {
  const { target, request } = addressTo(leader, gateway.links, body, waitMs)
  return await gateway.callAsync(target, request, waitMs) as AnswerTo<Kind>
}

/** Returns the reply of the partition's leader, or undefined if there is no leader, no reply, or an error in it. */
export async function askLeader<Kind extends RequestKind> (
  gateway: LeaderCaller,
  topic: TopicImage | undefined,
  index: number,
  body: BodyOf<Kind>,
  waitMs: number
): Promise<ReplyOf<Kind> | undefined> {
  const leader = leaderOf(gateway.metadata, topic, index)
  if (leader === undefined) return undefined
  const reply = await callLeader(gateway, leader, body, waitMs)
  return isUndeliverable(reply) || ('errorCode' in reply && reply.errorCode !== ErrorCode.NONE) ? undefined : reply
}
