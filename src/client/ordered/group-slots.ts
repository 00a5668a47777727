/**
 * Maps message groups to partitions. A group's name hashes to a slot, and the controller assigns each slot to a
 * partition. A cached slot resolves synchronously. The others are looked up with one request per topic and turn of the
 * event loop. Messages that wait for a slot stay in order and do not block other slots. So while the cluster has no
 * active controller, assigned slots keep working, and messages for unassigned slots wait for up to `timeoutMs`. The
 * client never picks a partition itself, because the controller could give another producer a different one.
 *
 * When an operator releases the slots for reassignment, their generation number rises, and partitions reject batches
 * with the old number. All messages of the topic then wait until none is in flight, and the rejected ones are routed
 * again ahead of later ones. The same happens if a batch's topic id shows that the topic was recreated.
 */
import { formatAddress } from '../../base/address.ts'
import { systemClock } from '../../base/clock.ts'
import { realTimers } from '../../base/host/real-timers.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { slotCount, slotOf, slotPartitionsMax } from '../../protocol/domain/message-slots.ts'
import { orderedSlots } from '../../protocol/apis/ordered-slots.ts'
import type { Connection } from '../cluster/connection.ts'
import { BrokerError, checkTopic, lacksController } from '../errors/broker-error.ts'
import { ClosedError } from '../errors/connection-error.ts'
import { fillingShare, hasTimeToRetry, inTimeFor, isRetriable, type Outage, retrying } from '../deadlines.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import type { TopicRouter } from '../cluster/topic-router.ts'

/** A message that waits for the lookup of its group's partition. Exactly one of the methods is called, once. */
export interface Waiter {
  /** The message's position in the order in which the program sent its messages. */
  readonly ordinal: number
  found(partition: number): void
  failed(error: unknown): void
}

interface TimedWaiter extends Waiter {
  readonly deadlineMs: number
}

export interface TopicSlots {
  readonly name: string
  /** The id of the topic that the slots belong to. A recreated topic has the same name but different slots. */
  id: string | undefined
  /** The partition of each slot (a hash bucket of message groups), or {@link unknown} if it is not cached. */
  readonly partitions: Uint16Array
  /**
   * The messages that wait for each slot's partition, in call order. The client's memory limit for calls in flight
   * bounds their number.
   */
  readonly waiting: Map<number, TimedWaiter[]>
  /** The slots whose partitions the next lookup request will ask for. */
  toRequest: number[]
  /** The routing table's version when the first slot was cached. If none is cached, the lowest version to accept. */
  generation: number
  /** `stale` means that a broker rejected the cached routing. New lookups then wait until no send is in flight. */
  cache: 'empty' | 'filled' | 'stale'
  /** The number of send calls whose messages are routed to partitions, but have not succeeded or failed yet. */
  inFlight: number
}

const topicsMax = 1000
/** Marks a slot whose partition is not known yet. No slot is ever assigned a partition number this high. */
const unknown = slotPartitionsMax

export class GroupSlots {
  readonly #router: TopicRouter
  /** The cached slots by topic name, oldest first. */
  readonly #topics = new Map<string, TopicSlots>()
  /** Lookups have their own connection, because a lookup that waits for the controller would block later sends. */
  readonly #connections = new Map<string, Connection>()
  #opening: Promise<Connection> | undefined

  constructor (router: TopicRouter) {
    this.#router = router
  }

