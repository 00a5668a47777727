/**
 * Finds the partitions of message groups. A slot that this client knows is found at once; for others the cluster is asked, one question for all
 * that a turn of the event loop brings. Messages that wait for a slot stay in order, and hold up no other slot: while the cluster has no
 * active controller, groups that had messages before go on.
 */
import { slotCount, slotOf, slotPartitionsMax } from '../../base/domain/message-slots.ts'
import { orderedSlots } from '../../protocol/apis/ordered-slots.ts'
import { checkTopic } from '../errors/broker-error.ts'
import { retrying } from '../deadlines.ts'
import { requestExtension, orderedMessages } from '../cluster/extension-apis.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'

/** Told once. */
export interface Waiter {
  found(partition: number): void
  failed(error: unknown): void
}

interface TopicSlots {
  /** Whose they are: after a deletion another topic may have the name. */
  id: string | undefined
  /** {@link unknown}, or the partition. */
  readonly partitions: Uint16Array
  /** By slot, in the order of the calls. Their messages are counted by who sends them, which bounds them. */
  readonly waiting: Map<number, Waiter[]>
  /** Slots for the next question. */
  toRequest: number[]
}

const topicsMax = 1000
/** No partition with slots has this number. */
const unknown = slotPartitionsMax

export class GroupSlots {
  readonly #router: TopicRouter
  /** By name, the oldest first. */
  readonly #topics = new Map<string, TopicSlots>()

  constructor (router: TopicRouter) {
    this.#router = router
  }

  /**
   * Gives each message the partition of its group. Those stay without one for which the cluster has to be asked, or others wait for the answer
   * already: {@link await} tells.
   *
   * @param messages  of one topic
   * @returns whether all have one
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

  /** For a group without a partition, see {@link place}. */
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
      }) // it tells who waits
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
      // There may be another topic of that name by now.
      const { id } = (isAgain ? undefined : this.#router.get(name)) ?? await inTime(this.#router.find(name, true))
      isAgain = true
      const connection = await inTime(cluster.any())
      const request = { topicId: id.replaceAll('-', ''), slots }
      const { errorCode, errorMessage, partitions } = await inTime(
        requestExtension(connection, orderedSlots, request, orderedMessages)
      )
      checkTopic(name, errorCode, errorMessage)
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
