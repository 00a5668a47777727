/** Keeps the table short: says which transactions have ended everywhere, and lets go of ids that nobody uses. */
import type { BusyKeys } from '../../replica/busy-keys.ts'
import type { Decisions } from '../../replica/state-machine.ts'
import type { Outbox } from '../../runtime/actor.ts'
import { Deadline, type Deadlines } from '../../runtime/deadlines.ts'
import type { TransactionConfig } from './transaction-config.ts'
import type { ProducerGone, TransactionEnded, TransactionEntry } from './transaction-entry.ts'
import type { TransactionRow, TransactionTable } from './transaction-table.ts'

/** The next transaction of an id says that the last one has ended: an entry for that is made only when none begins for so long. */
const endedAfterMs = 1000
const expiryCheckMs = 60_000
/** Of the table's bytes: the rest is for participants, so that ids which nobody uses any more keep no transaction from beginning. */
const idsShare = 0.75
/** Entries of one turn; the next ones follow a second later. */
const entriesMax = 1000

export interface MaintenanceOptions {
  readonly table: TransactionTable
  readonly decisions: Decisions<TransactionEntry>
  readonly busy: BusyKeys<TransactionEntry, unknown>
  readonly deadlines: Deadlines<Outbox>
  readonly config: TransactionConfig
  /** Wall clock in milliseconds at the monotonic moment `now`. */
  readonly wallMs: (now: number) => number
}

export class Maintenance {
  readonly #options: MaintenanceOptions
  /** By transactional id, in the order in which they ended everywhere; the table does not know it yet. */
  readonly #ended = new Map<string, { readonly number: number, readonly dueMs: number }>()
  readonly #endedDeadline = new Deadline<Outbox>('', (out, now) => this.#recordEnded(out, now))
  readonly #expiry = new Deadline<Outbox>('', (out, now) => {
    this.expire(out, now)
  })
  /** New ids that are decided and not in the table yet. */
  idsComing = 0
  /** Ids that are to go and still in the table. */
  #leaving = 0

  constructor (options: MaintenanceOptions) {
    this.#options = options
  }

  /** Ids are on their way out. */
  get isRemoving (): boolean {
    return this.#leaving > 0
  }

  /** Call it after any change. */
  settle (now: number): void {
    const { deadlines, table } = this.#options
    if (table.rows.size === 0) deadlines.clear(this.#expiry)
    else if (this.#expiry.dueMs === Infinity) deadlines.set(this.#expiry, now + expiryCheckMs)
  }

  /** All participants of this transaction have their marker. */
  ended (id: string, number: number, now: number): void {
    this.#ended.delete(id)
    this.#ended.set(id, { number, dueMs: now + endedAfterMs })
    if (this.#endedDeadline.dueMs === Infinity) this.#options.deadlines.set(this.#endedDeadline, now + endedAfterMs)
  }

  /** For a new id. @returns false: there is none */
  ensureCapacity (out: Outbox, now: number): boolean {
    const { config: { bytesMax, idsMax, timeoutMsMax }, table } = this.#options
    if (table.rows.size + this.idsComing - this.#leaving < idsMax && table.bytes < idsShare * bytesMax) return true
    const oldest = this.#idle().reduce<TransactionRow | undefined>(
      (oldest, row) => oldest === undefined || row.at < oldest.at ? row : oldest,
      undefined
    )
    // Whoever was here a moment ago will come again: to lose its id ends it for good.
    if (oldest === undefined || this.#options.wallMs(now) - oldest.at <= timeoutMsMax) return false
    this.#remove(oldest, out, now)
    return true
  }

  /** @returns whether that was all */
  expire (out: Outbox, now: number): boolean {
    const { config: { expirationMs }, deadlines, wallMs } = this.#options
    const unused = [...this.#idle().filter(({ at }) => wallMs(now) - at >= expirationMs).take(entriesMax)]
    for (const row of unused) this.#remove(row, out, now)
    const isAll = unused.length < entriesMax
    deadlines.set(this.#expiry, now + (isAll ? expiryCheckMs : 1000))
    return isAll
  }

  /** Ids without a transaction that anybody waits for. */
  #idle (): IteratorObject<TransactionRow> {
    const { busy, table } = this.#options
    return table.rows.values().filter(({ id, phase }) => (phase === 'none' || phase === 'ended') && !busy.isBusy(id))
  }

  /** Requests wait until it is gone, and find that. */
  #remove ({ id, at }: TransactionRow, out: Outbox, now: number): void {
    const entry: ProducerGone = { kind: 'gone', id, at }
    this.#leaving++
    this.#options.busy.decide(
      id,
      [entry],
      () => {
        this.#leaving--
      },
      out,
      now
    )
  }

  #recordEnded (out: Outbox, now: number): void {
    const { decisions, deadlines, table, wallMs } = this.#options
    const entries: TransactionEnded[] = []
    for (const [id, { number, dueMs }] of this.#ended) {
      if (dueMs > now || entries.length === entriesMax) {
        deadlines.set(this.#endedDeadline, Math.max(dueMs, now + endedAfterMs / 10))
        break
      }
      this.#ended.delete(id)
      const row = table.rows.get(id)
      if (row?.phase === 'ending' && row.number === number) entries.push({ kind: 'ended', id, number, at: wallMs(now) })
    }
    if (entries.length > 0) decisions.decide(entries, () => {}, out)
  }
}
