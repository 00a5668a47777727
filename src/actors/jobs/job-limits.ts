/** Bounds of what the leader of the jobs keeps on the JavaScript heap. Jobs themselves are outside it. */
export interface JobLimits {
  /** Tubes with jobs. Each takes about 1 KiB. */
  readonly tubesMax: number
  /** Each takes about 250 bytes. */
  readonly reservationsMax: number
  /** Jobs whose statistics are kept, at least. */
  readonly historiesMax: number
  /** All own ids together. They are part of each file of rows, which is built in memory. */
  readonly idempotencyKeysBytesMax: number
  /** Bodies of new jobs that are not committed yet. */
  readonly putsBytesMax: number
}

/** @param heapBytes  the limit of the thread's heap */
export function jobLimitsOf (heapBytes = 2 ** 31): JobLimits {
  return {
    tubesMax: Math.floor(heapBytes / 4096),
    reservationsMax: Math.floor(heapBytes / 2048),
    historiesMax: Math.floor(heapBytes / 16_384),
    idempotencyKeysBytesMax: 512 << 20,
    putsBytesMax: 128 << 20
  }
}
