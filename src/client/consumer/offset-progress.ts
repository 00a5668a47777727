/**
 * Knows how far the work on each partition has come, commits that, and bounds how far it gets ahead of a message that takes long.
 *
 * ```
 *  done  done  under way  done  done  waiting  ->  the feed
 *              ^ committed up to here: whoever comes next begins with it
 * ```
 */
import type { Reading } from './consumer-loop.ts'
import type { MessageBatch } from '../reader/message-feed.ts'
import type { ConsumedMessage } from './consumed-message.ts'
import { sleep } from '../timers.ts'

export interface TrackedMessage {
  readonly message: ConsumedMessage
  readonly partition: PartitionProgress
  /** Counts the partition's messages. */
  readonly number: number
  isDone: boolean
  next: TrackedMessage | undefined
  /** For work that keeps only some messages of a partition in order. */
  nextInSequence: TrackedMessage | undefined
}

interface PartitionProgress {
  readonly name: string
  readonly topic: string
  readonly partition: number
  /** Of the messages that were taken, the first that is not done, and the last; undefined: all are done. */
  first: TrackedMessage | undefined
  last: TrackedMessage | undefined
  /** Messages that were taken. */
  count: number
  /** Behind them. */
  end: number
  isPaused: boolean
}

/** Requests cost brokers something: progress is gathered for so long. */
const gatherMs = 100

export class OffsetProgress {
  readonly #reading: Reading
  readonly #aheadMax: number
  readonly #partitions = new Map<string, PartitionProgress>()
  /** Those that have come further since the last commit. */
  readonly #moved = new Set<PartitionProgress>()
  #committing: Promise<void> | undefined
  #isFinished = false

  /** @param aheadMax  a partition is paused when so many messages follow the first that is not done */
  constructor (reading: Reading, aheadMax: number) {
    this.#reading = reading
    this.#aheadMax = aheadMax
  }

  add ({ messages, next }: MessageBatch): TrackedMessage[] {
    for (const { topic, partition, offset } of next) this.#partitionOf(topic, partition).end = offset
    let partition: PartitionProgress | undefined
    const added: TrackedMessage[] = []
    // With `map`, V8 drops the callback's optimized code at full garbage collections and has to compile it again.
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
    for (const { topic, partition } of next) this.#pace(this.#partitionOf(topic, partition))
    return added
  }

  #partitionOf (topic: string, partition: number): PartitionProgress {
    const name = `${topic}/${partition}`
    let progress = this.#partitions.get(name)
    if (progress === undefined) {
      this.#partitions.set(
        name,
        progress = { name, topic, partition, first: undefined, last: undefined, count: 0, end: 0, isPaused: false }
      )
    }
    return progress
  }

  done (tracked: TrackedMessage): void {
    if (this.#isFinished) return // the handler was abandoned
    tracked.isDone = true
    const { partition } = tracked
    if (partition.first !== tracked) return
    while (partition.first?.isDone === true) {
      const done: TrackedMessage = partition.first
      partition.first = done.next
      done.next = undefined // an old message would keep young ones in memory
    }
    if (partition.first === undefined) partition.last = undefined
    if (partition.isPaused) this.#pace(partition)
    this.#commitSoon(partition)
  }

  #commitSoon (partition: PartitionProgress): void {
    this.#moved.add(partition)
    if (this.#committing === undefined) {
      this.#committing = this.#commitAll()
      this.#committing.catch(error => this.#reading.feed.fail(error))
    }
  }

  #pace (partition: PartitionProgress): void {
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
      const next = Array.from(this.#moved, ({ topic, partition, first, end }) => ({
        topic,
        partition,
        offset: first?.message.offset ?? end
      }))
      this.#moved.clear()
      await offsets.advance(next)
    }
    this.#committing = undefined
  }

  /** Resolves when all progress is committed, also that of messages behind one that is not done. */
  async finish (): Promise<void> {
    this.#isFinished = true
    for (const partition of this.#partitions.values()) {
      for (let tracked = partition.first; tracked !== undefined; tracked = tracked.next) {
        if (!tracked.isDone) continue
        this.#reading.offsets.finished.add(tracked.message)
        this.#commitSoon(partition)
      }
    }
    await this.#committing
  }
}
