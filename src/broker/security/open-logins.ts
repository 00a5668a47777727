/** Sets up client authentication for a thread. This module is loaded only if security is not off. */
import type { ThreadCounters } from '../../runtime/metrics/metrics.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { KafkaLogins } from '../../net/kafka/login/kafka-logins.ts'
import { unauthenticatedLimits } from '../../net/kafka/login/unauthenticated-connections.ts'
import { Logins } from '../../net/login/logins.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import { SharedPermits } from '../../runtime/threads/shared-permits.ts'
import type { ReactorInit } from '../actor-specs.ts'
import type { ReactorIo } from '../reactor/reactor-io.ts'

export type OpenLogins = (gateway: Gateway, metrics: ThreadCounters, requestMemoryBytes: number) => KafkaLogins

/** Returns a function that sets up authentication and `gateway.logins`. It runs each time the network actor starts. */
export function loginOpener (
  { init, thread }: Pick<ThreadContext<ReactorInit>, 'init' | 'thread'>,
  { clock, sleep, securityFiles }: Pick<ReactorIo, 'clock' | 'sleep' | 'securityFiles'>
): OpenLogins {
  const { config } = init
  const permits = new SharedPermits(init.loginPermits, thread)
  return (gateway, metrics, requestMemoryBytes) => {
    const logins = gateway.logins = new Logins(
      {
        isEnforced: config.securityMode === 'on',
        listeners: init.listenerConfigs,
        issuer: config.oauthIssuer,
        audience: config.oauthAudience
      },
      { users: gateway.security!, files: securityFiles, audit: gateway.audit, metrics, clock, sleep, permits }
    )
    gateway.attach({ sweep: () => {}, end: logins.close })
    const reauthMs = config.securityReauthMs === -1 ? Infinity : config.securityReauthMs
    return new KafkaLogins({
      logins,
      gateway,
      clock,
      metrics,
      reauthMs,
      requestMemoryBytes,
      limits: unauthenticatedLimits
    })
  }
}
