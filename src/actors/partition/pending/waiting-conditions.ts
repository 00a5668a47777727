/**
 * Carries out *conditions* on the leader: records that cancel, release or replace the pending message with a given
 * idempotency key. That message may be locked or in a transaction, and the client's batch cannot wait, so a condition
 * is stored first. A later atomic write (a *step*) removes it and changes the message, so a new leader sees both
 * effects or neither.
 *
 * ```
 *  appended ---------> applied, committed ---------> step appended ---------> applied
 *  |<------------------ the target is neither delivered nor expired ------------------>|
 * ```
 * The conditions for a key are carried out in offset order. A slot that is locked or in an open transaction delays the
 * later conditions. Consumers therefore get the same result as from a sequential reading of the committed log.
 */
import { assert } from '../../../base/assert.ts'
import { Match } from '../../../protocol/domain/conditions.ts'
import { isForwarded, type Condition, conditionOf } from '../../../storage/pending/conditions.ts'
import { EntryWriter } from '../../../storage/pending/entries.ts'
import { isDelayed } from '../../../storage/pending/listing.ts'
import { SlotState } from '../../../storage/pending/slots.ts'
import type { PendingStore } from '../../../storage/pending/store.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { BusySlots } from './busy-slots.ts'
import type { Forwards } from './forwards.ts'
import type { PendingReplica, ConditionMetrics } from './io.ts'
import { type ConditionQueue, ConditionQueues } from './condition-queues.ts'
import { ConditionStep, type StepDependencies } from './condition-step.ts'

/** Limits how many requests and keys one event loop turn handles, so that it takes only a few ms. Tests lower it. */
export const conditionLimits = { turnMax: 4096 }

export interface WaitingConditionsOptions {
  readonly replica: PendingReplica
  readonly metrics: ConditionMetrics
  readonly busy: BusySlots
  readonly forwards: Forwards
  /** Returns the store of pending messages. It is created lazily, but exists once a condition has been stored. */
  readonly store: () => PendingStore
  /** Queues a due message again, after its delivery had to wait for a cancel, release or replacement. */
  readonly unblocked: (slot: number) => void
}

export class WaitingConditions {
  readonly #options: WaitingConditionsOptions
  /** The conditions that have yet to be carried out. Undefined if there are none, which keeps the common case cheap. */
  #queues: ConditionQueues | undefined
  #entries: EntryWriter | undefined

  constructor (options: WaitingConditionsOptions) {
    this.#options = options
  }

  /** Whether {@link resolve} has work. */
  get isDue (): boolean {
    return this.#queues !== undefined && this.#queues.changed.size > 0 && this.#options.replica.canAppend
  }

