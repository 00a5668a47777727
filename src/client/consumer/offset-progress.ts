/**
 * Tracks and commits the progress in each partition, and bounds how far processing may run ahead of a slow message.
 *
 * ```
 *  done  done  in flight  done  done  waiting  ->  the feed
 *              ^ the committed offset: the next owner starts here
 * ```
 */
import type { Reading } from './reading.ts'
import type { MessageBatch } from '../reader/message-feed.ts'
import type { ConsumedMessage, NextOffset } from './consumed-message.ts'
import type { AssignedPartition } from './assignment.ts'
import { partitionName } from './finished-offsets.ts'
import { PartitionHandlers } from './partition-handlers.ts'
import { sleep } from '../timers.ts'

export interface TrackedMessage {
  readonly message: ConsumedMessage
  readonly partition: PartitionProgress
  /** The message's sequence number, from 0, among the messages of its partition that this tracker has received. */
  readonly number: number
  isDone: boolean
  next: TrackedMessage | undefined
  /** The next message with the same partition or key, which waits for this one. Only `OrderedWork` uses it. */
  nextInSequence: TrackedMessage | undefined
}

interface PartitionProgress {
  readonly name: string
  readonly topic: string
  readonly partition: number
  readonly handlers: PartitionHandlers
  /** The ends of a linked list from the first unfinished message to the newest, or undefined if all are done. */
  first: TrackedMessage | undefined
  last: TrackedMessage | undefined
  /** The number of this partition's messages that were received so far. */
  count: number
  /** The offset after the last message that was received from this partition. */
  end: number
  /** The offset that the program has committed itself, unless a message has finished since. */
  ownOffset: number | undefined
  isPaused: boolean
}

/** Progress is accumulated for this long before a commit, to limit the load on the coordinator. */
export const gatherMs = 100

export class OffsetProgress {
  readonly #reading: Reading
  readonly #aheadMax: number
  readonly #partitions = new Map<string, PartitionProgress>()
  /** The partitions that have advanced since the last commit. */
  readonly #moved = new Set<PartitionProgress>()
  /** The messages that the program has committed before their handlers returned. */
  readonly #declared = new WeakSet<TrackedMessage>()
  #committing: Promise<void> | undefined
  /** The latest of the commits that `#committing` makes one after another. */
  #lastCommit: Promise<void> | undefined
  #isFinished = false

  /** @param aheadMax  how many messages a partition may read past its first unfinished one before it is paused */
  constructor (reading: Reading, aheadMax: number) {
    this.#reading = reading
    this.#aheadMax = aheadMax
    reading.offsets.onOwnCommit = offsets => {
      for (const next of offsets) {
        const partition = this.#partitions.get(partitionName(next))
        if (partition !== undefined) partition.ownOffset = next.offset
      }
    }
  }

