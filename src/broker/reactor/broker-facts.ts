/** Collects what a broker reports about itself in response to DescribeBroker. */
import { systemClock } from '../../base/clock.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { memoryUses } from '../../runtime/metrics/memory-uses.ts'
import { type Metric, countersByThread, metrics, totalOf } from '../../runtime/metrics/metrics.ts'
import { version } from '../../base/package-version.ts'
import type { Disk } from '../../storage/disk/disk.ts'
import type { ResponseOf } from '../../protocol/api.ts'
import type { describeBroker } from '../../protocol/apis/describe-broker.ts'
import type { ReactorInit } from '../actor-specs.ts'

export async function brokerFacts (init: ReactorInit, disk: Disk): Promise<ResponseOf<typeof describeBroker>> {
  const { dataDir } = init.config
  const usage = dataDir === 'memory' ? undefined : await disk.usage?.(dataDir).catch(() => undefined)
  const allCounters = countersByThread(init.metrics)
  const total = (metric: Metric, index = 0): number => Math.round(totalOf(allCounters, metric, index))
  return {
    errorCode: ErrorCode.NONE,
    version,
    startedMs: Math.round(systemClock.wallMs() - process.uptime() * 1000),
    // The first counters are those of the main thread, which has no connections.
    threads: allCounters.slice(1).map(counters => ({ connections: counters.at(metrics.connections) })),
    dataDir,
    ...usage && { totalBytes: usage.usedBytes + usage.freeBytes, freeBytes: usage.freeBytes },
    memory: {
      limitBytes: total(metrics.memoryLimitBytes),
      budgetBytes: total(metrics.memoryBudgetBytes),
      usedBytes: total(metrics.memoryUsedBytes),
      uses: memoryUses.map((use, index) => ({ use, bytes: total(metrics.memoryUseBytes, index) }))
    },
    settings: init.shownSettings
  }
}
