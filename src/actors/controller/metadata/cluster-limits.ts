/** Measures the limits on the cluster's metadata. */
import type { Holders, NoteLimit } from '../../../runtime/metrics/shared-limits.ts'
import { securityLimits } from '../../../security/tables.ts'
import type { MetadataState } from './state.ts'
import { partitionsMax } from '../options.ts'

export const topicsOf = ({ topics }: MetadataState): Holders => () =>
  topics.values().map(({ name, partitions }) => [name, partitions.length] as const)

export function measureClusterLimits (state: MetadataState, note: NoteLimit): void {
  const { users, acls, quotas, bytes } = state.security
  note('partitions', state.partitionCount, partitionsMax, topicsOf(state))
  note('users', users.size, securityLimits.users, () => users.keys().map(name => [name, 1] as const))
  note('acls', acls.size, securityLimits.acls, () => acls.values().map(({ principal }) => [principal, 1] as const))
  note('quotas', quotas.size, securityLimits.quotas)
  note('security_bytes', bytes, securityLimits.bytes)
}
