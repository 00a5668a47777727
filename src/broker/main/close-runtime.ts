/** Stops a broker's threads, and allows for the time that many partitions need to find new leaders. */
import { realTimers } from '../../base/host/real-timers.ts'
import { type ThreadCounters, metrics, totalOf } from '../../runtime/metrics/metrics.ts'
import { leaveMsMax } from '../../protocol/domain/stop-times.ts'
import { drainMsMax } from '../../replication/replica/drain.ts'

const transferMsMax = 30
const checkMs = 500

/** @returns whether all actors have closed without an error */
export async function closeRuntime (
  runtime: { close(extraMs: number): Promise<boolean> },
  allCounters: readonly ThreadCounters[],
  onProgress: (() => void) | undefined
): Promise<boolean> {
  const countLed = (): number => totalOf(allCounters, metrics.leaderPartitions)
  let fewest = countLed()
  const watchdog = realTimers.setInterval(() => {
    const led = countLed()
    if (led < fewest) onProgress?.()
    fewest = Math.min(fewest, led)
  }, checkMs)
  const drainMs = allCounters.some(counters => counters.at(metrics.shareAcquired) > 0) ? drainMsMax : 0
  return await runtime.close(Math.min(drainMs + fewest * transferMsMax, leaveMsMax)).finally(() =>
    realTimers.clearInterval(watchdog)
  )
}
