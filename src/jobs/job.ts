import type { StoredJob } from './storage/storage.ts'

/**
 * A reserved job. It is plain data, so any code that has it can delete, release, bury or touch the job, even in another
 * process.
 */
export interface Job extends StoredJob {
  /** Identifies the reservation. */
  readonly token: string
}
