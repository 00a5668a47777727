/** Decides when a log in the flush mode `os` or `interval` syncs in the background. */
import type { LogFiles } from '../log-files.ts'

/**
 * In flush mode `os`, data is synced at this age. The kernel has usually written it by then, but only a sync tells
 * whether that failed, and a repair needs the pages while they are still cached.
 */
const osSyncMs = 30_000

export class SyncSchedule {
  #lastSyncMs = 0
  /** When {@link isDue} first saw data that no background sync has covered. */
  #unsyncedSinceMs = Infinity

  isDue (files: LogFiles, intervalMs: number, nowMs: number): boolean {
    this.#unsyncedSinceMs = files.isSynced ? Infinity : Math.min(this.#unsyncedSinceMs, nowMs)
    return files.flush === 'os'
      ? files.isSuspect || nowMs - this.#unsyncedSinceMs >= osSyncMs
      : files.flush === 'interval' && nowMs - this.#lastSyncMs >= intervalMs
  }

  began (nowMs: number): void {
    this.#lastSyncMs = nowMs
    this.#unsyncedSinceMs = Infinity
  }
}
