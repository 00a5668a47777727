/** Decides where a connection should move. It costs the least CPU on the thread that runs its partitions. */
import { calmLoadMax, calmSecondsMin, type ThreadLoad } from '../../../runtime/threads/thread-load.ts'
import { type Affinity, scattered } from './affinity.ts'

/** A connection is sent back to the thread that accepted it only if that thread's utilization is below this. */
const homeUtilizationMax = 0.5
/** After partitions have spread, a connection returns to its thread if that is less busy than this one by this much. */
const homeLeadMin = 0.1

/** What a thread knows of the others, from their last samples. */
export interface OtherThreads {
  readonly thread: number
  utilizationOf(thread: number): number
  isOverloaded(thread: number): boolean
}

/**
 * Chooses a connection's home anew if threads have started since, because only its home can relieve a busy thread.
 * @param turn  counts the connections that this thread has given a new home
 */
export function rehome (affinity: Affinity, thread: number, threads: number, turn: () => number): void {
  if (affinity.itinerary.threads >= threads) return
  affinity.itinerary = { ...affinity.itinerary, home: (thread + turn()) % threads, threads }
}

/**
 * Returns the thread to which a busy connection should move, if any. It also limits how many connections return to
 * their original threads at a time.
 * @param wanted the thread that gets nearly all of the connection's requests, or `scattered` if none does
 */
export function destinationOf (
  load: ThreadLoad,
  affinity: Affinity,
  wanted: number,
  others: OtherThreads,
  now: number
): number | undefined {
  const { home, returnedBy } = affinity.itinerary
  const { thread, utilizationOf } = others
  if (wanted === scattered || wanted === thread) {
    if (home === thread) return undefined
    // Packing drew the connection here, so it goes back once its partitions have spread, even if no core is free.
    const isUnpacked = wanted === scattered && home < load.unpackedThreads &&
      utilizationOf(home) < utilizationOf(thread) - homeLeadMin
    if (!isUnpacked && (!load.shouldShed || utilizationOf(home) >= homeUtilizationMax)) return undefined
    // A connection whose requests mostly go to this thread costs more CPU elsewhere, so only a few of those may leave
    // at a time. There is no limit for connections whose requests go to many threads.
    if (wanted === thread && !load.takeReturn()) return undefined
    affinity.itinerary = { ...affinity.itinerary, returnedBy: thread }
    return home
  }
  if (wanted !== returnedBy) return others.isOverloaded(wanted) ? undefined : wanted
  const calmMs = affinity.calmMs(utilizationOf(thread) + utilizationOf(wanted) <= calmLoadMax, now)
  return calmMs >= 1000 * calmSecondsMin ? wanted : undefined
}
