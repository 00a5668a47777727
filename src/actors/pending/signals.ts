/**
 * Carries out signals on the leader: records that cancel, release or replace the pending message with a given
 * idempotency key. Each is first stored as a row, because a client's batch cannot wait for a locked row or a
 * transaction. One atomic write (a step) then removes a key's signals and changes their target, so a new leader finds
 * both or neither.
 *
 * ```
 *  appended ---------> applied, committed ---------> step appended ---------> applied
 *  |<------------------ the target is neither delivered nor expired ------------------>|
 * ```
 * The signals for a key are carried out in offset order. A row that is locked or in an open transaction delays the
 * later signals. Consumers therefore get the same result as from a sequential reading of the committed log.
 */
import type { SignalAction } from '../../domain/conditions.ts'
import { type Signal, signalOf } from '../../pending/conditions.ts'
import { EntryWriter } from '../../pending/entries.ts'
import { isDelayed } from '../../pending/listing.ts'
import { RowState } from '../../pending/rows.ts'
import type { PendingStore } from '../../pending/store.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { BusyRows } from './busy-rows.ts'
import type { PendingReplica } from './ports.ts'
import { type SignalQueue, SignalQueues } from './signal-queues.ts'
import { SignalStep, type StepParts } from './signal-step.ts'

/** The most signals and keys handled per event loop turn, which takes a few milliseconds. Tests lower it. */
export const signalLimits = { turnMax: 4096 }

export interface SignalMetrics {
  /** Counts a processed cancel, release or replacement, and whether a pending message had its idempotency key. */
  signalled(action: SignalAction, hasTarget: boolean): void
}

export interface SignalsOptions {
  readonly replica: PendingReplica
  readonly metrics: SignalMetrics
  readonly busy: BusyRows
  /** Returns the store of pending messages. It is created lazily, but exists once a signal has been applied. */
  readonly store: () => PendingStore
  /** Queues a due message for delivery again, after an unprocessed signal for it had delayed the delivery. */
  readonly unblocked: (row: number) => void
}

export class Signals {
  readonly #options: SignalsOptions
  /** Undefined while there are no signals, so that partitions without them pay one comparison. */
  #queues: SignalQueues | undefined
  #entries: EntryWriter | undefined

  constructor (options: SignalsOptions) {
    this.#options = options
  }

  /** Whether {@link resolve} has work. */
  get isDue (): boolean {
    return this.#queues !== undefined && this.#queues.changed.size > 0 && this.#options.replica.canAppend
  }

  /** Loads the cancels, releases and replacements that earlier leaders have stored but not carried out. */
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
      // This leader may know the signal already, if it appended the signal before the store was created.
      if (this.#queues?.holding(rows.id(row)) === undefined) this.add(rows.id(row), signalOf(rows, row))
      this.changed(row)
    }
  }

  /** Records a signal that is being appended, and whose row will have this id. */
  add (id: number, signal: Signal): void {
    ;(this.#queues ??= new SignalQueues()).add(id, signal)
  }

  /** Whether a cancel, release or replacement below the offset `end` is outstanding for this idempotency key. */
  names (key: string, end = Infinity): boolean {
    return this.#queues !== undefined && (this.#queues.of(key)?.firstId ?? Infinity) < end
  }

  /**
   * Whether an outstanding cancel, release or replacement keeps a due message from being delivered or from expiring. If
   * the message still exists afterwards, it is passed to {@link SignalsOptions.unblocked}.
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

  /** Whether the signals for this idempotency key cannot be carried out until an open transaction ends. */
  awaitsTransaction (key: string): boolean {
    const queue = this.#queues?.of(key)
    if (queue === undefined || queue.actions.size === 0) return false
    const { rows } = this.#options.store()
    return this.#isOpen(rows.findByKey(key)) || this.#isOpen(rows.find(queue.firstId))
  }

  /** Whether the producer's open transaction contains the message with this idempotency key, or a signal for it. */
  isNamedBy (key: string, producerId: number): boolean {
    const store = this.#options.store()
    const { rows } = store
    const [queue, owner] = [this.#queues?.of(key), rows.findByKey(key)]
    return store.openRowsOf(producerId).some(row => row === owner || queue?.actions.has(rows.id(row)) === true)
  }

  /** Calls `retry` at the next attempt to carry out the signals for this idempotency key, which must have some. */
  wait (key: string, retry: (out: Outbox) => void): void {
    this.#queues!.of(key)!.waiters.push(retry)
  }

  /** Called when a row of the store was added or changed. Marks the signals that concern it for another attempt. */
  changed (row: number): void {
    const queues = this.#queues
    if (queues === undefined) return
    const { rows } = this.#options.store()
    const queue = queues.holding(rows.id(row)) ?? queues.of(rows.rare(row).idempotencyKey)
    if (queue !== undefined) queues.changed.add(queue)
    // A replace signal is complete once its own row has turned into the new pending message.
    if (isDelayed(rows.state(row))) queues.remove(rows.id(row))
  }

  /** Called when the row with this id was removed. */
  ended (id: number): void {
    this.#queues?.remove(id)
  }

  /** Called before the row of an aborted transaction is removed. */
  aborted (row: number): void {
    this.changed(row)
    this.ended(this.#options.store().rows.id(row))
  }

  /**
   * Carries out all signals that are not blocked, and appends the result in one batch. Call it if {@link isDue}.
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

  /** Appends the entries atomically. Public so that the simulator can split the write to test its own checks. */
  appendStep (entries: EntryWriter, timestampMs: number, out: Outbox): void {
    this.#options.replica.append(entries.frame(0, { type: entries.type, offsets: 1, timestampMs }), out)
  }

  /** Frees the buffer in which log entries are encoded. */
  shrink (): void {
    this.#entries = undefined
  }

  /** Forgets all signals after a loss of leadership or a truncation. The next leader reloads them from the log. */
  stop (): void {
    this.#queues = undefined
  }

  /** Carries out up to `limit` signals for one idempotency key, and returns how many. */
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

  /** Whether the row may be changed now. If it is locked or in an open transaction, `queue` is retried afterwards. */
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
