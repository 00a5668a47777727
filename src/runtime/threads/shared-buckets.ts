/**
 * Token buckets in shared memory, so that a rate limit applies to the whole broker, whichever threads do the work. Each
 * bucket stores three numbers: its balance in thousandths of a byte, the time of its last refill, and the total of all
 * reservations. There is no lock, so a thread that dies cannot block the others.
 */
import type { Clock } from '../../base/clock.ts'

const bucketCount = 1024
/** Higher rates are no limit in practice, and could overflow the balance. */
const bytesPerSecondMax = 2 ** 40

export interface Bucket {
  isSpent(): boolean
  /** Takes bytes from the bucket, which may go into debt. A negative number is a refund. */
  charge(bytes: number): void
}

export interface FairBucket extends Bucket {
  /**
   * Charges bytes in advance. The returned function says when the bucket has refilled enough for all earlier charges.
   * This serves threads in order, whereas polling {@link isSpent} would give every refill to the first to wake up.
   */
  reserve(bytes: number): () => boolean
}

export const createBuckets = (): SharedArrayBuffer =>
  new SharedArrayBuffer(3 * bucketCount * BigInt64Array.BYTES_PER_ELEMENT)

export class SharedBuckets {
  readonly #balances: BigInt64Array
  readonly #refilledAtMs: BigInt64Array
  readonly #reservedBytes: BigInt64Array
  readonly #clock: Clock
  readonly #burstMs: bigint

  /** @param burstMs  unused budget accumulates for at most this long */
  constructor (memory: SharedArrayBuffer, clock: Clock, burstMs: number) {
    const words = new BigInt64Array(memory)
    this.#balances = words.subarray(0, bucketCount)
    this.#refilledAtMs = words.subarray(bucketCount, 2 * bucketCount)
    this.#reservedBytes = words.subarray(2 * bucketCount)
    this.#clock = clock
    this.#burstMs = BigInt(Math.ceil(burstMs))
  }

  /**
   * Returns the token bucket for a key. A negative balance is stored in bytes, so after a change of rate it is repaid
   * at the new rate. Keys that differ by a multiple of {@link bucketCount} share a bucket.
   */
  bucket (key: number, bytesPerSecond: number): FairBucket {
    const bucket = key % bucketCount
    const rate = BigInt(Math.ceil(Math.min(bytesPerSecond, bytesPerSecondMax)))
    return {
      isSpent: () => {
        this.#refill(bucket, rate)
        return Atomics.load(this.#balances, bucket) <= 0n
      },
      charge: bytes => {
        Atomics.sub(this.#balances, bucket, BigInt(bytes) * 1000n)
      },
      reserve: bytes => {
        // Refill first, so that the tokens earned while idle are capped at the burst limit before these bytes are paid.
        this.#refill(bucket, rate)
        Atomics.sub(this.#balances, bucket, BigInt(bytes) * 1000n)
        const before = Atomics.add(this.#reservedBytes, bucket, BigInt(bytes))
        return () => {
          this.#refill(bucket, rate)
          const since = Atomics.load(this.#reservedBytes, bucket) - before
          return Atomics.load(this.#balances, bucket) + since * 1000n > 0n
        }
      }
    }
  }

  #refill (bucket: number, rate: bigint): void {
    const before = Atomics.load(this.#refilledAtMs, bucket)
    const now = BigInt(Math.floor(this.#clock.monotonicMs()))
    // Only the thread that advances the time adds the budget for that period.
    if (now <= before || Atomics.compareExchange(this.#refilledAtMs, bucket, before, now) !== before) return
    const earned = (now - before) * rate
    const untilFull = this.#burstMs * rate - Atomics.load(this.#balances, bucket)
    Atomics.add(this.#balances, bucket, earned < untilFull ? earned : untilFull)
  }
}
