/** Reads and changes the settings of a group. Any broker accepts these requests, and the group need not exist. */
import { describeConfigs } from '../../protocol/apis/describe-configs.ts'
import { incrementalAlterConfigs } from '../../protocol/apis/incremental-alter-configs.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Connection } from '../cluster/connection.ts'
import { retrying } from '../deadlines.ts'
import { check } from '../errors/broker-error.ts'

export interface GroupSetting {
  readonly name: string
  readonly value: string
  readonly isDefault: boolean
  readonly defaultValue: string
}

/** The resource type of a group in config requests, and the source of a value that was set on a group. */
const [groupResource, groupSource] = [32, 8]
const [set, remove] = [0, 1]

/** Returns all settings that apply to a group, including the defaults, sorted by name. */
export async function groupSettings (cluster: Cluster, group: string): Promise<GroupSetting[]> {
  const { configs } = await request(cluster, group, 'DescribeConfigs', async connection => {
    const resources = [{ resourceType: groupResource, resourceName: group }]
    return (await connection.request(describeConfigs, 4, { resources, includeSynonyms: true })).results[0]!
  })
  return configs
    .map(({ name, value, configSource, synonyms }) => ({
      name,
      value: value ?? '',
      isDefault: configSource !== groupSource,
      defaultValue: synonyms.at(-1)?.value ?? ''
    }))
    .sort((a, b) => a.name < b.name ? -1 : 1)
}

/** Changes settings of a group atomically. A value of null restores the default. */
export async function alterGroupSettings (
  cluster: Cluster,
  group: string,
  changes: Readonly<Record<string, string | null>>
): Promise<void> {
  const configs = Object.entries(changes).map(([name, value]) =>
    value === null ? { name, configOperation: remove, value } : { name, configOperation: set, value }
  )
  await request(cluster, group, 'AlterConfigs', async connection => {
    const resources = [{ resourceType: groupResource, resourceName: group, configs }]
    return (await connection.request(incrementalAlterConfigs, 1, { resources, validateOnly: false })).resources[0]!
  })
}

/** Both requests are idempotent, so they are retried while the group's coordinator moves. */
async function request<Result extends { readonly errorCode: number, readonly errorMessage: string | null }> (
  cluster: Cluster,
  group: string,
  right: string,
  send: (connection: Connection) => Promise<Result>
): Promise<Result> {
  return await retrying(cluster.timeoutMs, async inTime => {
    const result = await inTime(cluster.any().then(send))
    check(result.errorCode, result.errorMessage, { group: [right, group], user: cluster.username })
    return result
  })
}
