/** Limits on what the job leader keeps on the JavaScript heap. The jobs themselves are stored outside the heap. */
import { jobBounds } from '../../domain/job-bounds.ts'

export interface JobLimits {
  /** The maximum number of tubes with jobs. Each takes about 1 KiB. */
  readonly tubesMax: number
  /** The maximum number of claims without a response. */
  readonly claimsMax: number
  /** The maximum number of reservations. Each takes about 250 bytes. */
  readonly reservationsMax: number
  /** The maximum number of tubes with limits. */
  readonly limitedTubesMax: number
  /** The maximum number of keys with unfinished jobs, counted once for each tube. Each takes about 650 bytes. */
  readonly keysMax: number
  /** Statistics are kept for at least this many jobs. */
  readonly historiesMax: number
  /** The maximum total size of idempotency keys. Each snapshot of the jobs holds them all, and is built in memory. */
  readonly idempotencyKeysBytesMax: number
  /** The maximum total size of new jobs that are not committed yet. */
  readonly putsBytesMax: number
  /** The maximum number of done jobs that no flow needs, and the maximum total size of all results. */
  readonly resultsMax: number
  readonly resultsBytesMax: number
  /** The maximum memory for progress reports, and for last errors. */
  readonly progressBytesMax: number
  readonly errorsBytesMax: number
  /** The maximum memory for stack traces, and for trace contexts. Further ones are dropped. */
  readonly stacksBytesMax: number
  readonly tracesBytesMax: number
  /** The maximum number of debounce ids with jobs. Each takes about 400 bytes. */
  readonly debounceIdsMax: number
  /** The maximum number of receipts. Only those that order debounced puts are on the heap. */
  readonly receiptsMax: number
  /** The number of paused tubes at which a further pause without end is refused. */
  readonly pausedTubesMax: number
  /** The maximum number of waits, and of the jobs that they wait for. An awaited job takes about 150 bytes. */
  readonly waitsMax: number
  readonly awaitedJobsMax: number
}

/** @param heapBytes  the limit of the thread's heap */
export function jobLimitsOf (heapBytes = 2 ** 31): JobLimits {
  return {
    tubesMax: Math.floor(heapBytes / 4096),
    claimsMax: 100_000,
    reservationsMax: Math.floor(heapBytes / 2048),
    limitedTubesMax: 10_000,
    keysMax: 100_000,
    historiesMax: Math.floor(heapBytes / 16_384),
    idempotencyKeysBytesMax: 512 << 20,
    putsBytesMax: 128 << 20,
    resultsMax: 1_000_000,
    resultsBytesMax: 1 << 30,
    progressBytesMax: 64 << 20,
    errorsBytesMax: Math.min(64 << 20, heapBytes / 16),
    stacksBytesMax: Math.min(jobBounds.stacksBytesMax, heapBytes / 16),
    tracesBytesMax: Math.min(64 << 20, heapBytes / 16),
    debounceIdsMax: Math.floor(heapBytes / 8192),
    receiptsMax: Math.floor(heapBytes / 4096),
    pausedTubesMax: jobBounds.pausedTubesMax,
    waitsMax: 10_000,
    awaitedJobsMax: Math.floor(heapBytes / 2048)
  }
}

/**
 * Returns the maximum number of tubes, including those that clients only use, watch or wait for. The margin lets
 * workers wait for jobs when puts have reached their limit.
 */
export const allTubesMax = ({ tubesMax }: JobLimits): number => 1.5 * tubesMax
