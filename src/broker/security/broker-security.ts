/** Provides this broker's security state to the security APIs, and its ACL checks to the job queue and schedules. */
import type { TubeRights } from '../../actors/partition/jobs/job-access.ts'
import type { OwnerRights } from '../../actors/partition/pending/schedules/dependencies.ts'
import { Operation, resourceText, ResourceType, tubeResource } from '../../protocol/domain/acl.ts'
import { type Metric, metrics } from '../../runtime/metrics/metrics.ts'
import { ActorState } from '../../runtime/actors/placement.ts'
import type { ThreadContext } from '../../runtime/program.ts'
import type { Gateway } from '../../net/gateway/gateway.ts'
import { canDecide, chargeProduced, isDeleted } from '../../net/gateway/owner-rights.ts'
import type { BrokerSecurity } from '../../net/kafka/request-context.ts'
import type { SecurityFiles } from '../../security/security-files.ts'
import { networkId, type ReactorInit } from '../actor-specs.ts'

/** @param total  returns the sum of a metric over all threads */
export function brokerSecurity (
  { init: { config, listenerConfigs }, system, threads }: ThreadContext<ReactorInit>,
  files: SecurityFiles,
  total: (metric: Metric) => number
): BrokerSecurity {
  const networkActors = Array.from({ length: threads }, (_, thread) => networkId(thread))
  return {
    mode: config.securityMode,
    get networkActors () {
      return networkActors.filter(id => system.stateOf(id) >= ActorState.running)
    },
    files,
    listeners: listenerConfigs,
    hasSignIn: config.oauthClientId !== '',
    auditLost: () => total(metrics.auditLost)
  }
}

/** Builds the job queue's ACL checks, which need security enabled. `current` returns the thread's network actor. */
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

/** Returns the ACL and quota checks for the owners of the schedules in a partition of `topic`. */
export function ownerRights (current: () => Gateway | undefined, topic: string): OwnerRights {
  const [{ Write }, { Topic }] = [Operation, ResourceType]
  const nameOf = (tube: string): string => tube === '' ? topic : tubeResource(tube)
  return {
    canDecide: owner => current() !== undefined && canDecide(owner, current()!),
    isDeleted: owner => isDeleted(owner, current()!),
    mayWrite: (owner, tube) => current()!.rights!.shows(owner, Write, Topic, nameOf(tube)),
    audit: (owner, tube) => current()!.rights!.allows(owner, 'scheduleRun', Write, Topic, nameOf(tube)),
    charge: (owner, bytes) => current() === undefined ? 0 : chargeProduced(owner, bytes, current()!)
  }
}
