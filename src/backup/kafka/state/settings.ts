/** Reads the effective settings of topics, brokers and groups. */
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { describeConfigs } from '../../../protocol/apis/describe-configs.ts'
import { listConfigResources } from '../../../protocol/apis/list-config-resources.ts'
import type { KafkaIo } from '../kafka-io.ts'
import type { KafkaTopic } from '../topics.ts'
import type { KafkaGroup } from './groups.ts'
import { askIfServed, checkRight, inParts, someNames } from './requests.ts'

export interface Setting {
  /** Kafka withholds the values of secrets and of its plugins' settings. */
  readonly value: string | null
  /** Where it was set. A value that Kafka derives, as from `log.retention.hours`, may count as a default. */
  readonly source: 'own' | 'broker' | 'default'
}
export type Settings = Readonly<Record<string, Setting>>

const resourceTypes = { topic: 2, broker: 4, group: 32 }
const sources: Readonly<Record<number, Setting['source']>> = { 1: 'own', 5: 'default', 8: 'own' }

/** Returns a topic's `delete.retention.ms`, if it is compacted. */
export function tombstoneMsOf (settings: Settings): number | undefined {
  const isCompacted = settings['cleanup.policy']?.value?.includes('compact') === true
  return isCompacted ? Number(settings['delete.retention.ms']?.value ?? 0) : undefined
}

/** Returns the settings by topic name, without the topics that have been deleted meanwhile. */
export async function readTopicSettings (
  io: KafkaIo,
  topics: readonly KafkaTopic[]
): Promise<Map<string, Settings>> {
  return await io.retrying('read the settings of the topics', async () => {
    const { brokers, topics: current } = await io.metadata(null)
    const [live, ids] = [brokers.map(({ nodeId }) => nodeId), new Set(current.map(({ topicId }) => topicId))]
    // A broker fills in its own defaults, so one that stores the topic is asked.
    const byBroker = Map.groupBy(
      topics.filter(({ topicId }) => ids.has(topicId)),
      ({ partitions }) => partitions[0]?.replicaNodes.find(node => live.includes(node))
    )
    const lists = byBroker.entries().map(([node, own]) => describe(io, node, 'topic', own.map(({ name }) => name)))
    return new Map((await Promise.all(lists)).flat())
  })
}

export async function readBrokerSettings (io: KafkaIo): Promise<Settings[]> {
  return await io.retrying('read the settings of the brokers', async () => {
    const nodes = await io.liveNodes()
    const lists = await Promise.all(nodes.map(node => describe(io, node, 'broker', [String(node)])))
    return lists.flat().map(([, settings]) => settings)
  })
}

/** Groups have settings since Kafka 4.0. Since 4.1 it also lists the groups that have nothing else. */
export async function readGroupSettings (
  io: KafkaIo,
  groups: readonly KafkaGroup[]
): Promise<Map<string, Settings>> {
  const action = 'read the settings of the groups'
  return await io.retrying(action, async () => {
    const ids = new Set(groups.filter(({ type }) => type !== 'classic').map(({ id }) => id))
    const listed = await askIfServed(io, listConfigResources, { resourceTypes: [resourceTypes.group] }, 1)
    if (listed !== undefined) {
      checkRight(listed.errorCode, action, 'DescribeConfigs on the cluster')
      for (const { resourceName } of listed.configResources) ids.add(resourceName)
    }
    return new Map(await describe(io, undefined, 'group', [...ids]))
  })
}

async function describe (
  io: KafkaIo,
  node: number | undefined,
  kind: keyof typeof resourceTypes,
  names: readonly string[]
): Promise<Array<[string, Settings]>> {
  const right = `DescribeConfigs on ${kind === 'broker' ? 'the cluster' : `every ${kind}`}`
  return await inParts(names, async part => {
    const resourceType = resourceTypes[kind]
    const resources = part.map(resourceName => ({ resourceType, resourceName, configurationKeys: null }))
    const { results } = await io.request(node, describeConfigs, { resources })
    for (const [errorCode, alike] of Map.groupBy(results, result => result.errorCode)) {
      // Kafka 3 can have groups of the newer types as a preview, but it knows no settings for them.
      if (kind === 'group' && errorCode === ErrorCode.INVALID_REQUEST) continue
      checkRight(errorCode, `read the settings of the ${kind} ${someNames(alike.map(one => one.resourceName))}`, right)
    }
    return results.map(({ resourceName, configs }): [string, Settings] => [
      resourceName,
      Object.fromEntries(
        configs.map(({ name, value, configSource }) => [name, { value, source: sources[configSource] ?? 'broker' }])
      )
    ])
  })
}
