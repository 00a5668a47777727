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
  /** The quota's configured limit. */
  readonly value: number
  readonly amount: number
}

interface Bucket {
  readonly name: QuotaName
  value: number
  /** The tokens left in the bucket. It is negative when clients have used more than their quota. */
  balance: number
  refilledAtMs: number
}

/**
 * Once this many buckets exist, new client ids share one bucket per user. Once twice as many exist, users that have no
 * such bucket yet all share a single one for each type of quota.
 */
export const bucketsMax = 10_000

export class QuotaBuckets {
  readonly #buckets = new Map<string, Bucket>()
  /** The amount taken from each bucket that has not been reported to the other threads yet. */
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

  /** Returns the quota usage since the last call, which the other threads subtract from their own buckets. */
  report (): Spending[] {
    const report = Array.from(this.#spent, ([key, amount]) => {
      const { name, value } = this.#buckets.get(key)!
      return { key, name, value, amount }
    })
    this.#spent.clear()
    return report
  }

  /** Subtracts from this thread's buckets what another thread reports that its clients have used. */
  subtract (report: readonly Spending[], nowMs: number): void {
    for (const spending of report) {
      const key = this.#keyOf({ ...spending, fallbackKey: spending.key })
      this.#take(key, spending, spending.amount, nowMs)
    }
  }

  /** Frees the buckets that are full. Nothing is lost, because a bucket that is created again starts full. */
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
    // `request_percentage` delays each request by 1 s at most, so a busy client's balance can keep falling. Limit the
    // deficit, so that the client does not stay throttled for hours.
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

/**
 * Returns how many tokens a bucket can hold: normally one second's worth. The quotas on topic changes and new
 * connections get ten seconds' worth, because both come in bursts at start-up.
 */
function capacityOf (bucket: Bucket): number {
  const isBursty = bucket.name === 'controller_mutation_rate' || bucket.name === 'connection_creation_rate'
  return ratePerMs(bucket) * (isBursty ? 10_000 : 1000)
}
