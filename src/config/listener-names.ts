/** Constants that reactor threads need. Importing listeners.ts would make each thread load the settings' parser. */

export const defaultListenerName = 'default'
/** The name of the listener on `jobs_port`. */
export const defaultJobsListenerName = 'default-jobs'
export const listenersMax = 16
