/**
 * Bounds the memory of the console's open requests. A request reserves the most that its work may take, and afterwards
 * keeps only what its response holds until the client has read it. A request never waits while it holds memory of the
 * same pool, so requests cannot block each other for good.
 */
import assert from 'node:assert'
import { getHeapStatistics } from 'node:v8'
import { timeoutSignal } from '../base/host/real-timers.ts'
import { RingMQError } from '../client/errors/error.ts'

export interface Holder {
  readonly caller: { readonly principal: string }
  /** Aborted at the end of the request, which releases its memory. */
  readonly signal: AbortSignal
}

const mib = 2 ** 20
/** A request that has waited this long gets status 429. */
const waitMsMax = 30_000

export class MemoryPool {
  readonly #size: number
  readonly #holders = new Map<Holder, number>()
  /** The waiting requests of each principal. The principals take turns, in the order of this map. */
  readonly #waiting = new Map<string, Set<() => void>>()

  /** @param size  requests are admitted while less is in use, and while their principal has less than half of it */
  constructor (size: number) {
    this.#size = size
  }

  get hasWaiters (): boolean {
    return this.#waiting.size > 0
  }

  has (holder: Holder): boolean {
    return this.#holders.has(holder)
  }

  /** Changes what a request holds, without waiting, because that memory is in use already. */
  keep (holder: Holder, bytes: number): void {
    if (holder.signal.aborted) return
    if (!this.has(holder)) {
      holder.signal.addEventListener('abort', () => {
        this.#holders.delete(holder)
        this.#admit()
      })
    }
    this.#holders.set(holder, bytes)
    this.#admit()
  }

  /**
   * Gives up what a request holds, and waits until it may take `bytes`.
   * @param onWait  called if the request has to wait, so that it can drop what it still refers to
   * @throws RingMQError  TOO_MANY_WAITING
   */
  async reserve (holder: Holder, bytes: number, { waitMs = waitMsMax, onWait = (): void => {} } = {}): Promise<void> {
    const { caller: { principal }, signal } = holder
    signal.throwIfAborted()
    this.keep(holder, 0)
    if (this.#hasRoom(principal)) return this.keep(holder, bytes)
    onWait()
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const ends = waitMs === Infinity ? [signal] : [signal, timeoutSignal(waitMs)]
    const queue = this.#waiting.get(principal) ?? new Set()
    const leave = (): void => {
      for (const end of ends) end.removeEventListener('abort', refuse)
      queue.delete(start)
      if (queue.size === 0) this.#waiting.delete(principal)
    }
    const start = (): void => {
      leave()
      this.#holders.set(holder, bytes)
      resolve()
    }
    const refuse = (): void => {
      leave()
      const detail = "other requests and unread responses use up the console's memory; retry when some have ended"
      reject(new RingMQError('TOO_MANY_WAITING', detail, { canRetry: true }))
    }
    for (const end of ends) end.addEventListener('abort', refuse)
    this.#waiting.set(principal, queue.add(start))
    await promise
  }

  checkInvariants (): void {
    for (const [principal, queue] of this.#waiting) {
      assert(queue.size > 0 && !this.#hasRoom(principal), 'a request waits only while there is no room for it')
    }
  }

  #admit (): void {
    // A principal that is set again is visited again, after the others.
    for (const [principal, queue] of this.#waiting) {
      if (!this.#hasRoom(principal)) continue
      this.#waiting.delete(principal)
      this.#waiting.set(principal, queue)
      queue.values().next().value!()
    }
  }

  #hasRoom (principal: string): boolean {
    let [used, own] = [0, 0]
    for (const [{ caller }, bytes] of this.#holders) {
      used += bytes
      if (caller.principal === principal) own += bytes
    }
    return used < this.#size && own < this.#size / 2
  }
}

/** The heap's limit follows the broker's memory. It counts only up to the largest that the broker gives the console. */
export const heapBytes = Math.min(400 * mib, getHeapStatistics().heap_size_limit)

/** The largest batch that the console decompresses, and so what a request reserves to read messages. */
export const unpackedBytesMax = 64 * mib

/** For requests that read messages. */
export const messageMemory = new MemoryPool(0.4 * heapBytes)
/** For request bodies and reserved jobs, so that producers and workers do not wait for searches. */
export const workMemory = new MemoryPool(0.16 * heapBytes)
/** For redriving and dropping dead letters, which can take minutes and cannot give way as a search does. */
export const settlementMemory = new MemoryPool(0.2 * heapBytes)

const garbageBytesMax = 0.08 * heapBytes
let liveBytes = 0

/** Left to itself, V8 fills the whole heap before it collects large strings, and buffers come on top of that. */
export function maybeCollectGarbage (): void {
  const usedBytes = (): number => {
    const { used_heap_size: heap, external_memory: buffers } = getHeapStatistics()
    return heap + buffers
  }
  const used = usedBytes()
  liveBytes = Math.min(liveBytes, used)
  if (used - liveBytes < garbageBytesMax) return
  globalThis.gc?.()
  liveBytes = usedBytes()
}
