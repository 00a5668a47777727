/** Gives the security APIs, and the leader of the job queue, their view of this broker. */
import type { TubeRights } from '../actors/jobs/job-access.ts'
import { resourceText, ResourceType, tubeResource } from '../base/domain/acl.ts'
import { type Metric, metrics } from '../base/metrics/metrics.ts'
import type { Gateway } from '../net/gateway/gateway.ts'
import type { BrokerSecurity } from '../net/kafka/request-context.ts'
import type { SecurityFiles } from '../security/security-files.ts'
import { networkId, type ReactorInit } from './actor-specs.ts'

/** @param total  returns the sum of a metric over all threads */
export function brokerSecurity (
  { config, threads }: ReactorInit,
  files: SecurityFiles,
  total: (metric: Metric) => number
): BrokerSecurity {
  return {
    mode: config.securityMode,
    networkActors: Array.from({ length: threads }, (_, thread) => networkId(thread)),
    files,
    auditLost: () => total(metrics.auditLost)
  }
}

/** @param current  returns the current incarnation of the thread's network actor, whose security is not off */
export function tubeRights (current: () => Gateway | undefined): TubeRights {
  const type = ResourceType.Topic
  return {
    canDecide: caller => current()?.security!.isCurrent === true || current()?.rights!.restricts(caller) === false,
    allows: (caller, api, operation, tube) =>
      current()!.rights!.allows(caller, api, operation, type, tubeResource(tube)),
    shows: (caller, operation, tube) => current()!.rights!.shows(caller, operation, type, tubeResource(tube)),
    changed: (caller, api, tube, detail) =>
      current()?.audit.change(caller, {
        api,
        resource: resourceText(type, tubeResource(tube)),
        detail,
        isRoutine: true
      })
  }
}
