/** Opens the client that a benchmark's thread or connection uses. */
import { Cluster } from '../../client/cluster/cluster.ts'
import { securityOptions } from '../profiles/profile.ts'
import type { Load } from './load.ts'

export const openCluster = (
  { brokers, credentials, timeoutMs }: Pick<Load, 'brokers' | 'credentials' | 'timeoutMs'>
): Cluster => new Cluster({ brokers, timeoutMs, ...securityOptions(credentials) })
