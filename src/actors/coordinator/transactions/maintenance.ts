/**
 * Keeps the transaction table small: records which transactions have ended in all participants, and removes unused
 * transactional ids.
 */
import { assert } from '../../../base/assert.ts'
import { type Dates, dueMsOf, expiryMsOf } from '../../../base/timing/dates.ts'
import { appliesTo, type StoredQuota } from '../../../protocol/domain/prefix-quota.ts'
import type { QuotaUse } from '../../common/quota-messages.ts'
import type { Admission } from '../../common/state-memory.ts'
import type { BusyKeys } from '../../../replication/replica/busy-keys.ts'
import type { Decisions } from '../../../replication/replica/state-machine.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { Deadline, type Deadlines } from '../../../runtime/deadlines.ts'
import type { TransactionConfig } from './transaction-config.ts'
import type { ProducerGone, TransactionEnded, TransactionEntry } from './transaction-entry.ts'
import type { TransactionMetadata, TransactionTable } from './transaction-table.ts'
import type { ReportLimit } from '../../../runtime/metrics/shared-limits.ts'

/**
 * How long to wait before recording in the log that a transaction has ended. If its producer begins the next
 * transaction meanwhile, the write is saved, because the new transaction proves that the old one has ended.
 */
const endedAfterMs = 1000
const expiryCheckMs = 60_000
/** How long an id must have been idle before a full table evicts it for a new one. */
const evictableAfterMs = 15 * 60_000
/**
 * New transactional ids are accepted only while the table is below this fraction of its byte limit. The rest is
 * reserved for the partition lists of transactions, so that unused ids cannot keep transactions from beginning.
 */
const idsShare = 0.75
/** The maximum number of log entries written in one event loop turn. The rest follow within a second. */
const entriesMax = 1000

export interface MaintenanceOptions extends Dates {
  readonly table: TransactionTable
  readonly decisions: Decisions<TransactionEntry>
  readonly busy: BusyKeys<TransactionEntry, unknown>
  readonly deadlines: Deadlines<Outbox>
  readonly config: TransactionConfig
  readonly stateMemory?: Admission
}

