/**
 * Credit-based admission control for client requests.
 *
 * Clients can send faster than a partition writes. If its mailbox refused the surplus, the broker would already have
 * read and parsed those requests, and the clients would send them again. The surplus should instead stay in the
 * clients' sockets, where TCP slows the senders down. So each target actor, such as a partition, has a pool of credit
 * on each thread, counted in requests and in bytes:
 *
 * ```
 *   socket --> take credit --> mailbox --> log --> reply
 *     ^            |  ^                              |
 *     '-- pause ---'  '------ return the credit -----'
 * ```
 * Invariant: a request holds its credit for as long as it is in a mailbox, a ring or an append buffer, so the pools
 * bound those. Replies, disk completions and timers use the capacity that was reserved when their request was admitted.
 *
 * A request may have several targets, and takes credit from all of them or from none. Without credit, it waits in the
 * queue of every target it needs. New requests never overtake, so the oldest waiter is first in all its queues and is
 * served as soon as the credit is available. No request starves, and none deadlocks, because a waiter holds no credit.
 *
 * Source: Kung and Morris 1995, "Credit-based flow control for ATM networks"; Havender 1968, "Avoiding deadlock in
 * multitasking systems", for taking all resources at once.
 */
import { assert } from '../base/assert.ts'
import type { ActorId } from '../base/ids.ts'

export interface CreditLimits {
  /** The maximum number of requests in flight from this network actor to one target. */
  readonly countMax: number
  /**
   * The maximum total size of the requests in flight to one target. A single larger request is admitted when nothing
   * else is in flight to that target.
   */
  readonly bytesMax: number
}

export interface CreditWanted {
  readonly target: ActorId
  /** The size of the request. A request of size 0 is always admitted and does not count against the limits. */
  readonly bytes: number
}

interface Waiter {
  readonly wanted: readonly CreditWanted[]
  readonly resume: () => void
}

class Pool {
  count = 0
  bytes = 0
  readonly waiters: Waiter[] = []

  hasCapacity (bytes: number, limits: CreditLimits): boolean {
    if (this.count === 0) return true
    return this.count < limits.countMax && this.bytes + bytes <= limits.bytesMax
  }

  give (bytes: number): void {
    this.count--
    this.bytes -= bytes
    assert(this.count >= 0 && this.bytes >= 0, 'more credit returned than was taken')
  }
}

export class Credits {
  readonly #limits: CreditLimits
  readonly #pools = new Map<ActorId, Pool>()
  /** The actors whose waiting requests may now proceed, because capacity was freed or their queue has advanced. */
  readonly #touched = new Set<ActorId>()
  #resuming = false

  constructor (limits: CreditLimits) {
    this.#limits = limits
  }

  /** Reserves capacity at `target` for one request. Returns false if too little is free or others are waiting. */
  take (target: ActorId, bytes: number): boolean {
    if (bytes === 0) return true
    const pool = this.#poolOf(target)
    if (!this.#resuming && pool.waiters.length > 0) return false
    if (!pool.hasCapacity(bytes, this.#limits)) return false
    pool.count++
    pool.bytes += bytes
    return true
  }

  /** Reserves capacity at every target of a request, or at none. A target may appear more than once. */
  takeAll (wanted: readonly CreditWanted[]): boolean {
    for (let i = 0; i < wanted.length; i++) {
      if (this.take(wanted[i]!.target, wanted[i]!.bytes)) continue
      // A request's batches for one target may together exceed that target's limit, so reserving for them one by one
      // would never succeed. Such a request is admitted as a whole when none of its targets has requests in flight.
      while (--i >= 0) this.#return(wanted[i]!)
      return this.#takeOversized(wanted)
    }
    return true
  }

  /** Releases the capacity that one request had reserved, and resumes the waiting requests that now fit. */
  give (target: ActorId, bytes: number): void {
    if (bytes === 0) return
    const pool = this.#poolOf(target)
    pool.give(bytes)
    // Skip the set if no request waits for this target. Adding and deleting on every reply would keep reallocating it.
    if (pool.waiters.length > 0) this.#touched.add(target)
    if (!this.#resuming && this.#touched.size > 0) this.#wake()
  }

  /**
   * Calls `resume` once, when all targets have capacity for the request. The callback must reserve that capacity, which
   * nobody else can take meanwhile. To bound the queues, a connection may wait for only one request at a time.
   */
  waitForAll (wanted: readonly CreditWanted[], resume: () => void): void {
    const waiter = { wanted, resume }
    const targets = new Set<ActorId>()
    for (const { target, bytes } of wanted) {
      if (bytes === 0 || targets.has(target)) continue
      targets.add(target)
      this.#poolOf(target).waiters.push(waiter)
    }
    assert(targets.size > 0, 'waiting for no credit at all')
  }

  #wake (): void {
    this.#resuming = true
    try {
      for (const target of this.#touched) {
        this.#touched.delete(target)
        const { waiters } = this.#poolOf(target)
        // Make at most one pass, because a resumed waiter may queue again immediately.
        for (let left = waiters.length; left > 0 && waiters.length > 0 && this.#canResume(waiters[0]!); left--) {
          const waiter = waiters[0]!
          this.#dequeue(waiter)
          waiter.resume()
        }
      }
    } finally {
      this.#resuming = false
    }
  }

  #canResume (waiter: Waiter): boolean {
    const { wanted } = waiter
    for (let i = 0; i < wanted.length; i++) {
      if (wanted[i]!.bytes > 0 && this.#poolOf(wanted[i]!.target).waiters[0] !== waiter) return false
    }
    const admitted = this.takeAll(wanted)
    if (admitted) { for (let i = 0; i < wanted.length; i++) this.#return(wanted[i]!) }
    return admitted
  }

  /** Takes a waiting request out of the queues of all its target actors. This may unblock the requests behind it. */
  #dequeue (waiter: Waiter): void {
    for (const { target } of waiter.wanted) {
      const { waiters } = this.#poolOf(target)
      if (waiters[0] !== waiter) continue
      waiters.shift()
      if (waiters.length > 0) this.#touched.add(target)
    }
  }

  #takeOversized (wanted: readonly CreditWanted[]): boolean {
    for (const { target, bytes } of wanted) {
      const pool = this.#poolOf(target)
      if (bytes > 0 && (pool.count > 0 || (!this.#resuming && pool.waiters.length > 0))) return false
    }
    for (const { target, bytes } of wanted) {
      if (bytes === 0) continue
      const pool = this.#poolOf(target)
      pool.count++
      pool.bytes += bytes
    }
    return true
  }

  #return ({ target, bytes }: CreditWanted): void {
    if (bytes > 0) this.#poolOf(target).give(bytes)
  }

  #poolOf (target: ActorId): Pool {
    let pool = this.#pools.get(target)
    if (pool === undefined) this.#pools.set(target, pool = new Pool())
    return pool
  }
}
