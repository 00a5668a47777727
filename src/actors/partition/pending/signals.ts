/**
 * Carries out *signals* on the leader: records that cancel, release or replace the pending message with a given
 * idempotency key. That message may be locked or in a transaction, and the client's batch cannot wait, so a signal is
 * stored first. A later atomic write (a *step*) removes it and changes the message, so a new leader sees both effects
 * or neither.
 *
 * ```
 *  appended ---------> applied, committed ---------> step appended ---------> applied
 *  |<------------------ the target is neither delivered nor expired ------------------>|
 * ```
 * The signals for a key are carried out in offset order. A row that is locked or in an open transaction delays the
 * later signals. Consumers therefore get the same result as from a sequential reading of the committed log.
 */
import { assert } from '../../../base/assert.ts'
import type { SignalAction } from '../../../protocol/domain/conditions.ts'
import { type Signal, signalOf } from '../../../storage/pending/conditions.ts'
import { EntryWriter } from '../../../storage/pending/entries.ts'
import { isDelayed } from '../../../storage/pending/listing.ts'
import { RowState } from '../../../storage/pending/rows.ts'
import type { PendingStore } from '../../../storage/pending/store.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import type { BusyRows } from './busy-rows.ts'
import type { PendingReplica } from './ports.ts'
import { type SignalQueue, SignalQueues } from './signal-queues.ts'
import { SignalStep, type StepParts } from './signal-step.ts'

/** Limits how many requests and keys one event loop turn handles, so that it takes only a few ms. Tests lower it. */
export const signalLimits = { turnMax: 4096 }

export interface SignalMetrics {
  /** Counts a processed cancellation, release or replacement. `hasTarget` says whether it found its message. */
  signalled(action: SignalAction, hasTarget: boolean): void
}

export interface SignalsOptions {
  readonly replica: PendingReplica
  readonly metrics: SignalMetrics
  readonly busy: BusyRows
  /** Returns the store of pending messages. It is created lazily, but always exists once a signal has been stored. */
  readonly store: () => PendingStore
  /** Queues a due message again, after its delivery had to wait for a cancel, release or replacement. */
  readonly unblocked: (row: number) => void
}

export class Signals {
  readonly #options: SignalsOptions
  /** The signals that have yet to be carried out. Undefined if there are none, which keeps the common case cheap. */
  #queues: SignalQueues | undefined
  #entries: EntryWriter | undefined

  constructor (options: SignalsOptions) {
    this.#options = options
  }

  /** Whether {@link resolve} has work. */
  get isDue (): boolean {
    return this.#queues !== undefined && this.#queues.changed.size > 0 && this.#options.replica.canAppend
  }

