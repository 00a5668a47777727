/** Measures the limits on the cluster's metadata. */
import type { Holders, ReportLimit } from '../../../runtime/metrics/shared-limits.ts'
import { entityText } from '../../../security/quota.ts'
import { securityLimits } from '../../../security/tables.ts'
import type { MetadataState } from './state.ts'
import { partitionsMax } from '../options.ts'

export const topicsOf = ({ topics }: MetadataState): Holders => () =>
  topics.values().map(({ name, partitions }) => [name, partitions.length] as const)

export function measureClusterLimits (state: MetadataState, report: ReportLimit): void {
  const { users, acls, quotas, bytes } = state.security
  report('partitions', state.partitionCount, partitionsMax, topicsOf(state))
  const ofUsers = () => users.keys().map(name => [name, 1] as const)
  const ofAcls = () => acls.values().map(({ principal }) => [principal, 1] as const)
  const ofQuotas = () => quotas.values().map(({ entity }) => [entityText(entity), 1] as const)
  report('users', users.size, securityLimits.users, ofUsers)
  report('acls', acls.size, securityLimits.acls, ofAcls)
  report('quotas', quotas.size, securityLimits.quotas, ofQuotas)
  report('security_bytes', bytes, securityLimits.bytes, () => [...ofUsers(), ...ofAcls(), ...ofQuotas()])
}
