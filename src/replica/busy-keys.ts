/**
 * Lets a coordinator change one thing at a time. While the entries of a key's step wait for their commit, what comes for that key waits here,
 * in order.
 *
 * ```
 *   request ──▶ isBusy? ── no ──▶ its step ──▶ decide ── committed ──▶ next ──▶ take, take, … until one of them makes the key busy again
 *                  └─ yes ─▶ wait
 * ```
 * A key may also be paused for what no entry of its own decides. Steps that only add to one another may be under way at once.
 */
import { assert } from '../base/assert.ts'
import type { Outbox } from '../runtime/actor.ts'
import type { Decided } from './log-entries.ts'
import type { Decisions } from './state-machine.ts'

interface Line<Request> {
  /** That are under way; a pause counts as one. */
  steps: number
  /** When the newest of them was decided. */
  busySince: number
  readonly waiting: Request[]
}

export class BusyKeys<Entry, Request> {
  readonly #decisions: Decisions<Entry>
  readonly #waitingMax: number
  readonly #lines = new Map<string, Line<Request>>()
  /** For each step that is committed, whose it was. */
  readonly #committed: string[] = []
  #waitingCount = 0

  /** @param waitingMax  requests that may wait, for all keys together */
  constructor (decisions: Decisions<Entry>, waitingMax: number) {
    this.#decisions = decisions
    this.#waitingMax = waitingMax
  }

  /** A step is under way: requests have to {@link wait}. */
  isBusy (key: string): boolean {
    return (this.#lines.get(key)?.steps ?? 0) > 0
  }

  /** Requests wait. */
  isAwaited (key: string): boolean {
    return (this.#lines.get(key)?.waiting.length ?? 0) > 0
  }

  /** The key is busy until this is committed, and until {@link next} gives it out. If it is lost, the coordinator ends. */
  decide (key: string, entries: readonly Entry[], decided: Decided, out: Outbox, now: number): void {
    this.pause(key, now)
    this.#decisions.decide(entries, (committed, out) => {
      decided(committed, out)
      if (committed) this.resume(key)
    }, out)
  }

  /** The key is busy until it is told to {@link resume}. */
  pause (key: string, now: number): void {
    const line = this.#lines.get(key) ?? { steps: 0, busySince: now, waiting: [] }
    line.steps++
    line.busySince = now
    this.#lines.set(key, line)
  }

  resume (key: string): void {
    this.#committed.push(key)
  }

  /** Nothing more may {@link wait}. */
  get isFull (): boolean {
    return this.#waitingCount >= this.#waitingMax
  }

  /** @param isFirst  it has waited already */
  wait (key: string, request: Request, isFirst = false): void {
    assert(this.isBusy(key) && !this.isFull, 'a request waits for a busy key, within the bound')
    this.#waitingCount++
    const { waiting } = this.#lines.get(key)!
    if (isFirst) waiting.unshift(request)
    else waiting.push(request)
  }

  /** It waits no more. */
  forget (key: string, request: Request): void {
    const { waiting } = this.#lines.get(key)!
    waiting.splice(waiting.indexOf(request), 1)
    this.#waitingCount--
  }

  /** Ends a step that is committed. @returns whose it was: {@link take} what waits */
  next (): { readonly key: string, readonly busySince: number } | undefined {
    const key = this.#committed.shift()
    if (key === undefined) return undefined
    const line = this.#lines.get(key)!
    line.steps--
    return { key, busySince: line.busySince }
  }

  /**
   * @param goesAlong  whether a request need not wait for the steps that are under way; left out: each has to
   * @returns what has waited longest; undefined: nothing waits, or it has to wait on
   */
  take (key: string, goesAlong: (request: Request) => boolean = () => false): Request | undefined {
    const line = this.#lines.get(key)
    const request = line?.waiting[0]
    if (request === undefined && line?.steps === 0) this.#lines.delete(key)
    if (line === undefined || request === undefined || (line.steps > 0 && !goesAlong(request))) return undefined
    line.waiting.shift()
    this.#waitingCount--
    return request
  }

  /** What waits, in the order of the keys. */
  *waiting (): Generator<Request> {
    for (const { waiting } of this.#lines.values()) yield* waiting
  }
}
