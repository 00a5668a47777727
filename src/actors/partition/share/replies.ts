/** Sends the replies of a share state, and holds those that must not leave before a save is committed. */
import { assert } from '../../../base/assert.ts'
import { AcknowledgeType } from '../../../protocol/record/acknowledge-type.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { Outbox, Reply } from '../../../runtime/actor.ts'
import type { BufferPool } from '../buffer-pool.ts'
import type { Locks } from './locks.ts'
import {
  emptyShareReplies,
  type ShareAcknowledge,
  type ShareAcknowledged,
  type ShareAcquire,
  type ShareAcquired,
  type ShareRequest,
  type ShareSkip,
  type ShareSkipped
} from './messages.ts'

export function replyEmpty ({ kind, replyTo, correlation }: ShareRequest, errorCode: number, out: Outbox): void {
  out.tell<Reply & { errorCode: number }>(replyTo, { ...emptyShareReplies[kind], correlation, errorCode })
}

export const isFetch = ({ kind }: ShareRequest): boolean => kind === 'share-acquire' || kind === 'share-watch'

/** Replies that the coordinator is away. Fetches are merely empty, because Java's consumer throws on such errors. */
export function replyLate (request: ShareRequest, out: Outbox): void {
  replyEmpty(request, isFetch(request) ? ErrorCode.NONE : ErrorCode.REQUEST_TIMED_OUT, out)
}

interface Held {
  readonly request: ShareAcknowledge | ShareAcquire | ShareSkip
  readonly reply: ShareAcknowledged | ShareAcquired | ShareSkipped
  /** The save that the reply waits for. */
  readonly sequence: number
  readonly deadline: number
}

const bytesOf = ({ reply }: Held): number => reply.kind === 'share-acquired' ? reply.records.length : 0

/** Unlocks the records of a reply that will never be sent. */
export function giveBack ({ request, reply }: Held, locks: Locks, now: number): void {
  if (reply.kind !== 'share-acquired') return
  const ranges = reply.ranges.map((value, at) => at % 3 === 2 ? AcknowledgeType.giveBack : value)
  locks.acknowledge(request.memberId, ranges, now)
}

export class HeldReplies {
  /** The size of the records in the replies. */
  bytes = 0
  /** The earliest deadline. */
  dueAt = Infinity
  #held: Held[] = []

  get count (): number {
    return this.#held.length
  }

  add (held: Held): void {
    this.#held.push(held)
    this.bytes += bytesOf(held)
    this.dueAt = Math.min(this.dueAt, held.deadline)
  }

  sendSaved (savedSequence: number, pool: BufferPool, out: Outbox): void {
    if (this.#held.length === 0 || this.#held[0]!.sequence > savedSequence) return
    for (const { request, reply } of this.take(held => held.sequence <= savedSequence)) {
      out.tell(request.replyTo, reply)
      if (reply.kind === 'share-acquired') pool.give(reply.records)
    }
  }

  /** Gives up replies. Their records were never delivered, and become available again. */
  cancel (matches: (held: Held) => boolean, locks: Locks, out: Outbox, now: number): void {
    for (const held of this.take(matches)) {
      replyLate(held.request, out)
      giveBack(held, locks, now)
    }
  }

  take (matches: (held: Held) => boolean): Held[] {
    const all = this.#held
    const taken: Held[] = []
    this.#held = []
    this.bytes = 0
    this.dueAt = Infinity
    for (const held of all) {
      if (matches(held)) taken.push(held)
      else this.add(held)
    }
    return taken
  }

  checkInvariants (savedSequence: number): void {
    let sequenceMin = savedSequence + 1
    for (const { sequence } of this.#held) {
      assert(sequence >= sequenceMin, 'the held replies wait for saves that are not committed, oldest first')
      sequenceMin = sequence
    }
    assert(this.bytes === this.#held.reduce((sum, held) => sum + bytesOf(held), 0), 'the held records are counted')
    const dueAt = this.#held.reduce((earliest, { deadline }) => Math.min(earliest, deadline), Infinity)
    assert(this.dueAt === dueAt, 'the held replies are due at their earliest deadline')
  }
}
