/** The bounds and defaults of jobs. Clients, gateways, the leader and the job library share them. */

export const jobBounds = {
  /** The maximum length of a tube's name, in beanstalkd and in the log format. */
  tubeBytesMax: 200,
  priorityMax: 2 ** 32 - 1,
  /** The highest value of `jobs_max_bytes`: no broker accepts a larger job. */
  bodyBytesMax: 16 * 2 ** 20,
  /** The text of a worker's error is cut to this size. */
  errorBytesMax: 256,
  stackBytesMax: 4096,
  /** The maximum total size of the error stack traces that are stored for all jobs together. */
  stacksBytesMax: 64 * 2 ** 20,
  traceBytesMax: 1024,
  debounceIdBytesMax: 255,
  pausedTubesMax: 10_000,
  resultBytesMax: 64 * 1024,
  progressBytesMax: 1024,
  flowJobsMax: 10_000,
  flowBytesMax: 24 * 2 ** 20,
  childrenMax: 1000,
  retriesMax: 1000,
  /** The maximum depth of a flow (a tree of dependent jobs), counted in jobs from the root to a leaf. */
  flowDepthMax: 100,
  ratePeriodMsMax: 24 * 3_600_000,
  /** The highest concurrency, rate or burst in a tube's limits. */
  limitMax: 2 ** 31 - 1,
  /** The highest attempt limit. The broker counts a job's attempts in 16 bits, so it could never reach more. */
  attemptsMax: 0xffff
} as const

/** The duration reported for a tube that is paused indefinitely. It is the longest that beanstalkd can express. */
export const endlessPauseMs = 1000 * (2 ** 32 - 1)

export const jobDefaults = { priority: 1024, ttrMs: 60_000 } as const

export const isTubeName = (name: string): boolean => name !== '' && Buffer.byteLength(name) <= jobBounds.tubeBytesMax