  /** Returns the first unfinished message of each partition that is paused for having read too far past it. */
  get pausedHeads (): TrackedMessage[] {
    return [...this.#partitions.values()].flatMap(({ isPaused, first }) => isPaused && first ? [first] : [])
  }

  /** Returns how far the program may commit. Its request says that the message just before `next` is finished. */
  limitOf (next: NextOffset): number | undefined {
    const partition = this.#partitions.get(partitionName(next))
    if (partition === undefined) return undefined
    let unfinished: TrackedMessage | undefined
    for (let tracked = partition.first; tracked !== undefined; tracked = tracked.next) {
      if (tracked.message.offset === next.offset - 1) this.#declared.add(tracked)
      else if (!tracked.isDone && !this.#declared.has(tracked)) unfinished ??= tracked
    }
    return unfinished?.message.offset ?? partition.end
  }

  add ({ messages, next }: MessageBatch): TrackedMessage[] {
    for (const { topic, partition, offset } of next) this.#partitionOf(topic, partition).end = offset
    let partition: PartitionProgress | undefined
    const added: TrackedMessage[] = []
    // This is a loop rather than `map`, because V8 would discard the callback's optimized code at each full garbage
    // collection and compile it again.
    for (const message of messages) {
      if (partition === undefined || partition.partition !== message.partition || partition.topic !== message.topic) {
        partition = this.#partitionOf(message.topic, message.partition)
      }
      const tracked: TrackedMessage = {
        message,
        partition,
        number: partition.count++,
        isDone: false,
        next: undefined,
        nextInSequence: undefined
      }
      if (partition.last === undefined) partition.first = tracked
      else partition.last.next = tracked
      partition.last = tracked
      added.push(tracked)
    }
    for (const { topic, partition } of next) this.#pauseOrResume(this.#partitionOf(topic, partition))
    return added
  }

  #partitionOf (topic: string, partition: number): PartitionProgress {
    const name = `${topic}/${partition}`
    let progress = this.#partitions.get(name)
    if (progress === undefined) {
      const handlers = new PartitionHandlers(this.#reading)
      progress = {
        name,
        topic,
        partition,
        handlers,
        first: undefined,
        last: undefined,
        count: 0,
        end: 0,
        ownOffset: undefined,
        isPaused: false
      }
      this.#partitions.set(name, progress)
    }
    return progress
  }

  done (tracked: TrackedMessage): void {
    if (this.#isFinished) return // the handler was abandoned
    tracked.isDone = true
    const { partition } = tracked
    partition.ownOffset = undefined
    if (partition.first !== tracked) return
    while (partition.first?.isDone === true) {
      const done: TrackedMessage = partition.first
      partition.first = done.next
      done.next = undefined // otherwise an old message would keep newer ones from being collected
    }
    if (partition.first === undefined) partition.last = undefined
    if (partition.isPaused) this.#pauseOrResume(partition)
    this.#commitSoon(partition)
  }

  #commitSoon (partition: PartitionProgress): void {
    this.#moved.add(partition)
    if (this.#committing === undefined) {
      this.#committing = this.#commitAll()
      this.#committing.catch(error => this.#reading.feed.fail(error))
    }
  }

  #pauseOrResume (partition: PartitionProgress): void {
    const ahead = partition.first === undefined ? 0 : partition.count - partition.first.number
    const { feed } = this.#reading
    if (!partition.isPaused && ahead >= this.#aheadMax) {
      partition.isPaused = true
      feed.pause(partition)
    } else if (partition.isPaused && ahead <= this.#aheadMax / 2) {
      partition.isPaused = false
      feed.resume(partition)
    }
  }

  async #commitAll (): Promise<void> {
    const { offsets, over } = this.#reading
    while (this.#moved.size > 0) {
      await sleep(gatherMs, over)
      const next = Array.from(this.#moved, this.#nextOffsetOf)
      this.#moved.clear()
      await (this.#lastCommit = offsets.advance(next))
    }
    this.#committing = undefined
  }

  /** Resolves when all progress is committed, including finished messages that follow an unfinished one. */
  async finish (): Promise<void> {
    this.#isFinished = true
    for (const partition of this.#partitions.values()) if (this.#listFinished(partition)) this.#commitSoon(partition)
    await this.#committing
  }

  /** Waits for the handlers of these partitions, commits their progress as {@link finish} does, and forgets them. */
  async release (partitions: readonly AssignedPartition[]): Promise<void> {
    const released = partitions.flatMap(one => this.#partitions.get(partitionName(one)) ?? [])
    await Promise.all(released.map(async ({ handlers }) => await handlers.release()))
    if (this.#reading.over.aborted) return
    const moved = released.filter(partition => this.#listFinished(partition) || this.#moved.has(partition))
    for (const partition of released) {
      this.#partitions.delete(partition.name)
      this.#moved.delete(partition)
    }
    await this.#lastCommit
    await this.#reading.offsets.advance(moved.map(this.#nextOffsetOf))
  }

  /** Lists the finished messages behind an unfinished one for the next commit, and returns whether there are any. */
  #listFinished ({ first }: PartitionProgress): boolean {
    let hasAny = false
    for (let tracked = first; tracked !== undefined; tracked = tracked.next) {
      if (tracked.isDone) this.#reading.offsets.finished.add(tracked.message)
      hasAny ||= tracked.isDone
    }
    return hasAny
  }

  readonly #nextOffsetOf = (progress: PartitionProgress): NextOffset => {
    const { topic, partition, first, ownOffset } = progress
    return {
      topic,
      partition,
      offset: ownOffset ?? this.#reading.offsets.finished.offsetToCommit(progress, first?.message)
    }
  }
}
