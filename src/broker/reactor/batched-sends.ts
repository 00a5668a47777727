/** Decides whether the responses of an event loop turn are sent together through io_uring, and sets that up. */
import type { BrokerConfig } from '../../config/config.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import { SendRing, sendRingProblem } from '../../runtime/linux/send-ring.ts'
import { WriteBatch } from '../../net/write-batch.ts'
import { directIoProblem } from '../main/direct-io-problem.ts'

/** Returns the reason why responses cannot be sent together through io_uring, or undefined if they can. */
export function batchedSendsProblem (config: Pick<BrokerConfig, 'io'>): string | undefined {
  return directIoProblem(config) ?? sendRingProblem()
}

export function openWriteBatch (counters: ThreadCounters, logger: Logger): WriteBatch {
  counters.set(metrics.uringThreads, 1)
  return new WriteBatch({
    openSender: memoryBytes => new SendRing(memoryBytes),
    onSent: writes => {
      counters.add(metrics.uringCalls)
      counters.add(metrics.uringSends, writes)
    },
    onUnavailable: reason => {
      counters.set(metrics.uringThreads, 0)
      logger.info({ reason }, 'io_uring is unavailable, so this thread sends its responses one by one')
    }
  })
}
