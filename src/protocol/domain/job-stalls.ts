/** The last error of a job that has stalled. A worker tells by it that no later attempt has failed in another way. */
export const stallErrors = {
  expired: 'the time to run (TTR) expired',
  lost: 'the connection to the worker was lost',
  /** The job had progress, which proves that it had started. Others may have been on their way to a dead worker. */
  started: 'the worker hung or was lost after the job had started'
} as const

/** An empty progress marks a job as started. Nobody is shown it, and programs cannot report one. */
export const startMark = Buffer.alloc(0)
