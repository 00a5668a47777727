/**
 * Indexes the conditions (cancels, releases and replacements of pending messages) that the leader has yet to carry out,
 * by the idempotency key of their target. A condition is indexed once it is appended, before it reaches the store.
 */
import { assert } from '../../../base/assert.ts'
import { ConditionAction } from '../../../protocol/domain/conditions.ts'
import type { Condition } from '../../../storage/pending/conditions.ts'
import { SlotState } from '../../../storage/pending/slots.ts'
import type { Outbox } from '../../../runtime/actor.ts'

export class ConditionQueue {
  readonly target: string
  /** The waiting requests to cancel, release or replace the target message, keyed by id and in log order. */
  readonly actions = new Map<number, ConditionAction>()
  /** How many of `actions` are cancels or replacements, both of which remove the target message. */
  endings = 0
  /** Whether the last of those is a replacement, so that the key has a message afterwards. */
  endsWithMessage = false
  /** Whether `actions` must wait for another operation on the stored data. They are retried when it ends. */
  isWaiting = false
  /** Whether these requests held up the target message when it was due. If so, it must be queued again afterwards. */
  hasBlocked = false
  /** Callbacks that retry blocked requests. They run the next time that the leader tries to carry out `actions`. */
  waiters: Array<(out: Outbox) => void> = []

  constructor (target: string) {
    this.target = target
  }

  /** The id of the oldest queued cancel, release or replacement, or Infinity if there is none. */
  get firstId (): number {
    return this.actions.keys().next().value ?? Infinity
  }

  /** Whether the target message, in `state`, must await these requests before it is delivered or expires. */
  blocks (state: number): boolean {
    return state === SlotState.held ? this.actions.size > 0 : state === SlotState.waiting && this.endings > 0
  }
}

export class ConditionQueues {
  readonly #byTarget = new Map<string, ConditionQueue>()
  readonly #byId = new Map<number, ConditionQueue>()
  /** The queues that have changed since the leader last tried to apply their cancels, releases and replacements. */
  readonly changed = new Set<ConditionQueue>()

  get isEmpty (): boolean {
    return this.#byTarget.size === 0
  }

  of (target: string): ConditionQueue | undefined {
    return this.#byTarget.get(target)
  }

  holding (id: number): ConditionQueue | undefined {
    return this.#byId.get(id)
  }

  /** Conditions must be added in offset order. */
  add (id: number, { action, target }: Condition): void {
    let queue = this.#byTarget.get(target)
    if (queue === undefined) this.#byTarget.set(target, queue = new ConditionQueue(target))
    queue.actions.set(id, action)
    this.#byId.set(id, queue)
    if (action === ConditionAction.release) return
    queue.endings++
    queue.endsWithMessage = action === ConditionAction.replace
  }

  /** Removes the cancellation, release or replacement with this id, if any. Its queue stays until {@link drop}. */
  remove (id: number): void {
    const queue = this.#byId.get(id)
    if (queue === undefined) return
    if (queue.actions.get(id) !== ConditionAction.release) queue.endings--
    queue.actions.delete(id)
    this.#byId.delete(id)
    this.changed.add(queue)
  }

  drop (queue: ConditionQueue): void {
    if (this.#byTarget.get(queue.target) === queue) this.#byTarget.delete(queue.target)
  }

  checkInvariants (): void {
    let count = 0
    for (const queue of this.#byTarget.values()) {
      let [previous, endings] = [-1, 0]
      for (const [id, action] of queue.actions) {
        assert(
          previous < id && this.#byId.get(id) === queue,
          'the conditions of a key ascend, and are found by their ids'
        )
        previous = id
        if (action !== ConditionAction.release) endings++
      }
      assert(queue.endings === endings, 'a queue counts the conditions that end its target')
      assert(queue.actions.size > 0 || this.changed.has(queue), 'an empty queue is about to be dropped')
      count += queue.actions.size
    }
    assert(this.#byId.size === count, 'each condition is in the queue of its target')
  }
}
