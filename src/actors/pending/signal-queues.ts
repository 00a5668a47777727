/**
 * The unresolved signals in a leader's log, by the idempotency key that they name. A signal is known from its append
 * on, which is before the store has a row for it.
 */
import { SignalAction } from '../../domain/conditions.ts'
import type { Signal } from '../../pending/conditions.ts'
import { RowState } from '../../pending/rows.ts'
import type { Outbox } from '../../runtime/actor.ts'

export class SignalQueue {
  readonly target: string
  /** The actions by the ids of their rows, in offset order. */
  readonly actions = new Map<number, SignalAction>()
  /** The number of cancels and replacements. */
  endings = 0
  /** Whether the queue waits for a busy row, and is examined again when that row is freed. */
  isWaiting = false
  /** Whether the key's owner was due and has been passed over, so that it must be queued again. */
  hasBlocked = false
  /** The requests that are retried when the queue has been examined. */
  waiters: Array<(out: Outbox) => void> = []

  constructor (target: string) {
    this.target = target
  }

  /** The id of the oldest signal, or Infinity if there is none. */
  get firstId (): number {
    return this.actions.keys().next().value ?? Infinity
  }

  /** Whether the signals keep the key's owner, which is in this state, from being delivered or from expiring. */
  blocks (state: number): boolean {
    return state === RowState.held ? this.actions.size > 0 : state === RowState.waiting && this.endings > 0
  }
}

export class SignalQueues {
  readonly #byTarget = new Map<string, SignalQueue>()
  readonly #byId = new Map<number, SignalQueue>()
  /** The queues in which something has changed since they were examined. */
  readonly changed = new Set<SignalQueue>()

  get isEmpty (): boolean {
    return this.#byTarget.size === 0
  }

  of (target: string): SignalQueue | undefined {
    return this.#byTarget.get(target)
  }

  /** Returns the queue that has the signal with this id. */
  holding (id: number): SignalQueue | undefined {
    return this.#byId.get(id)
  }

  /** Signals must be added in offset order. */
  add (id: number, { action, target }: Signal): void {
    let queue = this.#byTarget.get(target)
    if (queue === undefined) this.#byTarget.set(target, queue = new SignalQueue(target))
    queue.actions.set(id, action)
    if (action !== SignalAction.release) queue.endings++
    this.#byId.set(id, queue)
  }

  /** Removes a signal, if there is one with this id. Its queue stays until {@link drop}. */
  remove (id: number): void {
    const queue = this.#byId.get(id)
    if (queue === undefined) return
    if (queue.actions.get(id) !== SignalAction.release) queue.endings--
    queue.actions.delete(id)
    this.#byId.delete(id)
    this.changed.add(queue)
  }

  /** Forgets a queue that is empty. */
  drop (queue: SignalQueue): void {
    if (this.#byTarget.get(queue.target) === queue) this.#byTarget.delete(queue.target)
  }
}
