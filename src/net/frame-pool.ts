/**
 * A pool of buffers for requests that do not fit into one read. Buffer sizes are powers of two, and buffers are reused
 * so that the same pages stay in use.
 *
 * The pool is bounded: when `bytesMax` is lent out, further connections wait until a buffer is returned. Meanwhile they
 * keep the bytes that they have already received, up to another `bytesMax` in total. In addition, one request that
 * has received more than a MiB, or more than `bytesMax`, may wait.
 *
 * A share is a sub-pool with a lower limit and its own queue, so connections that exhaust it delay no others.
 *
 * Clients' pools have a {@link PoolWatchdog}. They shrink while the broker is short of memory, prefer small requests
 * under overload, and lend buffers above 16 MiB one at a time, in their exact size and outside their limit.
 */
import { assert } from '../base/assert.ts'

const classBytesMin = 4 * 1024
/**
 * The most bytes of idle buffers to keep for reuse. This is enough for 8 MiB requests. Discarding the buffers after
 * each such request would cause a full garbage collection.
 */
const idleBytesMaxDefault = 16 * 1024 * 1024
/**
 * How often other requests may get a buffer ahead of the one that has waited longest. After that it must be served
 * next, so that small requests cannot starve a large one.
 */
const passesMax = 1000
const oversizedBytes = 1024 * 1024
const pooledBytesMax = 16 * 1024 * 1024
/** Buffers up to this size may exceed a watched pool's limit by an eighth, so that large ones do not block them. */
const smallBytesMax = 64 * 1024
/** A smaller part of the pool would not hold two full batches. */
const sharersMax = 3

export interface FrameWaiter {
  /** Called when the pool can lend a buffer of the size that this waiter asked for. */
  memoryFree(): void
  /** Closes the connection, because others need its memory. `reason` is for the log. */
  evict?(reason?: string): void
}

export interface Upload extends Required<FrameWaiter> {
  /** Returns the bytes that `buffer` has received, or undefined if it does not wait for the client. */
  arrivedIn(buffer: Uint8Array): number | undefined
  /** Whether further requests lie behind one that the broker has postponed. */
  readonly isPipelined?: boolean
}

/** See upload-watchdog.ts. */
export interface PoolWatchdog {
  readonly isShort: boolean
  readonly isOverloaded: boolean
  readonly threads: number
  /** Returns undefined while the broker lacks the memory. */
  allocateLarge(bytes: number): Uint8Array | undefined
  lent(buffer: Uint8Array, pool: FramePool, upload: Upload): void
  /** Returns false if the buffer has been written off. */
  returned(buffer: Uint8Array): boolean
  /** Called when a connection begins to wait. */
  awaited(): void
}

interface Wait {
  /** The pool that was asked first, which stands for the waiter's user. */
  readonly user: FramePool
  readonly wantedBytes: number
  readonly keptBytes: number
}

/** Counts the request bytes already received by connections that wait for a buffer, here or in a sub-pool. */
interface Kept {
  readonly bytesMax: number
  bytes: number
  /** The part of `bytes` for each user that has any. */
  readonly byUser: Map<FramePool, number>
  /**
   * One waiting connection may already have received much of a large request. It is recorded here and left
   * out of `bytes`, because it alone would use up the limit of all connections.
   */
  oversized: FrameWaiter | undefined
  /** The pools in which connections wait. */
  readonly pools: Set<FramePool>
}

/** The idle buffers of one size. The most recently used is last. */
interface Idle {
  readonly buffers: Uint8Array[]
  /** How many of the first buffers have not been lent since the last trim, and in the interval before that. */
  unused: number
  unusedBefore: number
}

export type FrameMemory = Pick<FramePool, 'acquire' | 'release' | 'wait' | 'leave'>

export class FramePool {
  readonly #bytesMax: number
  readonly #idleBytesMax: number
  readonly #idle = new Map<number, Idle>()
  /** The waiters, in arrival order. */
  readonly #waits = new Map<FrameWaiter, Wait>()
  /** The parent pool that supplies the buffers, if this is a sub-pool created by {@link share}. */
  #whole: FramePool | undefined
  /** Lends the buffers above {@link pooledBytesMax}, if the pool is watched. */
  #large: FramePool | undefined
  #watchdog: PoolWatchdog | undefined
  #kept: Kept
  #idleBytes = 0
  #lentBytes = 0
  /** How many buffers went to others while the current first waiter was next in line; see {@link passesMax}. */
  #passes = 0
  #serving = false
  #again = false

