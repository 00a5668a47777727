/** The dependencies of TLS on a port, with the log lines kept. */
import type { Logger } from '../../../src/base/logging/logger.ts'
import { createMetrics, ThreadCounters } from '../../../src/runtime/metrics/metrics.ts'
import { nodeScheduler, type Scheduler } from '../../../src/runtime/actors/scheduler.ts'

/** A timer of a second or more, which waits for the test. */
export interface LongTimer {
  readonly delayMs: number
  readonly fire: () => void
}

export function tlsDependencies () {
  const lines: string[] = []
  const keep = (_fields: unknown, text: string): number => lines.push(text)
  const timers = new Set<LongTimer>()
  const scheduler: Scheduler = {
    ...nodeScheduler,
    later: (delayMs, fire) => {
      if (delayMs < 1000) return nodeScheduler.later(delayMs, fire)
      const timer = { delayMs, fire }
      timers.add(timer)
      return () => timers.delete(timer)
    }
  }
  const logger = { info: keep, warn: keep, error: keep } as unknown as Logger
  return { lines, timers, scheduler, logger, metrics: new ThreadCounters(createMetrics(1), 0) }
}
