/**
 * One thread's token buckets for client quotas. Every thread refills its bucket at the full rate, and subtracts both
 * its own spending and what the other threads report. Dividing the rate among the threads would starve a client with
 * one connection. What the threads overspend between two reports becomes debt, so the rate holds over time.
 */
import type { QuotaName } from './quota.ts'
import type { Limit } from './quota-limits.ts'

/** The amount that a thread has taken from one bucket since its last report. */
export interface Spending {
  readonly key: string
  readonly name: QuotaName
  /** The value of the quota. */
  readonly value: number
  readonly amount: number
}

interface Bucket {
  readonly name: QuotaName
  value: number
  /** Negative while in debt. */
  balance: number
  refilledAtMs: number
}

/** Beyond this many buckets, new client ids share one bucket of their user, and beyond twice as many, one in all. */
export const bucketsMax = 10_000

export class QuotaBuckets {
  readonly #buckets = new Map<string, Bucket>()
  /** The unreported spending, by key. */
  readonly #spent = new Map<string, number>()

  get count (): number {
    return this.#buckets.size
  }

  /**
   * Takes an amount, even beyond the balance. Amounts are bytes, milliseconds of work, partitions or connections.
   * @returns the time until the bucket is out of debt
   */
  charge (limit: Limit, amount: number, nowMs: number): number {
    const key = this.#keyOf(limit)
    if (amount > 0) this.#spent.set(key, (this.#spent.get(key) ?? 0) + amount)
    return this.#take(key, limit, amount, nowMs)
  }

  /** Returns the spending since the last call, for the other threads. */
  report (): Spending[] {
    const report = Array.from(this.#spent, ([key, amount]) => {
      const { name, value } = this.#buckets.get(key)!
      return { key, name, value, amount }
    })
    this.#spent.clear()
    return report
  }

  /** Subtracts the report of another thread. */
  subtract (report: readonly Spending[], nowMs: number): void {
    for (const spending of report) {
      const key = this.#keyOf({ ...spending, fallbackKey: spending.key })
      this.#take(key, spending, spending.amount, nowMs)
    }
  }

  /** Drops the buckets that are full, because a new bucket is the same. */
  sweep (nowMs: number): void {
    for (const [key, bucket] of this.#buckets) {
      refill(bucket, nowMs)
      if (bucket.balance >= capacityOf(bucket) && !this.#spent.has(key)) this.#buckets.delete(key)
    }
  }

  #keyOf ({ name, key, fallbackKey }: Limit): string {
    const buckets = this.#buckets
    if (buckets.size < bucketsMax || buckets.has(key)) return key
    return buckets.size < 2 * bucketsMax || buckets.has(fallbackKey) ? fallbackKey : name
  }

  #take (key: string, quota: Pick<Limit, 'name' | 'value'>, amount: number, nowMs: number): number {
    let bucket = this.#buckets.get(key)
    if (bucket === undefined) {
      bucket = { name: quota.name, value: quota.value, balance: Infinity, refilledAtMs: nowMs }
      this.#buckets.set(key, bucket)
    }
    bucket.value = quota.value
    refill(bucket, nowMs)
    bucket.balance -= amount
    // Work is throttled for a second at most, which cannot stop its debt from growing. It must not last for hours.
    if (bucket.name === 'request_percentage') bucket.balance = Math.max(bucket.balance, -10 * capacityOf(bucket))
    return Math.max(0, -bucket.balance / ratePerMs(bucket))
  }
}

function refill (bucket: Bucket, nowMs: number): void {
  bucket.balance = Math.min(capacityOf(bucket), bucket.balance + (nowMs - bucket.refilledAtMs) * ratePerMs(bucket))
  bucket.refilledAtMs = nowMs
}

function ratePerMs ({ name, value }: Bucket): number {
  return name === 'request_percentage' ? value / 100 : value / 1000
}

/** Topics and connections come in bursts at the start of an application, so their budget accumulates for longer. */
function capacityOf (bucket: Bucket): number {
  const isBursty = bucket.name === 'controller_mutation_rate' || bucket.name === 'connection_creation_rate'
  return ratePerMs(bucket) * (isBursty ? 10_000 : 1000)
}