  /** @param idleBytesMax  the total size of the idle buffers kept for reuse; further ones become garbage */
  constructor (bytesMax: number, idleBytesMax = idleBytesMaxDefault) {
    this.#bytesMax = bytesMax
    this.#idleBytesMax = idleBytesMax
    this.#kept = { bytesMax, bytes: 0, byUser: new Map(), oversized: undefined, pools: new Set() }
  }

  /** Returns a pool that lends at most `bytesMax` of this pool's buffers at a time, or one larger buffer. */
  share (bytesMax: number): FramePool {
    const share = new FramePool(bytesMax)
    share.#whole = this
    share.#kept = this.#kept
    share.#large = this.#large
    share.#watchdog = this.#watchdog
    return share
  }

  /** Call it before the pool is used. */
  watchWith (watchdog: PoolWatchdog): void {
    this.#large = new FramePool(0, 0)
    this.#large.#kept = this.#kept
    this.#watchdog = this.#large.#watchdog = watchdog
  }

  /** The lent and idle buffers, and what the waiting connections keep. */
  get heldBytes (): number {
    return this.#lentBytes + (this.#large?.lentBytes ?? 0) + this.#idleBytes + this.#kept.bytes
  }

  /** Whether a connection waits for the memory that this pool has lent. */
  get isAwaited (): boolean {
    return this.#waits.size > 0 || this.#whole?.isAwaited === true
  }

  get lentBytes (): number {
    return this.#lentBytes
  }

