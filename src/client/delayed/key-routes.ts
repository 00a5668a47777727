/**
 * Keeps delayed messages in order when the number of partitions over which their keys are hashed changes. All of a
 * topic's messages in flight were routed by one number. Once that is outdated, refused and new messages wait until none
 * is in flight, and are then routed by fresh metadata, in the order of their calls.
 */
import { keyPartition } from '../../base/encoding/murmur2.ts'
import type { TopicInfo } from '../cluster/cluster.ts'
import type { KnownTopic, TopicRouter } from '../cluster/topic-router.ts'
import { retryDelayMs } from '../deadlines.ts'
import { type Delay, partitionKeyOf } from './delay-conditions.ts'
import { sleep } from '../timers.ts'

const keyPartitionsOf = (topic: TopicInfo): number => topic.keyPartitions ?? topic.partitions.length

/** Returns the partition that a name selects or in which it was found, or undefined if the message itself decides. */
export function namePartition (topic: TopicInfo, delay: Delay): number | undefined {
  const name = partitionKeyOf(delay)
  return name === undefined ? delay.foundIn : keyPartition(Buffer.from(name), keyPartitionsOf(topic))
}

/** Whether a message with this one's name may wait where its key belonged before partitions were added. */
export const mayWaitElsewhere = (topic: TopicInfo, { delayName, keepsPartition }: Delay): boolean =>
  keepsPartition === true && delayName !== undefined && topic.keyPartitions !== undefined

interface Waiter {
  readonly ordinal: number
  readonly resume: (topic: KnownTopic) => void
  readonly reject: (error: unknown) => void
}

/** The routing of one topic. It exists only while calls use it, and their admission bounds its size. */
export class KeyRoute {
  keyPartitions: number
  partitionCount: number
  /** Whether a name has selected the partition of any message. Until then, brokers need not check the number. */
  hasKeys = false
  /** The same for named messages that follow their keys, and so depend on `partitionCount`. */
  hasNames = false
  /** A broker's refusal of the number. Later batches must fail with it too, or they could overtake the refused one. */
  refusal: Error | undefined
  readonly #router: TopicRouter
  readonly #topic: string
  readonly #onIdle: () => void
  readonly #waiters: Waiter[] = []
  #calls = 0
  #refusals = 0
  #isRenewing = false

  constructor (router: TopicRouter, topic: KnownTopic, onIdle: () => void) {
    this.keyPartitions = keyPartitionsOf(topic)
    this.partitionCount = topic.partitions.length
    this.#router = router
    this.#topic = topic.name
    this.#onIdle = onIdle
  }

  /** Counts a call until {@link leave}. @returns whether its message can be routed by this metadata at once */
  enter (topic: KnownTopic): boolean {
    this.#calls++
    if (!this.hasKeys) this.keyPartitions = keyPartitionsOf(topic)
    if (!this.hasNames) this.partitionCount = topic.partitions.length
    return this.#waiters.length === 0 && this.refusal === undefined && keyPartitionsOf(topic) === this.keyPartitions &&
      topic.partitions.length === this.partitionCount
  }

  leave (): void {
    if (--this.#calls === 0) this.#onIdle()
    else if (this.#calls === this.#waiters.length) this.#renew()
  }

  /** Calls `place` with fresh metadata, after that of all calls with a lower ordinal, and returns its result. */
  later<T> (ordinal: number, place: (topic: KnownTopic) => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const placing = async (topic: KnownTopic): Promise<T> => place(topic)
      this.#waiters.push({ ordinal, resume: topic => resolve(placing(topic)), reject })
      if (this.#calls === this.#waiters.length) this.#renew()
    })
  }

  async #renew (): Promise<void> {
    if (this.#isRenewing) return
    this.#isRenewing = true
    try {
      // A second refusal means that brokers disagree, because one of them is behind in the metadata.
      if (this.refusal !== undefined && this.#refusals++ > 0) await sleep(retryDelayMs(this.#refusals))
      const topic = await this.#router.findFor('Write', this.#topic, false)
      this.keyPartitions = keyPartitionsOf(topic)
      this.partitionCount = topic.partitions.length
      this.refusal = undefined
      for (const { resume } of this.#waiters.splice(0).sort((a, b) => a.ordinal - b.ordinal)) resume(topic)
    } catch (error) {
      for (const { reject } of this.#waiters.splice(0)) reject(error)
    } finally {
      this.#isRenewing = false
    }
  }
}
