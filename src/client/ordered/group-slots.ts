/**
 * Maps message groups to partitions. A group's name hashes to a slot, and the cluster assigns each slot to a partition.
 * A cached slot resolves synchronously. The others are looked up with one request per topic and turn of the event loop.
 * Messages that wait for a slot stay in order and do not block other slots, so groups that have had messages before
 * keep working while the cluster has no active controller.
 */
import { slotCount, slotOf, slotPartitionsMax } from '../../base/domain/message-slots.ts'
import { orderedSlots } from '../../protocol/apis/ordered-slots.ts'
import { checkTopic } from '../errors/broker-error.ts'
import { retrying } from '../deadlines.ts'
import { requestExtension, orderedMessages } from '../cluster/extension-apis.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'

/** A message that waits for the partition of its slot. Exactly one of the two methods is called, once. */
export interface Waiter {
  found(partition: number): void
  failed(error: unknown): void
}

interface TopicSlots {
  /** The id of the topic that the slots belong to. A recreated topic has the same name but different slots. */
  id: string | undefined
  /** The partition of each slot, or {@link unknown}. */
  readonly partitions: Uint16Array
  /**
   * The messages that wait for each slot's partition, in call order. The client's memory limit for calls in flight
   * bounds their number.
   */
  readonly waiting: Map<number, Waiter[]>
  /** The slots to include in the next request. */
  toRequest: number[]
}

const topicsMax = 1000
/** Marks a slot whose partition is not cached. Slots are assigned only to partitions below this number. */
const unknown = slotPartitionsMax

export class GroupSlots {
  readonly #router: TopicRouter
  /** The cached slots by topic name, oldest first. */
  readonly #topics = new Map<string, TopicSlots>()

  constructor (router: TopicRouter) {
    this.#router = router
  }

  /**
   * Sets each message's partition from its group. A message is left without one if its slot is not cached, or if
   * earlier messages still wait for that slot. The caller must then use {@link await}.
   *
   * @param messages  must all belong to one topic
   * @returns whether every message got a partition
   */
  place (
    messages: ReadonlyArray<{ readonly topic: string, readonly messageGroup: string, partition: number | undefined }>
  ): boolean {
    if (messages.length === 0) return true
    const { partitions, waiting } = this.#of(messages[0]!.topic)
    let isComplete = true
    for (const message of messages) {
      const slot = slotOf(message.messageGroup)
      if (partitions[slot] !== unknown && !waiting.has(slot)) message.partition = partitions[slot]
      else isComplete = false
    }
    return isComplete
  }

  /** Queues a waiter for the partition of a group that {@link place} could not resolve. */
  await (topic: string, messageGroup: string, waiter: Waiter): void {
    const slots = this.#of(topic)
    const slot = slotOf(messageGroup)
    const others = slots.waiting.get(slot)
    if (others !== undefined) {
      others.push(waiter)
      return
    }
    slots.waiting.set(slot, [waiter])
    if (slots.toRequest.push(slot) === 1) {
      setImmediate(() => {
        this.#request(topic, slots).catch(() => {})
      }) // errors are passed to the waiters
    }
  }

  async #request (name: string, slots: TopicSlots): Promise<void> {
    const requested = slots.toRequest
    slots.toRequest = []
    const take = (slot: number): readonly Waiter[] => {
      const waiters = slots.waiting.get(slot)!
      slots.waiting.delete(slot)
      return waiters
    }
    try {
      const { id, partitions } = await this.#partitionsOf(name, requested)
      if (slots.id !== id) slots.partitions.fill(unknown)
      slots.id = id
      for (const [i, slot] of requested.entries()) {
        slots.partitions[slot] = partitions[i]!
        for (const waiter of take(slot)) waiter.found(partitions[i]!)
      }
    } catch (error) {
      for (const slot of requested) for (const waiter of take(slot)) waiter.failed(error)
    }
  }

  async #partitionsOf (
    name: string,
    slots: readonly number[]
  ): Promise<{ readonly id: string, readonly partitions: readonly number[] }> {
    const { cluster } = this.#router
    let isAgain = false
    return await retrying(cluster.timeoutMs, async inTime => {
      // A retry refreshes the topic id, because the topic may have been recreated.
      const { id } = (isAgain ? undefined : this.#router.get(name)) ??
        await inTime(this.#router.findFor('Write', name, true))
      isAgain = true
      const connection = await inTime(cluster.any())
      const request = { topicId: id.replaceAll('-', ''), slots }
      const { errorCode, errorMessage, partitions } = await inTime(
        requestExtension(connection, orderedSlots, request, orderedMessages)
      )
      checkTopic(name, errorCode, errorMessage, 'Write', this.#router.cluster.username)
      return { id, partitions }
    })
  }

  #of (name: string): TopicSlots {
    const id = this.#router.get(name)?.id
    const known = this.#topics.get(name)
    if (
      known !== undefined && (id === undefined || known.id === undefined || known.id === id || known.waiting.size > 0)
    ) return known
    if (known === undefined && this.#topics.size >= topicsMax) {
      const idle = this.#topics.entries().find(([, { waiting }]) => waiting.size === 0)
      if (idle !== undefined) this.#topics.delete(idle[0])
    }
    const slots: TopicSlots = {
      id,
      partitions: new Uint16Array(slotCount).fill(unknown),
      waiting: new Map(),
      toRequest: []
    }
    this.#topics.set(name, slots)
    return slots
  }
}
