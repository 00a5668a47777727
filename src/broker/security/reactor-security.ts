/**
 * The security services of one reactor thread: the audit log, rights, logins and quotas. A reactor loads this module
 * only if security is not off, so that other brokers spend no memory on it.
 */
import { listenersOf } from '../../config/listeners.ts'
import { ThreadCounters, metrics } from '../../runtime/metrics/metrics.ts'
import { admit, type Admit } from '../../net/beanstalk/admission.ts'
import type { Gateway, GatewayOptions } from '../../net/gateway/gateway.ts'
import { Rights } from '../../net/gateway/rights.ts'
import { SecurityCache } from '../../net/gateway/security-cache.ts'
import type { KafkaLogins } from '../../net/kafka/login/kafka-logins.ts'
import { guard } from '../../net/kafka/rights/rules.ts'
import type { Guard } from '../../net/kafka/routes.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import type { Audit } from '../../security/audit.ts'
import { respelled } from '../../security/subject-spelling.ts'
import type { ReactorInit } from '../actor-specs.ts'
import { openAudit } from './open-audit.ts'
import { loginOpener } from './open-logins.ts'
import { openQuotas } from '../reactor/open-quotas.ts'
import type { ReactorIo } from '../reactor/reactor-io.ts'

export interface ReactorSecurity {
  readonly audit: Audit
  readonly openRights: GatewayOptions['openRights']
  /**
   * Sets up quotas and authentication for a network actor that has just started or restarted.
   * @returns the dependencies of its Kafka server
   */
  secure(gateway: Gateway, metrics: ThreadCounters, requestMemoryBytes: number): { guard: Guard, logins: KafkaLogins }
  /** Returns the function that identifies beanstalkd clients. Call {@link secure} for the gateway first. */
  admitToJobs(gateway: Gateway): Admit
  /** Flushes and closes the audit log. */
  close(): Promise<void>
}

/** @throws if the audit log cannot be created */
export function openSecurity (context: ThreadContext<ReactorInit>, io: ReactorIo): ReactorSecurity {
  const { securityMode, securitySuperUsers } = context.init.config
  const superUsers = securitySuperUsers.map(principal => respelled(principal, listenersOf(context.init.config)))
  const policy = { isEnforced: securityMode === 'on', superUsers }
  const { audit, close } = openAudit(context, io)
  const openLogins = loginOpener(context, io)
  // Gauges are summed over all threads, so only thread 0 sets the `adminOnly` gauge, to keep it at 0 or 1.
  const counters = policy.isEnforced && context.thread === 0 ? new ThreadCounters(context.init.metrics, 1) : undefined
  return {
    audit,
    openRights: source => {
      counters?.set(metrics.adminOnly, 1)
      const security = new SecurityCache(source, () => counters?.set(metrics.adminOnly, 0))
      return { security, rights: new Rights(policy, security, audit) }
    },
    secure: (gateway, metrics, requestMemoryBytes) => {
      openQuotas(context, gateway, io.clock, metrics)
      return { guard, logins: openLogins(gateway, metrics, requestMemoryBytes) }
    },
    admitToJobs: ({ logins, rights, quotas }) => (connection, listener, jobsIo, resume) =>
      admit(connection, listener, { logins: logins!, rights: rights!, audit, quotas, io: jobsIo }, resume),
    close
  }
}
