/**
 * Adds the keys, values and headers of pending messages to the replies of queries. A partition reads for one reply at a
 * time, which bounds the memory. The messages are not locked meanwhile, so a query never holds up a delivery.
 *
 * | event | the message's `contentError` |
 * |---|---|
 * | the reply is full | THROTTLING_QUOTA_EXCEEDED, after which the client asks again |
 * | the message ends, or its body moves to another file, before it is read | the same |
 * | the body is damaged, or the read fails | KAFKA_STORAGE_ERROR |
 */
import type { Message } from '../../../base/effect.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { createdMsOf, messageBatch } from '../../../storage/pending/body.ts'
import type { PendingStore } from '../../../storage/pending/store.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { PendingMessage } from '../messages.ts'
import { statusOf } from './describe-slot.ts'
import type { PendingReplica } from './io.ts'
import type { PendingReads } from './reads.ts'
import { placeToRead, readBodies, type SlotBodies } from './slot-bodies.ts'

/** The limit for the contents of one reply. Its first message may exceed it. */
const replyBytesMax = 1 << 20
const askAgain = ErrorCode.THROTTLING_QUOTA_EXCEEDED

interface Wanted {
  readonly messages: PendingMessage[]
  readonly done: (out: Outbox) => void
}

export interface ContentsRead extends Message, SlotBodies {
  readonly kind: 'pending-contents-read'
  readonly wanted: Wanted
  /** One element per body: the message's index in the reply, and the body's segment at the start of the read. */
  readonly sources: ReadonlyArray<{ readonly index: number, readonly segment: number }>
}

export class Contents {
  readonly #replica: PendingReplica
  readonly #reads: PendingReads
  readonly #store: () => PendingStore
  /** The replies whose message contents must still be read, one at a time. The limit on open queries bounds it. */
  #queue: Wanted[] = []

  constructor (replica: PendingReplica, reads: PendingReads, store: () => PendingStore) {
    this.#replica = replica
    this.#reads = reads
    this.#store = store
  }

  /** Gives each of the messages that is pending a `content` or a `contentError`, and then calls `done`. */
  add (messages: PendingMessage[], done: Wanted['done'], out: Outbox): void {
    if (!messages.some(isPending)) done(out)
    else if (this.#queue.push({ messages, done }) === 1) this.#readNext(out)
  }

  bodiesRead ({ wanted, sources, bodies }: ContentsRead, out: Outbox): void {
    // Ignore a read that began before a leader change. The query that asked for it has already been rejected.
    if (wanted !== this.#queue[0]) return
    const { slots } = this.#store()
    for (const [i, { index, segment }] of sources.entries()) {
      const [message, body] = [wanted.messages[index]!, bodies[i]]
      const slot = slots.find(message.offset)
      const isInPlace = statusOf(slots, slot) !== undefined && slots.place(slot).segment === segment
      wanted.messages[index] = body === undefined
        ? { ...message, contentError: isInPlace ? ErrorCode.KAFKA_STORAGE_ERROR : askAgain }
        : { ...message, content: messageBatch([body], createdMsOf(body)) }
    }
    this.#queue.shift()!.done(out)
    this.#readNext(out)
  }

  stop (): void {
    this.#queue = []
  }

  #readNext (out: Outbox): void {
    while (this.#queue.length > 0) {
      const read = this.#plan(this.#queue[0]!)
      if (read.slots.length > 0) return out.effect(readBodies(read, this.#store(), this.#replica, this.#reads, read))
      this.#queue.shift()!.done(out)
    }
  }

  #plan (wanted: Wanted): ContentsRead {
    const { slots: table } = this.#store()
    const slots: number[] = []
    const sources: Array<ContentsRead['sources'][number]> = []
    let bytes = 0
    for (const [index, message] of wanted.messages.entries()) {
      if (!isPending(message)) continue
      const slot = table.find(message.offset)
      const place = statusOf(table, slot) === undefined ? undefined : placeToRead(table, slot)
      if (place !== undefined) bytes += Math.max(place.bytes, table.bodyBytes(slot))
      if (place === undefined || (bytes > replyBytesMax && slots.length > 0)) {
        wanted.messages[index] = { ...message, contentError: askAgain }
        continue
      }
      slots.push(slot)
      sources.push({ index, segment: place.segment })
    }
    return { kind: 'pending-contents-read', wanted, sources, slots, bodies: [] }
  }
}

const isPending = ({ dueMs }: PendingMessage): boolean => dueMs >= 0