  /**
   * Sets each message's partition from the hash slot of its message group. It skips a message if that slot's partition
   * is not cached, or if earlier messages still wait for it. The caller must then use {@link await}.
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

  /** Looks up a message group's partition that {@link place} could not find, and then calls the waiter. */
  await (topic: string, messageGroup: string, given: Waiter): void {
    const waiter = { ...given, deadlineMs: systemClock.monotonicMs() + this.#router.cluster.timeoutMs }
    const slots = this.#of(topic)
    const slot = slotOf(messageGroup)
    const others = slots.waiting.get(slot)
    if (others !== undefined) {
      others.push(waiter)
      return
    }
    slots.waiting.set(slot, [waiter])
    if (slots.toRequest.push(slot) === 1) this.#requestSoon(slots)
  }

  /** Returns the routing table's version, which is sent with each batch. It cannot change while a send is in flight. */
  generationOf (topic: string): number {
    return this.#current(topic)?.generation ?? 0
  }

  /** Returns the id of the topic that the cached slots belong to. It does not change while a send is in flight. */
  routedId (topic: string): string | undefined {
    return this.#current(topic)?.id?.replaceAll('-', '')
  }

  /** Returns the cached routing of a topic. If the topic was recreated, it throws so that callers route again. */
  #current (topic: string): TopicSlots | undefined {
    const slots = this.#topics.get(topic)
    if (slots === undefined || !this.#isReplaced(slots)) return slots
    throw new BrokerError(ErrorCode.STALE_MEMBER_EPOCH, `topic ${topic} was deleted and recreated`, false)
  }

  #isReplaced ({ name, id }: TopicSlots): boolean {
    return id !== undefined && (this.#router.get(name)?.id ?? id) !== id
  }

  /** Counts a send as in flight until {@link leave}. A stale routing table is reloaded only when none is in flight. */
  enter (topic: string): TopicSlots {
    const slots = this.#topics.get(topic) ?? this.#of(topic)
    slots.inFlight++
    return slots
  }

  /** Drops the cached routing table. Call it when a partition rejects a batch because that table is out of date. */
  outdate (slots: TopicSlots): void {
    if (slots.cache !== 'stale') slots.partitions.fill(unknown)
    slots.cache = 'stale'
  }

  leave (slots: TopicSlots): void {
    if (--slots.inFlight > 0 || slots.cache !== 'stale') return
    slots.cache = 'empty'
    slots.generation++
    this.#requestSoon(slots)
  }

  #requestSoon (slots: TopicSlots): void {
    realTimers.setImmediate(() => {
      // The rejection can be ignored here, because `#request` passes errors to the waiting messages.
      if (slots.cache !== 'stale' && slots.toRequest.length > 0) {
        this.#request(slots, slots.toRequest.splice(0)).catch(() => {})
      }
    })
  }

