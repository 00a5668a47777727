/**
 * Brings the questions of this thread's actors to partitions' leaders: an actor knows no more than which partition it means, and the
 * network actor knows anyway who leads what.
 */
import type { MetadataRead } from '../../actors/controller/messages.ts'
import { ErrorCode } from '../../base/domain/error-code.ts'
import { groupPartition } from '../../base/domain/group-partition.ts'
import type { ActorId } from '../../base/domain/ids.ts'
import { transactionsTopic } from '../../base/domain/internal-topics.ts'
import type { AskLeader, TopicUnknown } from '../../replica/link-messages.ts'
import { type Reply, type Undeliverable, undeliverable } from '../../runtime/actor.ts'
import { addressTo, type Leader, leaderOf } from './partition-leaders.ts'
import type { Question } from './actor-request.ts'
import type { RequestContext } from '../kafka/request-context.ts'

export class LeaderQuestions {
  readonly #context: RequestContext
  readonly #links: ActorId

  /** @param links  to other brokers, of this thread */
  constructor (context: RequestContext, links: ActorId) {
    this.#context = context
    this.#links = links
  }

  ask (request: AskLeader): void {
    const leader = this.#find(request)
    if (leader === 'no-topic') return this.#look(request)
    if (leader === undefined) return this.#answer<Undeliverable>(request, undeliverable(0, 'moved'))
    const { target, question } = addressTo(leader, this.#links, request.question as Question, request.waitMs)
    this.#context.ask(
      { answered: (_part, reply) => this.#answer(request, reply) },
      0,
      target,
      question,
      0,
      request.waitMs
    )
  }

  #find ({ place }: AskLeader): Leader | undefined | 'no-topic' {
    const { metadata } = this.#context
    if ('topicId' in place) {
      const topic = metadata.byId(place.topicId)
      return topic === undefined ? 'no-topic' : leaderOf(metadata, topic, place.partition)
    }
    const index = 'transactions' in place
      ? place.transactions
      : groupPartition(place.transactionalId, transactionsTopic.partitions)
    return leaderOf(metadata, metadata.byName(transactionsTopic.name), index)
  }

  /** A new topic may not have been heard of yet. */
  #look (request: AskLeader): void {
    const asker = {
      answered: (_part: number, reply: Reply) => {
        const isCurrent = reply.kind === 'metadata-read' && (reply as MetadataRead).errorCode === ErrorCode.NONE
        if (isCurrent && this.#find(request) === 'no-topic') {
          this.#answer<TopicUnknown>(request, { kind: 'topic-unknown', correlation: 0 })
        } // It is there after all, or nobody knows: who asks again finds out.
        else this.#answer<Undeliverable>(request, undeliverable(0, 'moved'))
      }
    }
    this.#context.ask(
      asker,
      0,
      this.#context.controller,
      { kind: 'read-metadata', timeoutMs: request.waitMs },
      0,
      request.waitMs
    )
  }

  #answer<R extends Reply> ({ replyTo, correlation }: AskLeader, reply: NoInfer<R>): void {
    this.#context.tell<Reply>(replyTo, { ...reply, correlation })
  }
}
