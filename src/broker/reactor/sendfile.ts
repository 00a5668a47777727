/** Decides whether a broker sends large fetches with `sendfile`, and wires that into a reactor thread. */
import type { BrokerConfig } from '../../config/config.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import { BulkSockets } from '../../runtime/linux/bulk-sockets.ts'
import { PageCache } from '../../runtime/linux/page-cache.ts'
import { directIoProblem } from '../main/direct-io-problem.ts'

/** Returns why the broker copies all fetches; undefined if it uses `sendfile`. */
export function sendfileProblem (config: BrokerConfig): string | undefined {
  return config.io === 'auto' && config.dataDir === 'memory' ? 'the data is in memory' : directIoProblem(config)
}

export function openBulkSockets (config: BrokerConfig): BulkSockets | undefined {
  return sendfileProblem(config) === undefined ? new BulkSockets() : undefined
}

export function openPageCache (config: BrokerConfig, counters: ThreadCounters, logger: Logger): PageCache | undefined {
  if (sendfileProblem(config) !== undefined) return undefined
  counters.set(metrics.sendfileThreads, 1)
  return new PageCache({
    onSent: bytes => counters.add(metrics.sendfileBytes, bytes),
    onUnavailable: reason => {
      counters.set(metrics.sendfileThreads, 0)
      logger.info({ reason }, 'sendfile is unavailable, so this thread copies the records that clients fetch')
    }
  })
}
