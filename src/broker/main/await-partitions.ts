/** Lets a start wait for the partitions that are opening. The broker serves those that are open meanwhile. */
import { realTimers } from '../../base/host/real-timers.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type Metric, type ThreadCounters, metrics, totalOf } from '../../runtime/metrics/metrics.ts'

const pollMs = 5
/** The wait ends if no partition has opened for this long, because a long recovery must not hold up the start. */
const stallMs = 5000
const reportMs = 5000

/** @param allCounters  the metrics of all threads, beginning with the main thread's */
export async function awaitPartitions (
  allCounters: readonly ThreadCounters[],
  logger: Pick<Logger, 'info' | 'warn'>,
  signal?: AbortSignal
): Promise<void> {
  const total = (metric: Metric): number => totalOf(allCounters, metric)
  let [mostOpen, stalledMs, waitedMs] = [0, 0, 0]
  while (total(metrics.openingPartitions) > 0 && stalledMs < stallMs && signal?.aborted !== true) {
    await new Promise(resolve => realTimers.setTimeout(resolve, pollMs))
    const open = total(metrics.partitions)
    stalledMs = open > mostOpen ? 0 : stalledMs + pollMs
    mostOpen = Math.max(mostOpen, open)
    if ((waitedMs += pollMs) % reportMs === 0) {
      logger.info({ open, left: total(metrics.openingPartitions) }, 'the broker is opening and checking its partitions')
    }
  }
  const count = total(metrics.openingPartitions)
  if (count > 0) logger.warn({ count }, 'some partitions are still opening; the others are served')
  allCounters[0]!.set(metrics.started, 1)
}