  /** Queues the conditions that earlier leaders stored but did not carry out. */
  begin (): void {
    const store = this.#options.store()
    const { slots } = store
    if (slots.countIn(SlotState.condition) + slots.countIn(SlotState.open) === 0) return
    const found: number[] = []
    for (let slot = 0; slot < slots.end; slot++) {
      const state = slots.state(slot)
      if ((state === SlotState.open ? store.stateAtCommit(slot) : state) === SlotState.condition) found.push(slot)
    }
    for (const slot of found.sort((a, b) => slots.id(a) - slots.id(b))) {
      // The operation is already queued if this leader appended it itself, before the store was created.
      if (this.#queues?.holding(slots.id(slot)) === undefined) this.add(slots.id(slot), conditionOf(slots, slot))
      this.changed(slot)
      this.#options.forwards.changed(slots, slot)
    }
  }

  /** Tracks a request to cancel, release or replace a pending message, which is being stored under `id`. */
  add (id: number, condition: Condition): void {
    ;(this.#queues ??= new ConditionQueues()).add(id, condition)
  }

  /**
   * Returns the {@link Match} of the next condition for this key. Conditions act in log order and hold up their target,
   * so the result is known long before they are carried out, unless the target is just being delivered or changed.
   *
   * @param isInFlight  whether a message with the key is in the log, but not yet in the store
   * @param actsNow     false if the condition will be stored a little later, so that its target may be delivered first
   */
  predict (key: string, isInFlight: boolean, store: PendingStore | undefined, actsNow: boolean): number {
    const queue = this.#queues?.of(key)
    const found = actsNow ? Match.found : Match.unknown
    if (queue !== undefined && queue.endings > 0) {
      if (queue.endsWithMessage) return found
      return store !== undefined && this.awaitsTransaction(key) ? Match.unknown : Match.missed
    }
    const owner = store?.slots.findByKey(key) ?? -1
    if (owner === -1) return isInFlight ? found : Match.missed
    return actsNow && !this.#options.busy.has(owner) ? Match.found : store!.slots.id(owner)
  }

  /** Whether a message with this key may wait here once the queued conditions have acted. See {@link predict}. */
  holds (key: string, isInFlight: boolean, store: PendingStore | undefined): boolean {
    const match = this.predict(key, isInFlight, store, true)
    return match === Match.unknown ? store!.slots.findByKey(key) !== -1 : match !== Match.missed
  }

  /** Whether a cancel, release or replacement below the offset `end` is outstanding for this idempotency key. */
  names (key: string, end = Infinity): boolean {
    return this.#queues !== undefined && (this.#queues.of(key)?.firstId ?? Infinity) < end
  }

  /**
   * Whether a due message must not be delivered or expire yet, because a request to cancel, release or replace it is in
   * progress. If the message still exists afterwards, it is passed to {@link WaitingConditionsOptions.unblocked}.
   */
  blocks (slot: number): boolean {
    if (this.#queues === undefined) return false
    const { slots } = this.#options.store()
    const queue = this.#queues.of(slots.rare(slot).idempotencyKey)
    if (queue?.blocks(slots.state(slot)) !== true) return false
    queue.hasBlocked = true
    return true
  }

  /**
   * Repeats {@link blocks} just before a message is delivered, because a condition such as a cancel may have arrived
   * while its body was read. It is a separate method so that the simulator can disable this second check.
   */
  blocksAppend (slot: number): boolean {
    return this.blocks(slot)
  }

  /** Whether an open transaction holds up the cancels, releases or replacements for this idempotency key. */
  awaitsTransaction (key: string): boolean {
    const queue = this.#queues?.of(key)
    if (queue === undefined || queue.actions.size === 0) return false
    const { slots } = this.#options.store()
    return this.#isOpen(slots.findByKey(key)) || this.#isOpen(slots.find(queue.firstId))
  }

  /** Whether the producer's open transaction adds, cancels, releases or replaces the message with this key. */
  isNamedBy (key: string, producerId: number): boolean {
    const store = this.#options.store()
    const { slots } = store
    const [queue, owner] = [this.#queues?.of(key), slots.findByKey(key)]
    return store.openSlotsOf(producerId).some(slot => slot === owner || queue?.actions.has(slots.id(slot)) === true)
  }

  /** Calls `retry` when this key's queued cancels, releases or replacements are next tried. There must be some. */
  wait (key: string, retry: (out: Outbox) => void): void {
    this.#queues!.of(key)!.waiters.push(retry)
  }

  /** Called when a message or condition is stored or changed. Marks the conditions for its key to be tried again. */
  changed (slot: number): void {
    const queues = this.#queues
    if (queues === undefined) return
    const { slots } = this.#options.store()
    const queue = queues.holding(slots.id(slot)) ?? queues.of(slots.rare(slot).idempotencyKey)
    if (queue !== undefined) queues.changed.add(queue)
    // A stored request to replace a message turns into the new delayed message. Once it has, the request is done.
    if (isDelayed(slots.state(slot))) queues.remove(slots.id(slot))
    // A condition that has missed no longer holds up its key here.
    if (isForwarded(slots, slot)) queues.remove(slots.id(slot))
  }

  ended (id: number): void {
    this.#queues?.remove(id)
  }

  /** Called before a message or request is removed from the store because its transaction was aborted. */
  aborted (slot: number): void {
    this.changed(slot)
    this.ended(this.#options.store().slots.id(slot))
  }

  /**
   * Writes all cancellations, releases and replacements that need not wait as one batch. Call it if {@link isDue}.
   * @param dueAfter  returns the time at which a delay that begins now ends
   */
  resolve (dueAfter: StepDependencies['dueAfter'], timestampMs: number, out: Outbox): void {
    const queues = this.#queues!
    const entries = this.#entries ??= new EntryWriter()
    const { store, busy, forwards } = this.#options
    const dependencies = { slots: store().slots, busy, entries, dueAfter, mayForward: !forwards.isFull }
    let left = conditionLimits.turnMax
    for (const queue of queues.changed) {
      if (left <= 0) break
      queues.changed.delete(queue)
      // Retry the waiting requests first, or a constant stream of replacements for this key would starve them.
      for (const retry of queue.waiters.splice(0)) retry(out)
      left -= Math.max(1, this.#resolveQueue(queue, dependencies, left))
    }
    if (entries.count > 0) this.appendStep(entries, timestampMs, out)
    if (queues.isEmpty) this.#queues = undefined
  }

  /** Appends the changes atomically. Public so that simulations can make it non-atomic, to test their own checks. */
  appendStep (entries: EntryWriter, timestampMs: number, out: Outbox): void {
    this.#options.replica.append(entries.frame(0, { type: entries.type, offsets: 1, timestampMs }), out)
  }

  /** Frees the buffer in which log entries are encoded. */
  shrink (): void {
    this.#entries = undefined
  }

  /** Forgets the queued work after a loss of leadership or a truncation. The next leader reloads it from the log. */
  stop (): void {
    this.#queues = undefined
  }

  /** Call it only on a leader that has replayed its log. */
  checkInvariants (): void {
    const { slots } = this.#options.store()
    this.#queues?.checkInvariants()
    for (let slot = 0; slot < slots.end && slots.countIn(SlotState.condition) > 0; slot++) {
      if (slots.state(slot) !== SlotState.condition) continue
      const id = slots.id(slot)
      const isQueued = isForwarded(slots, slot)
        ? this.#options.forwards.has(id)
        : this.#queues?.holding(id) !== undefined
      assert(isQueued, 'each stored condition is queued')
    }
  }

  /** Applies up to `limit` cancels, releases or replacements for one idempotency key, and returns how many. */
  #resolveQueue (queue: ConditionQueue, dependencies: StepDependencies, limit: number): number {
    const { slots } = dependencies
    const { metrics, unblocked } = this.#options
    const owner = slots.findByKey(queue.target)
    if (queue.actions.size === 0) this.#queues!.drop(queue)
    if (queue.hasBlocked && !queue.blocks(slots.state(owner))) {
      queue.hasBlocked = false
      if (owner !== -1) unblocked(owner)
    }
    if (queue.actions.size === 0 || !this.#isFree(owner, queue)) return 0
    const step = new ConditionStep(dependencies, owner)
    let count = 0
    for (const [id, action] of queue.actions) {
      const slot = slots.find(id)
      if (count === limit || slot === -1 || !this.#isFree(slot, queue)) break
      if (!step.forward(slot, action)) metrics.carriedOut(action, step.apply(slot, action))
      count++
    }
    step.finish()
    return count
  }

  /** Whether a slot belongs to an open transaction. @param slot  may be -1 */
  #isOpen (slot: number): boolean {
    return this.#options.store().slots.state(slot) === SlotState.open
  }

  /** Whether a message may be changed now. If it is locked or in an open transaction, the queue is retried later. */
  #isFree (slot: number, queue: ConditionQueue): boolean {
    const { busy } = this.#options
    if (slot === -1 || !busy.has(slot)) return !this.#isOpen(slot)
    if (queue.isWaiting) return false
    queue.isWaiting = true
    busy.wait(slot, () => {
      queue.isWaiting = false
      this.#queues?.changed.add(queue)
    })
    return false
  }
}
