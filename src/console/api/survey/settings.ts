/** Reads the settings of topics and groups. */
import { groupSettings } from '../../../client/admin/group-settings.ts'
import type { Cluster, TopicInfo } from '../../../client/cluster/cluster.ts'
import { checkTopic } from '../../../client/errors/broker-error.ts'
import { groupSettingDefinitions } from '../../../protocol/domain/group-settings.ts'
import { describeConfigs } from '../../../protocol/apis/describe-configs.ts'
import type { RouteContext } from '../../route-context.ts'
import { chunksOf } from '../paging.ts'
import type { Setting } from '../schemas/common.ts'
import type { TopicSummary } from '../schemas/topics.ts'
import type { Survey } from './survey.ts'
import { unlistedDefault } from '../../../client/admin/topic-defaults.ts'

const topicResource = 2
const sources: Readonly<Record<number, string>> = { 1: 'topic', 3: 'cluster', 5: 'default' }

/** Returns some settings of each topic whose settings are readable, and the names of those that it sets itself. */
export async function configsOf (survey: Survey, topics: readonly TopicInfo[], configurationKeys: string[]) {
  const found = new Map<string, { values: Record<string, string>, own: string[] }>()
  const userTopics = topics.filter(({ internal }) => !internal)
  for (const chunk of chunksOf(await survey.allowed('DescribeConfigs', userTopics, ({ name }) => name), 1000)) {
    const resources = chunk.map(({ name }) => ({ resourceType: topicResource, resourceName: name, configurationKeys }))
    const ask = async () => await survey.context.request(describeConfigs, 4, { resources })
    for (const { resourceName, configs } of (await survey.attempt('the settings', ask))?.results ?? []) {
      found.set(resourceName, {
        values: Object.fromEntries(configs.map(({ name, value }) => [name, value ?? ''])),
        own: configs.filter(({ configSource }) => sources[configSource] === 'topic').map(({ name }) => name)
      })
    }
  }
  return found
}

/** Classifies topics by their settings, such as compacted. Those whose settings are unreadable count as `plain`. */
export async function kindsOf (
  survey: Survey,
  topics: readonly TopicInfo[]
): Promise<Map<string, TopicSummary['kind']>> {
  const kinds = new Map<string, TopicSummary['kind']>(topics.map(t => [t.name, t.internal ? 'internal' : 'plain']))
  const configs = await configsOf(survey, topics, ['ringmq.retry.of', 'ringmq.delay', 'cleanup.policy'])
  for (const [name, { values }] of configs) {
    if (values['ringmq.retry.of']) kinds.set(name, values['ringmq.delay'] === 'true' ? 'retries' : 'dead-letters')
    else if (values['cleanup.policy']?.includes('compact')) kinds.set(name, 'compacted')
  }
  return kinds
}

export async function settingsOf (context: RouteContext, topic: string): Promise<Setting[]> {
  const { results } = await context.request(describeConfigs, 4, {
    resources: [{ resourceType: topicResource, resourceName: topic, configurationKeys: null }],
    includeSynonyms: true,
    includeDocumentation: true
  })
  const { errorCode, errorMessage, configs } = results[0]!
  checkTopic(topic, errorCode, errorMessage, 'DescribeConfigs')
  return configs.map(({ name, value, configSource, synonyms, documentation }) => ({
    name,
    value,
    source: sources[configSource] ?? 'broker',
    default: sources[configSource] === 'topic'
      ? synonyms[1]?.value ?? unlistedDefault(name) ?? null
      : value,
    description: documentation ?? ''
  }))
}

export async function settingsOfGroup (cluster: Cluster, group: string): Promise<Setting[]> {
  const found = new Map((await groupSettings(cluster, group)).map(setting => [setting.name, setting]))
  return Array.from(groupSettingDefinitions, ([name, { doc, fallback }]) => {
    const { value = fallback, isDefault = true, defaultValue = fallback } = found.get(name) ?? {}
    return { name, value, source: isDefault ? 'default' : 'group', default: defaultValue, description: doc }
  })
}

export const valuesOf = (settings: ReadonlyArray<Pick<Setting, 'name' | 'value'>>): Record<string, string | null> =>
  Object.fromEntries(settings.map(({ name, value }) => [name, value]))

export function asTexts<Value> (
  settings: Readonly<Record<string, Value>>
): Record<string, string | Extract<Value, null>> {
  const entries = Object.entries(settings).map(([name, value]) => [name, value === null ? null : String(value)])
  return Object.fromEntries(entries)
}
