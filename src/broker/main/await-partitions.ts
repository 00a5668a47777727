/** Lets a start wait for the partitions that are opening. The broker serves those that are open meanwhile. */
import { realTimers } from '../../base/host/real-timers.ts'
import { type Metric, type MetricRow, metrics } from '../../base/metrics/metrics.ts'

const pollMs = 5
/** The wait ends if no partition has opened for this long, because a long recovery must not hold up the start. */
const stallMs = 5000

/** @returns how many partitions are still opening */
export async function awaitPartitions (rows: readonly MetricRow[], signal: AbortSignal | undefined): Promise<number> {
  const total = (metric: Metric): number => rows.reduce((sum, row) => sum + row.at(metric), 0)
  let [mostOpen, stalledMs] = [0, 0]
  while (total(metrics.openingPartitions) > 0 && stalledMs < stallMs && signal?.aborted !== true) {
    await new Promise(resolve => realTimers.setTimeout(resolve, pollMs))
    const open = total(metrics.partitions)
    stalledMs = open > mostOpen ? 0 : stalledMs + pollMs
    mostOpen = Math.max(mostOpen, open)
  }
  return total(metrics.openingPartitions)
}
