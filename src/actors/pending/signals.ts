/**
 * Resolves cancels, releases and replacements on the leader. Each is first stored as a `signal` row, because a client's
 * batch cannot wait for a busy row or a transaction. The leader then ends the signals of a key and changes their target
 * in one step, so that a new leader finds both done or neither.
 *
 * ```
 *  appended ---------> applied, committed ---------> step appended ---------> applied
 *  |<------------------ the target is neither delivered nor expired ------------------>|
 * ```
 * The signals of a key are resolved in offset order. A row of an open transaction holds up those behind it, and so does
 * a busy row. Consumers therefore get what a sequential reading of the committed log gives.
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

/** The most signals and keys that one turn handles, which takes a few milliseconds. Tests lower it. */
export const signalLimits = { turnMax: 4096 }

export interface SignalMetrics {
  /** Records a resolved signal, and whether a pending message had the key that it names. */
  signalled(action: SignalAction, hasTarget: boolean): void
}

export interface SignalsOptions {
  readonly replica: PendingReplica
  readonly metrics: SignalMetrics
  readonly busy: BusyRows
  /** The store, which exists whenever a signal has a row. */
  readonly store: () => PendingStore
  /** Queues a message again that a signal had blocked. */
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

  /** Finds the signals that earlier leaders have left. */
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
      // The first signals of a log are appended before it has a store.
      if (this.#queues?.holding(rows.id(row)) === undefined) this.add(rows.id(row), signalOf(rows, row))
      this.changed(row)
    }
  }

  /** Records a signal that is being appended, and whose row will have this id. */
  add (id: number, signal: Signal): void {
    ;(this.#queues ??= new SignalQueues()).add(id, signal)
  }

  /** Whether an unresolved signal below the offset `end` names this key. */
  names (key: string, end = Infinity): boolean {
    return this.#queues !== undefined && (this.#queues.of(key)?.firstId ?? Infinity) < end
  }

  /**
   * Whether a signal keeps a due message from being delivered, or from expiring. If the message outlasts the signal, it
   * is reported as {@link SignalsOptions.unblocked}.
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
   * Repeats {@link blocks} for a picked row, because a signal may have been appended while its body was read. It is a
   * method of its own so that the simulator can disable this second check.
   */
  blocksAppend (row: number): boolean {
    return this.blocks(row)
  }

  /** Whether the signals that name this key cannot be resolved until a transaction ends. */
  awaitsTransaction (key: string): boolean {
    const queue = this.#queues?.of(key)
    if (queue === undefined || queue.actions.size === 0) return false
    const { rows } = this.#options.store()
    return this.#isOpen(rows.findByKey(key)) || this.#isOpen(rows.find(queue.firstId))
  }

  /** Whether the key's owner or one of its signals is in this producer's open transaction. */
  isNamedBy (key: string, producerId: number): boolean {
    const store = this.#options.store()
    const { rows } = store
    const [queue, owner] = [this.#queues?.of(key), rows.findByKey(key)]
    return store.openRowsOf(producerId).some(row => row === owner || queue?.actions.has(rows.id(row)) === true)
  }

  /** Calls `retry` when the signals that name this key have been examined again. There must be some. */
  wait (key: string, retry: (out: Outbox) => void): void {
    this.#queues!.of(key)!.waiters.push(retry)
  }

  /** Called when a row was added or changed. */
  changed (row: number): void {
    const queues = this.#queues
    if (queues === undefined) return
    const { rows } = this.#options.store()
    const queue = queues.holding(rows.id(row)) ?? queues.of(rows.rare(row).idempotencyKey)
    if (queue !== undefined) queues.changed.add(queue)
    // A replacement is resolved when it has become a message.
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
   * Resolves the signals that nothing holds up, and appends the result as one step. Call it if {@link isDue}.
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
      // Waiting requests go first, or a key that is replaced without pause would starve them.
      for (const retry of queue.waiters.splice(0)) retry(out)
      left -= Math.max(1, this.#resolveQueue(queue, parts, left))
    }
    if (entries.count > 0) this.appendStep(entries, timestampMs, out)
    if (queues.isEmpty) this.#queues = undefined
  }

  /** It is public only so that the simulator can split the step, which its invariants must notice. */
  appendStep (entries: EntryWriter, timestampMs: number, out: Outbox): void {
    this.#options.replica.append(entries.frame(0, { type: entries.type, offsets: 1, timestampMs }), out)
  }

  /** Releases the buffer of earlier steps. */
  shrink (): void {
    this.#entries = undefined
  }

  /** Forgets all signals after a deposition or a truncation. The next leader finds those that remain in the log. */
  stop (): void {
    this.#queues = undefined
  }

  /** Returns the number of signals that it has resolved, at most `limit`. */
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

  /** Whether a step may change this row now. If not, the queue is examined again when that has changed. */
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
