/**
 * Forwards the requests of this thread's actors to the leaders of partitions. An actor only names the partition; the
 * gateway finds the leader in its metadata.
 */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { groupPartition } from '../../protocol/domain/group-partition.ts'
import type { ActorId } from '../../base/ids.ts'
import { groupsTopic, transactionsTopic } from '../../protocol/domain/internal-topics.ts'
import type { AskLeader, Place, TopicUnknown } from '../../replication/replica/link-messages.ts'
import { type Reply, undeliverable } from '../../runtime/actor.ts'
import type { ActorRequest, AnswerTo, BodyOf, RequestKind } from './actor-request.ts'
import type { MetadataCache } from './metadata-cache.ts'
import { addressTo, type Leader, leaderOf } from './partition-leaders.ts'

export interface Router {
  readonly metadata: MetadataCache
  readonly controller: ActorId
  readonly links: ActorId
  call<Kind extends RequestKind>(
    to: ActorId,
    body: BodyOf<Kind>,
    waitMs: number,
    then: (reply: AnswerTo<Kind>) => void
  ): void
  tell(target: ActorId, reply: Reply): void
}

const moved = undeliverable(0, 'moved')
const topicUnknown: TopicUnknown = { kind: 'topic-unknown', correlation: 0 }

export function forwardToLeader (router: Router, request: AskLeader): void {
  forward(router, request, reply => router.tell(request.replyTo, { ...reply, correlation: request.correlation }))
}

/** Sends a request to the leader of the partition that it names, and passes the reply to `respond`. */
export function forward (
  router: Router,
  { place, body, waitMs }: Pick<AskLeader, 'place' | 'body' | 'waitMs'>,
  respond: (reply: Reply) => void
): void {
  const leader = findLeader(router.metadata, place)
  if (leader === undefined) respond(moved)
  else if (leader === 'no-topic') {
    // The cache may lack a new topic. Report it as unknown only if fresh metadata lacks it too; else the sender
    // retries.
    router.call(router.controller, { kind: 'read-metadata', timeoutMs: waitMs }, waitMs, reply => {
      const isCurrent = reply.kind === 'metadata-read' && reply.errorCode === ErrorCode.NONE
      respond(isCurrent && findLeader(router.metadata, place) === 'no-topic' ? topicUnknown : moved)
    })
  } else {
    const { target, request } = addressTo(leader, router.links, body as ActorRequest, waitMs)
    router.call(target, request, waitMs, respond)
  }
}

function findLeader (metadata: MetadataCache, place: Place): Leader | undefined | 'no-topic' {
  if ('topicId' in place) {
    const topic = metadata.byId(place.topicId)
    return topic === undefined ? 'no-topic' : leaderOf(metadata, topic, place.partition)
  }
  if ('groupId' in place) {
    const topic = metadata.byName(groupsTopic.name)
    if (topic === undefined) return undefined
    return leaderOf(metadata, topic, groupPartition(place.groupId, topic.partitions.length))
  }
  const index = 'transactions' in place
    ? place.transactions
    : groupPartition(place.transactionalId, transactionsTopic.partitions)
  return leaderOf(metadata, metadata.byName(transactionsTopic.name), index)
}
