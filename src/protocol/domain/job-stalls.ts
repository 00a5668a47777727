/** The last error of a job that has stalled. A worker tells by it that no later attempt has failed in another way. */
export const stallErrors = {
  expired: 'the time to run (TTR) expired',
  lost: 'the connection to the worker was lost'
} as const
