/**
 * Reads a partition of a topic with delays from its start, while all others work, and now and then deletes what it has
 * read. When they are done it waits until all that is due was delivered, lists what is still pending, and reads up to
 * the end.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { delayedList } from '../../../src/protocol/apis/delayed-list.ts'
import { deleteRecords } from '../../../src/protocol/apis/delete-records.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { listOffsets } from '../../../src/protocol/apis/list-offsets.ts'
import type { Server } from '../client-network.ts'
import type { HalfMessage } from '../delayed-observations.ts'
import type { Invariant } from '../invariant.ts'
import type { DelayedMessages } from './delayed-messages.ts'
import { beginningMs } from './delayed-producer.ts'
import { readTexts, type OnBatch, type PartitionResponse } from './fetched.ts'
import { textOfHalf } from './half-messages.ts'
import type { SimClient } from './sim-client.ts'

export interface DelayedReaderOptions {
  readonly client: SimClient
  readonly messages: DelayedMessages
  /** Of this partition. */
  readonly halves: readonly HalfMessage[]
  readonly partition: number
  /** Between two fetches, about. */
  readonly pauseMs: number
  readonly onBatch: OnBatch
  readonly tell: (what: (invariant: Invariant) => void) => void
}

const fetchVersion = 12
const listVersion = 7
const latest = -1
const earliest = -2
const deleteVersion = 2
const deleteMs = 1000
/** Of all fetches that bring something. */
const deletesShare = 0.02
const bytesMax = 1 << 20
const maxWaitMs = 200
/** Small, so that there are several. */
const pageMessages = 20

export class DelayedReader {
  readonly #options: DelayedReaderOptions
  readonly #client: SimClient
  #position = 0
  /** Exclusive; where it ends. */
  #end = Infinity
  /** By the first word of the message. */
  readonly #reads = new Map<string, number>()
  /** Offsets in ids. */
  readonly #listed = new Set<number>()
  #hasMissed = false
  isDone = false

  constructor (options: DelayedReaderOptions) {
    this.#options = options
    this.#client = options.client
  }

  start (): void {
    this.#client.refresh(() => this.#read())
  }

  /** Nobody puts, cancels or changes anything any more. */
  finish (): void {
    this.#list(0, -1)
  }

  #read (): void {
    const client = this.#client
    const { partition, pauseMs } = this.#options
    if (this.#position >= this.#end) return this.#tellAll()
    const again = (): void => {
      client.later(pauseMs * 2 * client.random.next(), () => this.#read())
    }
    const leader = client.leaderOf(partition)
    if (leader === undefined) return client.refresh(again)
    client.call(leader, fetch, fetchVersion, {
      maxWaitMs,
      minBytes: 1,
      maxBytes: bytesMax,
      topics: [{
        name: client.topic,
        partitions: [{ index: partition, fetchOffset: this.#position, partitionMaxBytes: bytesMax }]
      }]
    }, response => {
      const reply = response?.topics[0]?.partitions[0]
      if (reply?.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return this.#catchUp(leader, again)
      if (reply?.errorCode !== ErrorCode.NONE) return client.refresh(again)
      const from = this.#position
      this.#take(reply)
      if (this.#position === from) again()
      else if (client.random.next() < deletesShare) this.#delete(leader)
      else this.#read()
    })
  }

  /** What it wants to read has expired, or a leader that was deposed does not have it. */
  #catchUp (leader: Server, again: () => void): void {
    const client = this.#client
    this.#askOffset(leader, earliest, offset => {
      if (offset !== undefined && offset > this.#position) {
        this.#position = offset
        this.#hasMissed = true
      }
      client.refresh(again)
    })
  }

  /** Whatever comes of it: what was read is not needed any more. */
  #delete (leader: Server): void {
    const client = this.#client
    const { messages, partition } = this.#options
    messages.deletes(partition)
    const request = {
      timeoutMs: deleteMs,
      topics: [{ name: client.topic, partitions: [{ index: partition, offset: this.#position }] }]
    }
    client.call(leader, deleteRecords, deleteVersion, request, () => this.#read())
  }

  #take (response: PartitionResponse): void {
    const { partition, onBatch } = this.#options
    const { texts, next } = readTexts(this.#client, partition, this.#position, response, onBatch)
    this.#position = next
    for (const text of texts) {
      const name = text.split(' ', 1)[0]!
      this.#reads.set(name, (this.#reads.get(name) ?? 0) + 1)
    }
  }

  /** Lists all that is pending, once nothing of it is due. */
  #list (fromMs: number, afterOffset: number): void {
    const client = this.#client
    const { partition } = this.#options
    const leader = client.leaderOf(partition)
    const again = (): void => client.refresh(() => this.#list(fromMs, afterOffset))
    if (leader === undefined) return again()
    client.call(leader, delayedList, 0, {
      fromMs,
      limit: pageMessages,
      topics: [{ name: client.topic, partitions: [{ index: partition, afterOffset }] }]
    }, response => {
      const reply = response?.topics[0]?.partitions[0]
      client.world.note(
        'listed',
        leader.number,
        () =>
          `${client.name}: ${reply?.messages.length} of ${reply?.pending} from ${fromMs}, the next one is due at ${reply?.nextDueMs}: ${
            reply?.errorCode ?? 'no answer'
          }`
      )
      if (
        reply?.errorCode !== ErrorCode.NONE ||
        (reply.nextDueMs !== -1 && reply.nextDueMs < beginningMs + client.world.nowMs)
      ) return again()
      for (const { offset } of reply.messages) this.#listed.add(offset)
      const last = reply.messages.at(-1)
      if (last === undefined) this.#findEnd()
      else this.#list(last.dueMs, last.offset)
    })
  }

  #findEnd (): void {
    const client = this.#client
    const { partition } = this.#options
    const leader = client.leaderOf(partition)
    const again = (): void => client.refresh(() => this.#findEnd())
    if (leader === undefined) return again()
    this.#askOffset(leader, latest, offset => {
      if (offset === undefined) return again()
      this.#end = offset
      client.world.note('latest', 0, () => `${client.name}: ${offset}, read to ${this.#position}`)
    })
  }

  #askOffset (leader: Server, timestamp: number, done: (offset: number | undefined) => void): void {
    const client = this.#client
    client.call(leader, listOffsets, listVersion, {
      topics: [{ name: client.topic, partitions: [{ index: this.#options.partition, timestamp }] }]
    }, response => {
      const reply = response?.topics[0]?.partitions[0]
      done(reply?.errorCode === ErrorCode.NONE ? reply.offset : undefined)
    })
  }

  #tellAll (): void {
    const { messages, halves, partition, tell } = this.#options
    const mayBeExpired = this.#hasMissed
    this.isDone = true
    for (const half of halves) {
      const end = { half, reads: this.#reads.get(textOfHalf(half.number)) ?? 0, mayBeExpired }
      tell(invariant => invariant.halfEnded?.(end))
    }
    const place = messages.placeOf(partition)
    for (const message of messages.all) {
      if (message.place !== place) continue
      const end = {
        message,
        reads: this.#reads.get(String(message.number)) ?? 0,
        isListed: this.#listed.has(message.offset),
        mayBeExpired
      }
      tell(invariant => invariant.delayedEnded?.(end))
    }
  }
}
