/** Gives a thread's gateway its client quotas. This module is loaded only if security is not off. */
import type { Clock } from '../base/clock.ts'
import type { ActorId } from '../base/domain/ids.ts'
import type { MetricRow } from '../base/metrics/metrics.ts'
import type { Gateway } from '../net/gateway/gateway.ts'
import { Quotas } from '../net/gateway/quotas.ts'

export function openQuotas (gateway: Gateway, threads: number, clock: Clock, metrics: MetricRow): void {
  const edges = Array.from({ length: threads }, (_, thread) => thread as ActorId)
  gateway.quotas = new Quotas({ gateway, security: gateway.security!, edges, clock, metrics })
}
