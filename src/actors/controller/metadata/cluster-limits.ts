/** Measures the limits on the cluster's metadata. */
import type { Holders, ReportLimit } from '../../../runtime/metrics/shared-limits.ts'
import { securityLimits } from '../../../security/tables.ts'
import type { MetadataState } from './state.ts'
import { partitionsMax } from '../options.ts'

export const topicsOf = ({ topics }: MetadataState): Holders => () =>
  topics.values().map(({ name, partitions }) => [name, partitions.length] as const)

export function measureClusterLimits (state: MetadataState, report: ReportLimit): void {
  const { users, acls, quotas, bytes } = state.security
  report('partitions', state.partitionCount, partitionsMax, topicsOf(state))
  report('users', users.size, securityLimits.users, () => users.keys().map(name => [name, 1] as const))
  report('acls', acls.size, securityLimits.acls, () => acls.values().map(({ principal }) => [principal, 1] as const))
  report('quotas', quotas.size, securityLimits.quotas)
  report('security_bytes', bytes, securityLimits.bytes)
}
