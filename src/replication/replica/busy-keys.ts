/**
 * Makes a coordinator handle the changes to each key one after another. While a change (a step) waits to be committed
 * to the log, further requests for the same key queue here in arrival order.
 *
 * ```
 *   request ──▶ isBusy? ── no ──▶ its step ──▶ decide ── committed ──▶ next ──▶ take … until the key is busy again
 *                  └─ yes ─▶ wait
 * ```
 * A key can also be locked ("paused") without a log entry. Changes that do not conflict may be in flight together.
 */
import { assert } from '../../base/assert.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { Decided } from './log-entries.ts'
import type { Decisions } from './state-machine.ts'

interface KeyQueue<Request> {
  /** The number of uncommitted changes to this key, plus one for each pause of the key. */
  steps: number
  /** The time at which the newest change or pause of this key began. */
  busySince: number
  readonly waiting: Request[]
}

export class BusyKeys<Entry, Request> {
  readonly #decisions: Decisions<Entry>
  readonly #waitingMax: number
  readonly #queues = new Map<string, KeyQueue<Request>>()
  /** The keys whose change or pause has completed, waiting to be returned by {@link next}. */
  readonly #committed: string[] = []
  #waitingCount = 0

  /** @param waitingMax  the limit on waiting requests, across all keys */
  constructor (decisions: Decisions<Entry>, waitingMax: number) {
    this.#decisions = decisions
    this.#waitingMax = waitingMax
  }

  /** Whether the key has a change in flight or is paused, so that requests for it must {@link wait}. */
  isBusy (key: string): boolean {
    return (this.#queues.get(key)?.steps ?? 0) > 0
  }

  isAwaited (key: string): boolean {
    return (this.#queues.get(key)?.waiting.length ?? 0) > 0
  }

  /**
   * Proposes a change to the log, and locks the key until the change is committed and {@link next} has returned the
   * key. If the commit fails, the key stays locked. That is harmless, because the coordinator then stops.
   */
  decide (key: string, entries: readonly Entry[], decided: Decided, out: Outbox, now: number): void {
    this.pause(key, now)
    this.#decisions.decide(entries, (committed, out) => {
      decided(committed, out)
      if (committed) this.resume(key)
    }, out)
  }

  /** Locks the key, so its requests wait. To unlock it, call {@link resume}; that takes effect in {@link next}. */
  pause (key: string, now: number): void {
    const queue = this.#queues.get(key) ?? { steps: 0, busySince: now, waiting: [] }
    queue.steps++
    queue.busySince = now
    this.#queues.set(key, queue)
  }

  resume (key: string): void {
    this.#committed.push(key)
  }

  /** Whether the number of waiting requests is at its limit, so that no further request may {@link wait}. */
  get isFull (): boolean {
    return this.#waitingCount >= this.#waitingMax
  }

  /** @param isFirst  puts the request at the head of the queue, because it has already waited */
  wait (key: string, request: Request, isFirst = false): void {
    assert(this.isBusy(key) && !this.isFull, 'a request waits for a busy key, within the bound')
    this.#waitingCount++
    const { waiting } = this.#queues.get(key)!
    if (isFirst) waiting.unshift(request)
    else waiting.push(request)
  }

  forget (key: string, request: Request): void {
    const { waiting } = this.#queues.get(key)!
    waiting.splice(waiting.indexOf(request), 1)
    this.#waitingCount--
  }

  /**
   * Takes the oldest completed change or pause, so that it no longer blocks other requests for its key.
   * @returns its key, whose waiting requests the caller should now {@link take}; undefined if none has completed
   */
  next (): { readonly key: string, readonly busySince: number } | undefined {
    const key = this.#committed.shift()
    if (key === undefined) return undefined
    const queue = this.#queues.get(key)!
    queue.steps--
    return { key, busySince: queue.busySince }
  }

  /** Returns the key's oldest waiting request without removing it, or undefined while the key is busy. */
  peek (key: string): Request | undefined {
    return this.isBusy(key) ? undefined : this.#queues.get(key)?.waiting[0]
  }

  /**
   * Removes and returns the key's oldest waiting request.
   * @param canOverlap  tells whether a request may run while changes to the key are in flight; by default none may
   * @returns undefined if no request is waiting, or if the oldest must keep waiting
   */
  take (key: string, canOverlap: (request: Request) => boolean = () => false): Request | undefined {
    const queue = this.#queues.get(key)
    const request = queue?.waiting[0]
    if (request === undefined && queue?.steps === 0) this.#queues.delete(key)
    if (queue === undefined || request === undefined || (queue.steps > 0 && !canOverlap(request))) return undefined
    queue.waiting.shift()
    this.#waitingCount--
    return request
  }

  /** Yields all waiting requests, key by key. */
  *waiting (): Generator<Request> {
    for (const { waiting } of this.#queues.values()) yield* waiting
  }
}
