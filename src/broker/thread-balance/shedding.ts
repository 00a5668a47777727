/** Chooses the partitions that an overloaded thread gives away, and the thread that gets each. */

/** No partition moves to a thread whose utilization is above this, or would be after the move. */
export const targetLoadMax = 0.8
/** After a move, the target thread must be less busy than the source thread was before, by at least this much. */
const gainMin = 0.05
/** A partition is worth moving if it does 2% of its thread's work, or 25% of the busiest partition's work. */
const threadShareMin = 0.02
const busiestShareMin = 0.25
/** A partition that does less work per second (say, for idle consumers) overloads no thread, and so is not moved. */
export const workMin = 20
/** Limits how many partitions move at once, because each move syncs a log and writes a checkpoint. */
export const movesAtOnceMax = 32

export interface Candidate {
  /** An estimate of the partition's work in the last second; see `Traffic.takeWork`. */
  readonly work: number
  readonly mayLeave: boolean
}

/**
 * Returns the moves that give away about half of a thread's load. Timing each request would cost too much, so the load
 * is attributed to the partitions in proportion to their work.
 *
 * @param partitions  all partitions of the thread
 * @param targets     the load of each thread that may get some
 */
export function planShedding<Partition extends Candidate> (
  load: number,
  partitions: readonly Partition[],
  targets: ReadonlyMap<number, number>
): Map<Partition, number> {
  const plan = new Map<Partition, number>()
  if (partitions.length === 0 || targets.size === 0) return plan
  const sorted = partitions.toSorted((a, b) => b.work - a.work)
  const total = sorted.reduce((sum, { work }) => sum + work, 0)
  const busyWork = Math.max(workMin, Math.min(threadShareMin * total, busiestShareMin * sorted[0]!.work))
  const busy = sorted.filter(({ work }) => work >= busyWork)
  const movable = busy.filter(({ mayLeave }) => mayLeave)
  // One busy partition always stays. Otherwise the overload would only pass from thread to thread.
  if (movable.length === busy.length) movable.shift()

  const expected = Array.from(targets, ([thread, load]) => ({ thread, load }))
  let left = load
  for (const partition of movable) {
    const cost = load * partition.work / total
    const target = expected.reduce((least, other) => other.load < least.load ? other : least)
    if (left - cost / 2 < load / 2 || target.load + cost > Math.min(targetLoadMax, left - gainMin)) continue
    target.load += cost
    left -= cost
    if (plan.set(partition, target.thread).size === movesAtOnceMax) break
  }
  return plan
}
