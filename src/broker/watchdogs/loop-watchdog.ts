/** Measures a reactor thread once a second: event loop utilization, timer lag and the actor system's counters. */
import type { Clock } from '../../base/clock.ts'
import { type Metric, type ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import type { LoadSample } from '../../runtime/threads/thread-load.ts'
import type { ActorSystem } from '../../runtime/actors/actor-system.ts'
import type { SystemStats } from '../../runtime/actors/system-options.ts'

const observeMs = 1000

export interface LoopWatchdogIo {
  readonly clock: Clock
  every(periodMs: number, callback: () => void): () => void
  utilization(): number
}

/**
 * @param also  called at each measurement, to set further metrics
 * @returns a function that ends the measurements
 */
export function watchLoop (
  io: LoopWatchdogIo,
  system: ActorSystem,
  counters: ThreadCounters,
  also: (load: LoadSample) => void
): () => void {
  let due = io.clock.monotonicMs() + observeMs
  let sent = system.stats()
  return io.every(observeMs, () => {
    const now = io.clock.monotonicMs()
    const utilization = io.utilization()
    counters.set(metrics.loopUtilization, utilization)
    counters.set(metrics.loopLagSeconds, Math.max(0, now - due) / 1000)
    also({ utilization, turnMs: utilization * (now - due + observeMs) / Math.max(1, system.turn - sent.turns) })
    sent = countRuntime(system, counters, sent)
    due = now + observeMs
  })
}

/** Adds the growth of the runtime's counters to the metrics. Some restart at 0 when another thread is replaced. */
function countRuntime (system: ActorSystem, counters: ThreadCounters, before: SystemStats): SystemStats {
  const now = system.stats()
  const add = (metric: Metric, name: 'framesSent' | 'framesWaited' | 'doorbellRings' | 'rejected'): void => {
    counters.add(metric, now[name] >= before[name] ? now[name] - before[name] : now[name])
  }
  add(metrics.ringMessages, 'framesSent')
  add(metrics.ringFull, 'framesWaited')
  add(metrics.doorbellRings, 'doorbellRings')
  add(metrics.mailboxRefusals, 'rejected')
  return now
}