export class Maintenance {
  readonly #options: MaintenanceOptions
  /** Transactions that are complete in all their partitions, but still need an `ended` log entry; oldest first. */
  readonly #ended = new Map<string, { readonly number: number, readonly dueMs: number }>()
  readonly #endedDeadline = new Deadline<Outbox>('', (out, now) => this.#recordEnded(out, now))
  readonly #expiry = new Deadline<Outbox>('', (out, now) => {
    this.expire(out, now)
  })
  /** The new transactional ids that are being written to the log and are not in the table yet. */
  readonly idsComing = new Set<string>()
  /** The ids whose removal is proposed but not yet applied to the table. */
  readonly #leaving = new Set<string>()
  /**
   * The metadata of the ids that were idle when the table was last sorted, with the oldest last. Any use replaces an
   * id's metadata by a newer object, so the order of the others stays valid.
   */
  #byAge: TransactionMetadata[] = []

  constructor (options: MaintenanceOptions) {
    this.#options = options
  }

  get isRemoving (): boolean {
    return this.#leaving.size > 0
  }

  /** Schedules or cancels the expiry check. Call it after any change. */
  settle (now: number): void {
    const { deadlines, table } = this.#options
    if (table.byId.size === 0) deadlines.clear(this.#expiry)
    else if (this.#expiry.dueMs === Infinity) deadlines.set(this.#expiry, now + expiryCheckMs)
  }

  /** Records that every partition of this transaction has stored its commit or abort record. */
  ended (id: string, number: number, now: number): void {
    this.#ended.delete(id)
    this.#ended.set(id, { number, dueMs: now + endedAfterMs })
    if (this.#endedDeadline.dueMs === Infinity) this.#options.deadlines.set(this.#endedDeadline, now + endedAfterMs)
  }

  /**
   * Ensures capacity for a new id, by evicting the oldest idle one of a full quota or table. Returns false if none can
   * be evicted.
   */
  ensureCapacity (id: string, out: Outbox, now: number): boolean {
    const { config: { bytesMax, idsMax }, table, stateMemory } = this.#options
    // The most specific quota comes first, and an id that leaves it also makes room in the others.
    const full = stateMemory?.quotas?.().matching(id).find(quota => {
      const limit = quota.limits.transactionalIds
      return limit !== undefined && this.#countUnder(quota) >= limit
    })
    const count = table.byId.size + this.idsComing.size - this.#leaving.size
    if (full === undefined && count < idsMax && table.bytes < idsShare * bytesMax) return true
    const oldest = full === undefined ? this.#oldestIdle() : this.#oldestIdleUnder(full)
    // Never evict a recently used id: its producer is likely to use it again, and would then get a fatal error.
    if (oldest === undefined || dueMsOf(this.#options, now) - oldest.at <= evictableAfterMs) return false
    this.#remove(oldest, out, now)
    return true
  }

  measureQuotas (): QuotaUse[] {
    const quotas = this.#options.stateMemory?.quotas?.().quotas ?? []
    return quotas.filter(({ limits }) => limits.transactionalIds !== undefined)
      .map(quota => [quota.name, 'transactionalIds', this.#countUnder(quota)])
  }

  measureLimits (report: ReportLimit): void {
    const { config: { bytesMax, idsMax }, table } = this.#options
    const ids = () => table.byId.keys().map(id => [id, 1] as const)
    report('transactional_ids', table.byId.size, idsMax, ids)
    report('transaction_bytes', table.bytes, idsShare * bytesMax, ids)
  }

  /** Removes expired ids. Returns false if more may be left for the next call. */
  expire (out: Outbox, now: number): boolean {
    const { config: { expirationMs }, deadlines } = this.#options
    // This frees replaced metadata, and corrects the order after a jump of the clock.
    this.#byAge = []
    const expiryMs = expiryMsOf(this.#options, now, expirationMs)
    const unused = [...this.#idle().filter(({ at }) => expiryMs - at >= expirationMs).take(entriesMax)]
    for (const metadata of unused) this.#remove(metadata, out, now)
    const isAll = unused.length < entriesMax
    deadlines.set(this.#expiry, now + (isAll ? expiryCheckMs : 1000))
    return isAll
  }

  /** @param lacksMarkers  whether a partition has yet to confirm the end of the id's transaction */
  checkInvariants (lacksMarkers: (id: string) => boolean, isSettled: boolean): void {
    const { byId } = this.#options.table
    assert((byId.size > 0) === (this.#expiry.dueMs !== Infinity), 'expiry is checked while there are ids')
    assert(this.#ended.size === 0 || this.#endedDeadline.dueMs !== Infinity, 'ended transactions are due to be logged')
    if (!isSettled) return
    assert(this.idsComing.size + this.#leaving.size === 0, 'ids come and go only through uncommitted entries')
    for (const { id, phase, number } of byId.values()) {
      if (phase !== 'ending') continue
      assert(lacksMarkers(id) || this.#ended.get(id)?.number === number, 'a decided transaction is being completed')
    }
  }

  #countUnder (quota: StoredQuota): number {
    const countOf = (ids: IteratorObject<string>): number => ids.reduce((sum, id) => sum + +appliesTo(quota, id), 0)
    return countOf(this.#options.table.byId.keys()) + countOf(this.idsComing.keys()) - countOf(this.#leaving.keys())
  }

  #oldestIdleUnder (quota: StoredQuota): TransactionMetadata | undefined {
    if (quota.limits.transactionalIds === 0) return undefined
    return this.#idle().filter(({ id }) => appliesTo(quota, id))
      .reduce<TransactionMetadata | undefined>(
        (oldest, one) => one.at < (oldest?.at ?? Infinity) ? one : oldest,
        undefined
      )
  }

  #oldestIdle (): TransactionMetadata | undefined {
    const { busy, table } = this.#options
    const index = this.#byAge.findLastIndex(metadata =>
      table.byId.get(metadata.id) === metadata && !busy.isBusy(metadata.id)
    )
    if (index >= 0) this.#byAge.length = index + 1
    else this.#byAge = this.#idle().toArray().sort((a, b) => a.at - b.at).reverse()
    return this.#byAge.at(-1)
  }

  /** Returns the state of each transactional id that has no unfinished transaction and no operation in flight. */
  #idle (): IteratorObject<TransactionMetadata> {
    const { busy, table } = this.#options
    return table.byId.values().filter(({ id, phase }) => (phase === 'none' || phase === 'ended') && !busy.isBusy(id))
  }

  /** Removes an id. Requests for it wait until the removal is committed, and then find no such id. */
  #remove ({ id, at }: TransactionMetadata, out: Outbox, now: number): void {
    const entry: ProducerGone = { kind: 'gone', id, at }
    this.#leaving.add(id)
    this.#options.busy.decide(
      id,
      [entry],
      () => {
        this.#leaving.delete(id)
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
      const metadata = table.byId.get(id)
      if (metadata?.phase === 'ending' && metadata.number === number) {
        entries.push({ kind: 'ended', id, number, at: wallMs(now) })
      }
    }
    if (entries.length > 0) decisions.decide(entries, () => {}, out)
  }
}