  /**
   * Lends a buffer of at least `bytes`, or returns undefined while the pool is exhausted. A buffer larger than
   * `bytesMax` is lent when no other buffer is, so that a large request is delayed rather than impossible.
   */
  acquire (bytes: number, upload?: Upload): Uint8Array | undefined {
    if (bytes > pooledBytesMax && this.#large !== undefined) return this.#large.acquire(bytes, upload)
    if (!this.#mayLend(bytes)) return undefined
    const buffer = this.#whole === undefined ? this.#allocate(bytes) : this.#whole.acquire(bytes)
    if (buffer === undefined) return undefined
    if (this.#waits.size > 0) this.#passes++
    this.#lentBytes += buffer.length
    if (upload !== undefined) this.#watchdog?.lent(buffer, this, upload)
    return buffer
  }

  #allocate (bytes: number): Uint8Array | undefined {
    if (bytes > pooledBytesMax && this.#watchdog !== undefined) return this.#watchdog.allocateLarge(bytes)
    const size = classBytes(bytes)
    const idle = this.#idle.get(size)
    if (idle === undefined || idle.buffers.length === 0) return new Uint8Array(Buffer.allocUnsafeSlow(size).buffer)
    const buffer = idle.buffers.pop()!
    idle.unused = Math.min(idle.unused, idle.buffers.length)
    this.#idleBytes -= size
    return buffer
  }

  /**
   * Drops the buffers that have stayed idle through two intervals between calls. With a call each second, they are
   * garbage before an idle thread collects it.
   */
  trim (): void {
    for (const [size, idle] of this.#idle) {
      const count = Math.min(idle.unused, idle.unusedBefore)
      idle.buffers.splice(0, count)
      this.#idleBytes -= count * size
      idle.unusedBefore = idle.unused - count
      idle.unused = idle.buffers.length
    }
  }

  dropIdle (): void {
    this.#idle.clear()
    this.#idleBytes = 0
  }

  /** Stops counting a lent buffer against the limit. {@link serveAll} must follow. */
  writeOff (bytes: number): void {
    this.#lentBytes -= bytes
    this.#whole?.writeOff(bytes)
  }

  /**
   * Serves the waiters of this pool and its sub-pools, and returns whether some remain.
   * @param hasStalls  whether uploads have stalled
   */
  serveAll (hasStalls: boolean): boolean {
    for (const pool of [...this.#kept.pools]) {
      pool.#reorder(hasStalls)
      pool.#serve()
    }
    return this.#kept.pools.size > 0
  }

  /**
   * Moves the requests that are smaller than the first waiter's right behind it. After stalls, the newest waiter goes
   * first and then the smallest, because the older ones have probably stalled too, and would each hold up the queue.
   */
  #reorder (hasStalls: boolean): void {
    const [first, ...rest] = hasStalls ? [...this.#waits].reverse() : this.#waits
    if (first === undefined) return
    const rankOf = ({ wantedBytes }: Wait): number =>
      hasStalls ? wantedBytes : Number(wantedBytes > first[1].wantedBytes / 2)
    rest.sort(([, a], [, b]) => rankOf(a) - rankOf(b))
    this.#waits.clear()
    for (const [waiter, wait] of [first, ...rest]) this.#waits.set(waiter, wait)
  }

  /** Takes back a buffer from {@link acquire}. Its holder must not touch it again. */
  release (buffer: Uint8Array): void {
    const size = buffer.length
    if (size > pooledBytesMax && this.#large !== undefined) return this.#large.release(buffer)
    if (this.#watchdog?.returned(buffer) === false) return
    this.#lentBytes -= size
    assert(this.#lentBytes >= 0, 'a frame buffer came back twice')
    if (this.#whole !== undefined) {
      this.#whole.release(buffer)
    } else if (this.#idleBytes + size <= this.#idleBytesMax) {
      let idle = this.#idle.get(size)
      if (idle === undefined) this.#idle.set(size, idle = { buffers: [], unused: 0, unusedBefore: 0 })
      idle.buffers.push(buffer)
      this.#idleBytes += size
    }
    this.#serve()
  }

  /**
   * Calls, in order, each waiter whose request fits. A large request that does not fit yet does not block the small
   * ones behind it.
   */
  #serve (): void {
    // A waiter's callback may release a buffer and so re-enter this method. That only makes the outer loop repeat.
    this.#again = true
    if (this.#serving) return
    this.#serving = true
    while (this.#again) {
      this.#again = false
      // A waiter rejoins the queue if the broker lacks the memory for its buffer, and must not be called again then.
      let left = this.#waits.size
      for (const [waiter, { wantedBytes }] of this.#waits) {
        if (left-- === 0 || !this.#hasCapacity(classBytesMin)) break
        // Once the oldest waiter has been overtaken too often, the next buffer is reserved for it. Do not wake the
        // others then: they would get no buffer and rejoin the queue, so this loop would never end.
        if (this.#isOverdue() && waiter !== this.#first()) break
        if (!this.#hasCapacity(wantedBytes)) continue
        this.#remove(waiter)
        waiter.memoryFree()
      }
    }
    this.#serving = false
  }

  /**
   * Queues `waiter`, which must not be queued yet, and calls it once when a buffer of `wantedBytes` is available.
   * {@link leave} cancels the wait.
   *
   * @param keptBytes the bytes of the request that the waiter has already received, and keeps in memory meanwhile
   * @returns false if the waiters already keep too many bytes, so that the request must be dropped
   */
  wait (waiter: FrameWaiter, wantedBytes: number, keptBytes: number, user: FramePool = this): boolean {
    if (wantedBytes > pooledBytesMax && this.#large !== undefined) {
      return this.#large.wait(waiter, wantedBytes, keptBytes, user)
    }
    if (this.#whole !== undefined && this.#mayLend(wantedBytes)) {
      return this.#whole.wait(waiter, wantedBytes, keptBytes, user)
    }
    const kept = this.#kept
    const isOversized = keptBytes > Math.min(kept.bytesMax, oversizedBytes) && kept.oversized === undefined
    const counted = isOversized ? 0 : keptBytes
    const wait = { user, wantedBytes, keptBytes: counted }
    if (counted > 0 && !this.#mayKeep(counted) && !this.#evictFor(wait)) return false
    assert(!this.#waits.has(waiter), 'a connection waits for one request at a time')
    if (isOversized) kept.oversized = waiter
    this.#countKept(user, counted)
    this.#waits.set(waiter, wait)
    kept.pools.add(this)
    this.#watchdog?.awaited()
    return true
  }

  #countKept (user: FramePool, addedBytes: number): void {
    this.#kept.bytes += addedBytes
    if (addTo(this.#kept.byUser, user, addedBytes) === 0) this.#kept.byUser.delete(user)
  }

  #mayKeep (addedBytes: number): boolean {
    const { bytes, bytesMax } = this.#kept
    return this.#fits(bytes + addedBytes, bytesMax, this.#watchdog?.isOverloaded === true ? 2 * this.#sharers : 1)
  }

  /** Evicts the largest requests of the users that keep most, until the other waiters keep no more than they may. */
  shed (): void {
    // A waiter's rank is what its user keeps for it and for all smaller requests.
    const sums = new Map<FramePool, number>()
    const ranked = this.#allWaits().sort((a, b) => b.wait.wantedBytes - a.wait.wantedBytes).reverse()
      .map(({ pool, waiter, wait }) => ({ pool, waiter, rank: addTo(sums, wait.user, wait.keptBytes) }))
    for (const { pool, waiter } of ranked.sort((a, b) => a.rank - b.rank).reverse()) {
      if (this.#mayKeep(0)) return
      if (!pool.#waits.has(waiter)) continue
      pool.#remove(waiter)
      waiter.evict?.()
    }
  }

  /**
   * Makes room for a waiter at the expense of the user that keeps most. If that is its own, it evicts only larger
   * requests, and spares the users that keep less. Returns false if there are too few.
   */
  #evictFor ({ user, wantedBytes, keptBytes }: Wait): boolean {
    if (this.#watchdog === undefined) return false
    const { byUser } = this.#kept
    const [size, ownBytes] = [classBytes(wantedBytes), byUser.get(user) ?? 0]
    const [most] = byUser.entries().reduce((a, b) => b[1] > a[1] ? b : a, [user, ownBytes + keptBytes])
    const isSpared = (other: FramePool): boolean => other !== user && (byUser.get(other) ?? 0) < ownBytes
    const candidates = this.#allWaits(wait =>
      wait.keptBytes > 0 && (most === user ? wait.wantedBytes > size && !isSpared(wait.user) : wait.user === most)
    )
    // Those that keep most go first, so that few connections are closed.
    for (const { pool, waiter, wait } of candidates.sort((a, b) => b.wait.keptBytes - a.wait.keptBytes)) {
      if (pool.#waits.get(waiter) !== wait) continue
      pool.#remove(waiter)
      waiter.evict?.()
      if ((keptBytes -= wait.keptBytes) <= 0) return true
    }
    return false
  }

  /** Returns the waiters of this pool and of those that share its limit. */
  #allWaits (isWanted = (_: Wait) => true): Array<{ pool: FramePool, waiter: FrameWaiter, wait: Wait }> {
    const found = []
    for (const pool of this.#kept.pools) {
      for (const [waiter, wait] of pool.#waits) if (isWanted(wait)) found.push({ pool, waiter, wait })
    }
    return found
  }

  /** Removes `waiter` from the queue, if it is there, and serves the waiters that it was blocking. */
  leave (waiter: FrameWaiter): void {
    const heldUp = this.#isOverdue()
    this.#remove(waiter)
    if (heldUp && !this.#isOverdue()) this.#serve()
    this.#whole?.leave(waiter)
    this.#large?.leave(waiter)
  }

  /** Checks the sums of kept bytes against the waiters. */
  checkInvariants (): void {
    const { bytes, byUser } = this.#kept
    const sums = new Map<FramePool, number>()
    for (const { wait } of this.#allWaits(wait => wait.keptBytes > 0)) addTo(sums, wait.user, wait.keptBytes)
    assert(sums.size === byUser.size, 'only the users that keep bytes have a sum')
    for (const [user, sum] of sums) assert(byUser.get(user) === sum, "a user's sum is that of its waiters")
    assert(bytes === sums.values().reduce((a, b) => a + b, 0), 'the total is that of all waiters')
  }

  #remove (waiter: FrameWaiter): void {
    if (this.#first() === waiter) this.#passes = 0
    if (this.#kept.oversized === waiter) this.#kept.oversized = undefined
    const wait = this.#waits.get(waiter)
    if (wait !== undefined) this.#countKept(wait.user, -wait.keptBytes)
    this.#waits.delete(waiter)
    if (this.#waits.size === 0) this.#kept.pools.delete(this)
  }

  #first (): FrameWaiter | undefined {
    return this.#waits.size === 0 ? undefined : this.#waits.keys().next().value
  }

  #isOverdue (): boolean {
    return this.#passes >= passesMax
  }

  #mayLend (bytes: number): boolean {
    return this.#hasCapacity(bytes) && !this.#isOverdue()
  }

  #hasCapacity (bytes: number): boolean {
    const factor = bytes <= smallBytesMax && this.#watchdog !== undefined ? 1.125 : 1
    return this.#lentBytes === 0 ||
      this.#fits(this.#lentBytes + classBytes(bytes), factor * this.#bytesMax, this.#sharers)
  }

  get #sharers (): number {
    return Math.min(sharersMax, this.#watchdog?.threads ?? 1)
  }

  /** While the broker is short of memory, only a quarter of each limit applies, which `sharers` threads divide. */
  #fits (bytes: number, bytesMax: number, sharers = 1): boolean {
    return bytes <= bytesMax / 4 / sharers || (bytes <= bytesMax && this.#watchdog?.isShort !== true)
  }
}

/** Returns the new sum. */
function addTo (sums: Map<FramePool, number>, user: FramePool, bytes: number): number {
  const sum = (sums.get(user) ?? 0) + bytes
  sums.set(user, sum)
  return sum
}

function classBytes (bytes: number): number {
  let size = classBytesMin
  while (size < bytes) size *= 2
  return size
}