  async #request (slots: TopicSlots, requested: readonly number[], outage?: Outage): Promise<void> {
    const take = (slot: number): readonly Waiter[] => {
      const waiters = slots.waiting.get(slot)!
      slots.waiting.delete(slot)
      return waiters.sort((a, b) => a.ordinal - b.ordinal)
    }
    try {
      // Without a controller, only the slots that already have a partition can be looked up. So stop retrying the whole
      // request, and let `#requestAgain` ask for those slots separately.
      const canRetry = (error: unknown): boolean =>
        isRetriable(error) && (outage !== undefined || !lacksController(error))
      const { id, generation, partitions } = await this.#partitionsOf(slots, requested, canRetry, outage)
      if (slots.id !== id && slots.inFlight > 0) this.outdate(slots)
      if (slots.cache === 'stale' || (slots.id === id && generation < slots.generation)) {
        slots.toRequest.push(...requested)
        return this.#requestSoon(slots)
      }
      if (slots.id !== id) slots.partitions.fill(unknown)
      if (slots.id !== id || slots.cache === 'empty') slots.generation = generation
      slots.id = id
      slots.cache = 'filled'
      for (const [i, slot] of requested.entries()) {
        slots.partitions[slot] = partitions[i]!
        for (const waiter of take(slot)) waiter.found(partitions[i]!)
      }
    } catch (error) {
      if (isRetriable(error) && !(error instanceof ClosedError)) this.#requestAgain(slots, requested, error)
      else for (const slot of requested) for (const waiter of take(slot)) waiter.failed(error)
    }
  }

  /** After a failed lookup, fails the messages that have timed out, and repeats the lookup for the others. */
  async #requestAgain (slots: TopicSlots, requested: readonly number[], failure: unknown): Promise<void> {
    const sharedMs = fillingShare * this.#router.cluster.timeoutMs
    for (const slot of requested) {
      const waiters = slots.waiting.get(slot)!
      const expired = waiters.findLastIndex(({ deadlineMs }) => !hasTimeToRetry(deadlineMs - sharedMs)) + 1
      for (const waiter of waiters.splice(0, expired)) waiter.failed(failure)
      if (waiters.length === 0) slots.waiting.delete(slot)
    }
    const left = requested.filter(slot => slots.waiting.has(slot))
    const outage = { failure, deadlineMs: Math.min(...left.map(slot => slots.waiting.get(slot)![0]!.deadlineMs)) }
    // Only the controller can assign a slot to a partition, so while there is none, one unassigned slot fails the whole
    // lookup. Find out which slots are already assigned, and look those up separately so that they can succeed.
    const table = left.length > 1 && lacksController(failure)
      ? await inTimeFor(outage)(this.#partitionsOf(slots, [], () => false)).catch(() => undefined)
      : undefined
    for (const part of Map.groupBy(left, slot => table?.partitions[slot] === -1).values()) {
      this.#request(slots, part, outage).catch(() => {})
    }
  }

  /** Follows the client's choice of broker, because one that is cut off from the controller can assign no slots. */
  async #connect (): Promise<Connection> {
    const { cluster } = this.#router
    const known = this.#connections.get(formatAddress((await cluster.any()).address))
    if (known?.isOpen === true) return known
    const opened = await (this.#opening ??= cluster.openAny().finally(() => (this.#opening = undefined)))
    for (const [name, { isOpen }] of this.#connections) if (!isOpen) this.#connections.delete(name)
    this.#connections.set(formatAddress(opened.address), opened)
    return opened
  }

  async #partitionsOf (
    { name, id: cachedId, generation: generationMin }: TopicSlots,
    slots: readonly number[],
    canRetry: (error: unknown) => boolean,
    outage?: Outage
  ): Promise<{ readonly id: string, readonly generation: number, readonly partitions: readonly number[] }> {
    const { cluster } = this.#router
    let isAgain = false
    return await retrying(
      cluster.timeoutMs,
      async inTime => {
        // A retry refreshes the topic id, because the topic may have been recreated.
        const { id } = (isAgain ? undefined : this.#router.get(name)) ??
          await inTime(this.#router.findFor('Write', name, true))
        isAgain = true
        const connection = await inTime(this.#connect())
        const request = { topicId: id.replaceAll('-', ''), slots, generationMin: id === cachedId ? generationMin : 0 }
        const { errorCode, errorMessage, generation, partitions } = await inTime(
          requestExtension(connection, orderedSlots, request, 'ordered messages')
        )
        checkTopic(name, errorCode, errorMessage, 'Write', this.#router.cluster.username)
        return { id, generation, partitions }
      },
      canRetry,
      outage
    )
  }

  #of (name: string): TopicSlots {
    const known = this.#topics.get(name)
    if (known !== undefined) {
      if (!this.#isReplaced(known)) return known
      if (known.inFlight > 0) this.outdate(known)
      else known.partitions.fill(unknown)
      return known
    }
    if (this.#topics.size >= topicsMax) {
      const idle = this.#topics.entries().find(([, { waiting, inFlight }]) => waiting.size + inFlight === 0)
      if (idle !== undefined) this.#topics.delete(idle[0])
    }
    const slots: TopicSlots = {
      name,
      id: undefined,
      partitions: new Uint16Array(slotCount).fill(unknown),
      waiting: new Map(),
      toRequest: [],
      generation: 0,
      cache: 'empty',
      inFlight: 0
    }
    this.#topics.set(name, slots)
    return slots
  }
}
