/**
 * Holds linearizable reads at the leader (Raft's ReadIndex). A leader may have a successor that it has not heard of, so
 * a read is ready only when both conditions hold:
 *
 * 1. A majority has confirmed the leader in a round that began after the read arrived.
 * 2. The owner has applied the log up to the read index: the high watermark when the read arrived.
 *
 * Both values only grow within a term, so reads become ready in arrival order. Rounds start again in each term, so the
 * owner must call {@link ReadIndexQueue.clear} when the leader is deposed, before it takes another read.
 */
import type { Outbox } from '../../runtime/actor.ts'
import type { Replica } from './replica.ts'

type Leader = Pick<Replica, 'readIndex' | 'confirmedRound' | 'highWatermark'>

export class ReadIndexQueue<Read> {
  readonly #replica: Leader
  readonly #capacity: number
  #waiting: Array<{ readonly read: Read, readonly round: number, readonly readIndex: number }> = []

  /** @param capacity  the limit on waiting reads, which the owner must check with {@link isFull} before it adds one */
  constructor (replica: Leader, capacity = Infinity) {
    this.#replica = replica
    this.#capacity = capacity
  }

  get count (): number {
    return this.#waiting.length
  }

  /** @param others  the number of the owner's other requests in flight that count towards the capacity */
  isFull (others = 0): boolean {
    return this.count + others >= this.#capacity
  }

  /**
   * Queues the read, and starts a round of heartbeats to confirm that this replica still leads. It must be a leader
   * that knows all earlier commits. With only one voter, the read is confirmed at once and no response arrives. The
   * caller must then arrange to take the read later, for example at the end of the event loop turn.
   * @returns the number of that round
   */
  add (read: Read, out: Outbox): number {
    const round = this.#replica.readIndex(out)
    this.#waiting.push({ read, round, readIndex: this.#replica.highWatermark })
    return round
  }

  /**
   * Returns whether the oldest waiting read can be served. If any read is waiting, only the leader may call this.
   * @param appliedEnd the offset just past the last applied log entry; omit it if entries are applied on commit
   */
  hasReady (appliedEnd = Infinity): boolean {
    const oldest = this.#waiting[0]
    return oldest !== undefined && oldest.round <= this.#replica.confirmedRound && oldest.readIndex <= appliedEnd
  }

  /** Removes and returns the oldest read. Check {@link hasReady} first. */
  take (): Read {
    return this.#waiting.shift()!.read
  }

  /** Removes the oldest read that matches, if there is one. */
  cancel (matches: (read: Read) => boolean): void {
    const at = this.#waiting.findIndex(({ read }) => matches(read))
    if (at >= 0) this.#waiting.splice(at, 1)
  }

  /** Removes and returns all reads, oldest first, so that the owner can reject them. */
  clear (): Read[] {
    return this.#waiting.splice(0).map(({ read }) => read)
  }
}
