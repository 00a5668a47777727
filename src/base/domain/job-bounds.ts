/** The bounds of a job's options, results and flows. Clients, gateways and the leader check the same numbers. */

export const jobBounds = {
  keyBytesMax: 200,
  keepMsMax: 7 * 24 * 3_600_000,
  resultBytesMax: 64 * 1024,
  progressBytesMax: 1024,
  flowJobsMax: 10_000,
  flowBytesMax: 24 * 2 ** 20,
  childrenMax: 1000,
  /** The number of jobs on the longest path from a flow's root to a leaf. */
  flowDepthMax: 100,
  ratePeriodMsMax: 60_000,
  /** The highest concurrency, rate or burst in a tube's limits. */
  limitMax: 2 ** 31 - 1,
  /** A broker's row counts attempts in 16 bits, so a higher limit would never be reached. */
  attemptsMax: 0xffff
} as const