  /** Queues the signals that earlier leaders stored but did not carry out. */
  begin (): void {
    const store = this.#options.store()
    const { rows } = store
    if (rows.countIn(RowState.signal) + rows.countIn(RowState.open) === 0) return
    const found: number[] = []
    for (let row = 0; row < rows.end; row++) {
      const state = rows.state(row)
      if ((state === RowState.open ? store.stateAtCommit(row) : state) === RowState.signal) found.push(row)
    }
    for (const row of found.sort((a, b) => rows.id(a) - rows.id(b))) {
      // The operation is already queued if this leader appended it itself, before the store was created.
      if (this.#queues?.holding(rows.id(row)) === undefined) this.add(rows.id(row), signalOf(rows, row))
      this.changed(row)
    }
  }

  /** Tracks a request to cancel, release or replace a pending message, which is being stored under `id`. */
  add (id: number, signal: Signal): void {
    ;(this.#queues ??= new SignalQueues()).add(id, signal)
  }

  /** Whether a cancel, release or replacement below the offset `end` is outstanding for this idempotency key. */
  names (key: string, end = Infinity): boolean {
    return this.#queues !== undefined && (this.#queues.of(key)?.firstId ?? Infinity) < end
  }

  /**
   * Whether a due message must not be delivered or expire yet, because a request to cancel, release or replace it is in
   * progress. If the message still exists afterwards, it is passed to {@link SignalsOptions.unblocked}.
   */
  blocks (row: number): boolean {
    if (this.#queues === undefined) return false
    const { rows } = this.#options.store()
    const queue = this.#queues.of(rows.rare(row).idempotencyKey)
    if (queue?.blocks(rows.state(row)) !== true) return false
    queue.hasBlocked = true
    return true
  }

  /**
   * Repeats {@link blocks} just before a message is delivered, because a signal such as a cancel may have arrived while
   * its body was read. It is a separate method so that the simulator can disable this second check.
   */
  blocksAppend (row: number): boolean {
    return this.blocks(row)
  }

  /** Whether an open transaction holds up the cancels, releases or replacements for this idempotency key. */
  awaitsTransaction (key: string): boolean {
    const queue = this.#queues?.of(key)
    if (queue === undefined || queue.actions.size === 0) return false
    const { rows } = this.#options.store()
    return this.#isOpen(rows.findByKey(key)) || this.#isOpen(rows.find(queue.firstId))
  }

  /** Whether the producer's open transaction adds, cancels, releases or replaces the message with this key. */
  isNamedBy (key: string, producerId: number): boolean {
    const store = this.#options.store()
    const { rows } = store
    const [queue, owner] = [this.#queues?.of(key), rows.findByKey(key)]
    return store.openRowsOf(producerId).some(row => row === owner || queue?.actions.has(rows.id(row)) === true)
  }

  /** Calls `retry` when this key's queued cancels, releases or replacements are next tried. There must be some. */
  wait (key: string, retry: (out: Outbox) => void): void {
    this.#queues!.of(key)!.waiters.push(retry)
  }

  /** Called when a message or signal is stored or changed. Marks the signals for its key to be tried again. */
  changed (row: number): void {
    const queues = this.#queues
    if (queues === undefined) return
    const { rows } = this.#options.store()
    const queue = queues.holding(rows.id(row)) ?? queues.of(rows.rare(row).idempotencyKey)
    if (queue !== undefined) queues.changed.add(queue)
    // A stored request to replace a message turns into the new delayed message. Once it has, the request is done.
    if (isDelayed(rows.state(row))) queues.remove(rows.id(row))
  }

  ended (id: number): void {
    this.#queues?.remove(id)
  }

  /** Called before a message or request is removed from the store because its transaction was aborted. */
  aborted (row: number): void {
    this.changed(row)
    this.ended(this.#options.store().rows.id(row))
  }

  /**
   * Writes all cancellations, releases and replacements that need not wait as one batch. Call it if {@link isDue}.
   * @param dueAfter  returns the time at which a delay that begins now ends
   */
  resolve (dueAfter: StepParts['dueAfter'], timestampMs: number, out: Outbox): void {
    const queues = this.#queues!
    const entries = this.#entries ??= new EntryWriter()
    const parts = { rows: this.#options.store().rows, busy: this.#options.busy, entries, dueAfter }
    let left = signalLimits.turnMax
    for (const queue of queues.changed) {
      if (left <= 0) break
      queues.changed.delete(queue)
      // Retry the waiting requests first, or a constant stream of replacements for this key would starve them.
      for (const retry of queue.waiters.splice(0)) retry(out)
      left -= Math.max(1, this.#resolveQueue(queue, parts, left))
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
    const { rows } = this.#options.store()
    this.#queues?.checkInvariants()
    for (let row = 0; row < rows.end && rows.countIn(RowState.signal) > 0; row++) {
      if (rows.state(row) !== RowState.signal) continue
      assert(this.#queues?.holding(rows.id(row)) !== undefined, 'each stored signal is queued')
    }
  }

  /** Applies up to `limit` cancels, releases or replacements for one idempotency key, and returns how many. */
  #resolveQueue (queue: SignalQueue, parts: StepParts, limit: number): number {
    const { rows } = parts
    const { metrics, unblocked } = this.#options
    const owner = rows.findByKey(queue.target)
    if (queue.actions.size === 0) this.#queues!.drop(queue)
    if (queue.hasBlocked && !queue.blocks(rows.state(owner))) {
      queue.hasBlocked = false
      if (owner !== -1) unblocked(owner)
    }
    if (queue.actions.size === 0 || !this.#isFree(owner, queue)) return 0
    const step = new SignalStep(parts, owner)
    let count = 0
    for (const [id, action] of queue.actions) {
      const row = rows.find(id)
      if (count === limit || row === -1 || !this.#isFree(row, queue)) break
      metrics.signalled(action, step.apply(row, action))
      count++
    }
    step.finish()
    return count
  }

  /** Whether a row belongs to an open transaction. @param row  may be -1 */
  #isOpen (row: number): boolean {
    return this.#options.store().rows.state(row) === RowState.open
  }

  /** Whether a message may be changed now. If it is locked or in an open transaction, the queue is retried later. */
  #isFree (row: number, queue: SignalQueue): boolean {
    const { busy } = this.#options
    if (row === -1 || !busy.has(row)) return !this.#isOpen(row)
    if (queue.isWaiting) return false
    queue.isWaiting = true
    busy.wait(row, () => {
      queue.isWaiting = false
      this.#queues?.changed.add(queue)
    })
    return false
  }
}
