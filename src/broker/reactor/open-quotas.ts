/** The quotas of one reactor thread. Without security, a reactor loads this module only once a quota exists. */
import type { Clock } from '../../base/clock.ts'
import type { ThreadCounters } from '../../runtime/metrics/metrics.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { Quotas } from '../../net/gateway/quotas.ts'
import { SecurityCache } from '../../net/gateway/security-cache.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import { ConnectionCounts } from '../../runtime/threads/connection-counts.ts'
import { networkId, type ReactorInit } from '../actor-specs.ts'

export function openQuotas (
  { init, thread, threads }: ThreadContext<ReactorInit>,
  gateway: Gateway,
  clock: Pick<Clock, 'monotonicMs'>,
  metrics: ThreadCounters
): void {
  const security = gateway.security ?? new SecurityCache(gateway.securitySource())
  const gateways = Array.from({ length: threads }, (_, index) => networkId(index))
  const connections = new ConnectionCounts(init.connectionCounts, thread)
  gateway.enforce(new Quotas({ gateway, security, gateways, connections, clock, metrics }), security)
}
