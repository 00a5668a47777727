/**
 * Handles OrderedRelease, which frees an ordered topic's message groups to move to other partitions. The client asks
 * for one step at a time, and each is passed to the controller, to a partition or to the group coordinators.
 */
import { noActor, type TopicImage } from '../../../../actors/controller/messages.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { groupsTopic, isInternal } from '../../../../protocol/domain/internal-topics.ts'
import type { RequestOf, ResponseOf } from '../../../../protocol/api.ts'
import { type orderedRelease, ReleaseStep } from '../../../../protocol/apis/ordered-release.ts'
import { noPartition, openPartition } from '../../../gateway/metadata-cache.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import type { Exchange } from '../../session.ts'
import { askController } from '../ask-controller.ts'
import { askOne } from '../ask-one.ts'
import { askSeveral } from '../ask-several.ts'

type Request = RequestOf<typeof orderedRelease>
type Response = ResponseOf<typeof orderedRelease>

const deadlineMs = 15_000

export const handleOrderedRelease: Handler<'orderedRelease'> = (exchange, request, context) => {
  const { name, topicId, step, generation, oldProducersStopped } = request
  const topic = context.metadata.find(name, topicId)
  if (topic === undefined || isInternal(topic)) exchange.respond({ errorCode: noPartition(topic, name === '') })
  else if (step === ReleaseStep.fence) fence(exchange, request, topic, context)
  else if (step === ReleaseStep.groups) listGroups(exchange, context)
  else if (step === ReleaseStep.begin || step === ReleaseStep.finish) {
    const what = step === ReleaseStep.begin ? { oldProducersStopped } : { finishes: generation }
    askController<'release-slots', Response>(
      exchange,
      context,
      { kind: 'release-slots', topicId: topic.id, ...what },
      deadlineMs,
      (errorCode, errorMessage) => ({ errorCode, errorMessage }),
      reply => reply
    )
  } else exchange.respond({ errorCode: ErrorCode.INVALID_REQUEST, errorMessage: `there is no step ${step}` })
  return true
}

function fence (
  exchange: Exchange,
  { generation, partition }: Request,
  topic: TopicImage,
  context: RequestContext
): void {
  const target = openPartition(topic, partition)
  // Refuse a routing table version (`generation`) that the topic has not reached yet. Otherwise the partition would
  // reject every lower version, and so lock out all ordered producers. The error is retriable, because this thread's
  // metadata may just be behind.
  if (target === undefined || target.actor === noActor || generation > (topic.slotRelease?.generation ?? 0)) {
    return exchange.respond({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
  }
  askOne<'fence-slots', Response>(
    exchange,
    context,
    target.actor,
    { kind: 'fence-slots', generation },
    deadlineMs,
    errorCode => ({ errorCode }),
    reply => reply
  )
}

function listGroups (exchange: Exchange, context: RequestContext): void {
  const { metadata } = context
  const partitions = metadata.byName(groupsTopic.name)?.partitions ?? []
  const led = partitions.flatMap(({ leader, actor }, index) =>
    leader === metadata.cluster.self && actor !== noActor ? [{ index, target: actor }] : []
  )
  const requests = led.map(({ target }) => ({ target, body: { kind: 'list-groups', states: [], types: [] } as const }))
  askSeveral(exchange, context, requests, deadlineMs, (replies): Response => {
    if (!replies.every(reply => reply.kind !== 'undeliverable')) {
      return { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE }
    }
    return {
      errorCode: ErrorCode.NONE,
      partitions: partitions.length,
      coordinated: led.map(({ index }) => index),
      groups: replies.flatMap(reply => reply.groups.map(({ groupId }) => groupId))
    }
  })
}
