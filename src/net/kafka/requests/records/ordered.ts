/**
 * The APIs for ordered messages. Each message group hashes to a slot, and each slot is assigned to a partition.
 * OrderedSlots returns these assignments, and OrderedProduce lets the broker route each group's batch.
 */
import type { SlotsAssigned, TopicImage } from '../../../../actors/controller/messages.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { isInternal } from '../../../../protocol/domain/internal-topics.ts'
import {
  allSlots,
  isPinned,
  settledSlots,
  slotCount,
  slotOf,
  slotPartition
} from '../../../../protocol/domain/message-slots.ts'
import { metrics } from '../../../../runtime/metrics/metrics.ts'
import type { ResponseOf } from '../../../../protocol/api.ts'
import type { orderedSlots } from '../../../../protocol/apis/ordered-slots.ts'
import { noPartition } from '../../../gateway/metadata-cache.ts'
import type { ActorRequest } from '../../../gateway/actor-request.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import { askController } from '../ask-controller.ts'
import { askSeveral } from '../ask-several.ts'
import { handleProduce } from './produce.ts'

const deadlineMs = 15_000
/** Stands for a client whose batches do not say which version (generation) of the routing table it used. */
const noGeneration = -1

/**
 * Whether a client may be given this thread's slot-to-partition table, which may be stale. That is safe if the
 * assignments cannot change, or if the client tags its batches with the table's version so that stale ones get
 * rejected.
 */
const canServe = (topic: TopicImage, generationMin: number): boolean =>
  generationMin < 0
    ? topic.slots === undefined || isPinned(topic)
    : (topic.slotRelease?.generation ?? 0) >= generationMin

/** Returns the partition of each slot (a hash bucket of message groups), or -1 if the controller must be asked. */
function partitionsOf (topic: TopicImage, slots: readonly number[], generationMin = noGeneration): number[] {
  const table = canServe(topic, generationMin) ? settledSlots(topic) : undefined
  return slots.map(slot => slotPartition(table, slot))
}

export const handleOrderedSlots: Handler<'orderedSlots'> = (
  exchange,
  { name, topicId, slots, generationMin },
  context
) => {
  const topic = context.metadata.find(name, topicId)
  if (topic === undefined || isInternal(topic)) exchange.respond({ errorCode: noPartition(topic, name === '') })
  else if (slots.length > slotCount || slots.some(slot => slot < 0 || slot >= slotCount)) {
    exchange.respond({ errorCode: ErrorCode.INVALID_REQUEST })
  } else {
    const partitions = slots.length === 0
      ? allSlots().map(slot => slotPartition(topic.slots, slot))
      : partitionsOf(topic, slots, generationMin)
    if (slots.length === 0 ? canServe(topic, generationMin) : !partitions.includes(-1)) {
      exchange.respond({ errorCode: ErrorCode.NONE, partitions, generation: topic.slotRelease?.generation ?? 0 })
    } else {
      askController<'assign-slots', object>(
        exchange,
        context,
        { kind: 'assign-slots', topicId: topic.id, slots, namesGeneration: generationMin >= 0 },
        deadlineMs,
        (errorCode, errorMessage) => counted({ errorCode, errorMessage, partitions: [] }, context),
        ({ errorCode, errorMessage, partitions, generation = 0 }) =>
          counted({ errorCode, errorMessage, partitions, generation }, context)
      )
    }
  }
  return true
}

function counted (result: ResponseOf<typeof orderedSlots>, context: RequestContext): ResponseOf<typeof orderedSlots> {
  if (result.errorCode !== ErrorCode.NONE) context.metrics.add(metrics.orderedRoutingFailures, 1)
  return result
}

export const handleOrderedProduce: Handler<'orderedProduce'> = (exchange, { timeoutMs, topics }, context) => {
  const routed = topics.map(({ name, topicId, groups }) => {
    const topic = context.metadata.find(name, topicId)
    const slots = groups.map(({ messageGroup }) => slotOf(messageGroup))
    return {
      name,
      topicId,
      topic,
      slots,
      partitions: topic === undefined ? slots.map(() => -1) : partitionsOf(topic, slots)
    }
  })
  const requests = routed.flatMap(({ topic, slots, partitions }): ActorRequest[] =>
    topic === undefined || isInternal(topic) || !partitions.includes(-1)
      ? []
      : [{ kind: 'assign-slots', topicId: topic.id, slots }]
  )
  if (requests.length === 0) {
    return handleProduce(exchange, {
      transactionalId: null,
      countsDuplicates: false,
      acks: -1,
      timeoutMs,
      topics: routed.map(({ name, topicId, partitions }, i) => ({
        name,
        topicId,
        partitions: partitions.map((index, j) => ({
          index,
          records: topics[i]!.groups[j]!.records,
          signals: null,
          delays: false
        }))
      }))
    }, context)
  }
  // Some message groups have no partition yet, so ask the controller to assign them. The request's buffer is no longer
  // valid when it replies, so the client gets a retriable error and resends its batches.
  askSeveral(
    exchange,
    context,
    requests.map(body => ({ target: context.gateway.controller, body })),
    deadlineMs,
    replies => {
      const rejection = replies.map(reply => reply as Partial<SlotsAssigned>).find(({ errorCode }) =>
        errorCode !== ErrorCode.NONE
      )
      if (rejection !== undefined) context.metrics.add(metrics.orderedRoutingFailures, 1)
      const problem = rejection === undefined
        ? {
          errorCode: ErrorCode.LEADER_NOT_AVAILABLE,
          errorMessage: 'the message group was just assigned a partition: retry the request'
        }
        : { errorCode: rejection.errorCode ?? ErrorCode.NOT_CONTROLLER, errorMessage: rejection.errorMessage ?? null }
      return {
        topics: routed.map(({ name, topicId, partitions }) => ({
          name,
          topicId,
          partitions: partitions.map(index => ({ index, baseOffset: -1, ...problem }))
        }))
      }
    }
  )
  return true
}
