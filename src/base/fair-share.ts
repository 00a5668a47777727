/**
 * Divides a budget of the broker among its threads by what they hold (max-min fairness). A thread may use what the
 * others leave, and may always have an equal share, so one that has all partitions is as well off as a broker's only
 * thread.
 *
 * Nothing is locked. A thread asks before it grows, and once a second, when it gives up what exceeds its share. Until
 * then the threads together may hold more than the total, but none more than the total by itself.
 */
const budgets = ['write-cache', 'journal-files', 'spare-files', 'read-files'] as const

/** Tells the other threads how much of `total` this thread holds, and returns how much it may hold. */
export type Share = (total: number, held: number) => number

/** The share of a thread that has no others beside it. */
export const wholeShare: Share = total => total

export const createShares = (threads: number): SharedArrayBuffer =>
  new SharedArrayBuffer(budgets.length * threads * Float64Array.BYTES_PER_ELEMENT)

export function fairShare (shared: SharedArrayBuffer, budget: typeof budgets[number], thread: number): Share {
  const bytes = shared.byteLength / budgets.length
  // Each thread writes only its own number.
  const holdings = new Float64Array(shared, budgets.indexOf(budget) * bytes, bytes / Float64Array.BYTES_PER_ELEMENT)
  return (total, held) => {
    holdings[thread] = held
    let sharers = holdings.length
    for (const other of holdings.filter((_, index) => index !== thread).sort()) {
      if (other >= total / sharers) break
      total -= other
      sharers--
    }
    return total / sharers
  }
}
