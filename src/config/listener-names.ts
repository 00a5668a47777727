/** Listener constants, kept apart from listeners.ts so that worker threads need not load the settings parser. */

export const defaultListenerName = 'default'
/** The name of the listener on `jobs_port`. */
export const defaultJobsListenerName = 'default-jobs'
export const listenersMax = 16
