/** Keeps a deadline for each open transaction, and reports the transactions that have stayed open for too long. */
import { assert } from '../../../base/assert.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { Deadline, type Deadlines } from '../../../runtime/deadlines.ts'
import type { TransactionMetadata, TransactionTable } from './transaction-table.ts'

/** If a transaction times out while an operation on its id is in flight, it is checked again after this delay. */
const busyMs = 100
/**
 * A timer that fires at least this late means that the process was stalled. Requests that arrived during the stall are
 * read only after the timer has fired, so all transaction timeouts are extended by the stall plus this time.
 */
const stallMs = 1000

export interface TimeoutsOptions {
  readonly table: TransactionTable
  readonly deadlines: Deadlines<Outbox>
  /** Whether an operation on the transactional id is in flight. */
  readonly isBusy: (id: string) => boolean
  readonly timedOut: (metadata: TransactionMetadata, out: Outbox, now: number) => void
}

export class Timeouts {
  readonly #options: TimeoutsOptions
  /** The number and the deadline of each open transaction, by transactional id. */
  readonly #open = new Map<string, { readonly number: number, readonly deadline: Deadline<Outbox> }>()

  constructor (options: TimeoutsOptions) {
    this.#options = options
  }

  get openCount (): number {
    return this.#open.size
  }
  /** The start time of the oldest open transaction, or Infinity if none is open. */
  get oldestAt (): number {
    const { byId } = this.#options.table
    return this.#open.keys().reduce((oldest, id) => Math.min(oldest, byId.get(id)!.startedAt), Infinity)
  }

  /**
   * Sets or clears the timeout of an id's transaction to match the table.
   * @param usedMs  how long the transaction was open under earlier coordinators, by the wall clock
   */
  follow (id: string, now: number, usedMs = 0): void {
    const { table, deadlines } = this.#options
    const metadata = table.byId.get(id)
    const known = this.#open.get(id)
    if (metadata?.phase === 'open') {
      if (known?.number === metadata.number) return
      const deadline = known?.deadline ?? new Deadline<Outbox>(id, (out, now) => this.#pass(id, out, now))
      this.#open.set(id, { number: metadata.number, deadline })
      deadlines.set(deadline, now + Math.max(0, metadata.timeoutMs - usedMs))
    } else if (known !== undefined) {
      deadlines.clear(known.deadline)
      this.#open.delete(id)
    }
  }

  /** Extends all timeouts if the coordinator's timer has fired so late that the process must have been stalled. */
  allowForStall (lateMs: number): void {
    if (lateMs < stallMs) return
    for (const { deadline } of this.#open.values()) {
      this.#options.deadlines.set(deadline, deadline.dueMs + lateMs + stallMs)
    }
  }

  checkInvariants (): void {
    const { table, isBusy } = this.#options
    const open = [...table.byId.values().filter(({ phase }) => phase === 'open')]
    assert(open.length === this.#open.size, 'only open transactions have timeouts')
    for (const { id, number } of open) {
      const timeout = this.#open.get(id)
      assert(timeout?.number === number, 'an open transaction has a timeout of its own')
      assert(timeout.deadline.dueMs !== Infinity || isBusy(id), 'a transaction that has timed out is being aborted')
    }
  }

  #pass (id: string, out: Outbox, now: number): void {
    const { table, deadlines, isBusy, timedOut } = this.#options
    if (isBusy(id)) deadlines.set(this.#open.get(id)!.deadline, now + busyMs)
    else timedOut(table.byId.get(id)!, out, now)
  }
}
