/** Reads from Linux how a thread was scheduled; see proc_pid_stat(5) and the kernel's "Scheduler Statistics". */
import { readFileSync, readlinkSync } from 'node:fs'

export interface ThreadTimes {
  /** Whether the thread runs or waits for a core. */
  readonly isRunnable: boolean
  readonly ranMs: number
  /** The total time that the thread has waited for a CPU core. A wait in progress is not included yet. */
  readonly waitedMs: number
}

/** Returns the kernel's id of the calling thread, or 0 if the system does not tell. */
export function ownTaskId (): number {
  try {
    return Number(readlinkSync('/proc/thread-self').split('/').at(-1))
  } catch {
    return 0
  }
}

/** Reads a thread's scheduling times from /proc. Returns undefined if the system does not provide them. */
export function threadTimes (taskId: number): ThreadTimes | undefined {
  const read = (name: string): string => readFileSync(`/proc/self/task/${taskId}/${name}`, 'latin1')
  try {
    const [ranMs = 0, waitedMs = 0] = read('schedstat').split(' ').map(nanoseconds => Number(nanoseconds) / 1e6)
    const stat = read('stat')
    return ranMs > 0 ? { isRunnable: stat[stat.lastIndexOf(')') + 2] === 'R', ranMs, waitedMs } : undefined
  } catch {
    return undefined
  }
}

/**
 * Returns how much of the time between two readings the thread spent waiting for a core. Where the system does not
 * tell, that may be all of it.
 */
export function starvedMs (before: ThreadTimes | undefined, after: ThreadTimes | undefined, elapsedMs: number): number {
  if (after === undefined) return elapsedMs
  if (before === undefined) return 0
  const offCoreMs = Math.max(0, elapsedMs - (after.ranMs - before.ranMs))
  return after.isRunnable ? offCoreMs : Math.min(offCoreMs, after.waitedMs - before.waitedMs)
}

/** Returns a function that tells for which share of the time since its last call this thread waited for a core. */
export function watchStarvation (nowMs: () => number): () => number {
  let before = { waitedMs: 0, atMs: -Infinity }
  return () => {
    const after = { waitedMs: threadTimes(ownTaskId())?.waitedMs ?? 0, atMs: nowMs() }
    const share = (after.waitedMs - before.waitedMs) / Math.max(1, after.atMs - before.atMs)
    before = after
    return share
  }
}
