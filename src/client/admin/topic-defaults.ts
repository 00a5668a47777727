/** Reads and changes the cluster-wide defaults of topics, which the protocol treats as settings of all brokers. */
import { suggestion } from '../../base/text/nearest.ts'
import { settingsByDefault } from '../../config/cluster-defaults.ts'
import { allBrokers } from '../../config/replication-rates.ts'
import { topicSetting, withoutUnit } from '../../config/topic-config.ts'
import { retrySourceKey } from '../../protocol/domain/dead-letters.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { unknownBrokerSettingIn } from '../../protocol/domain/refusal-texts.ts'
import { describeConfigs } from '../../protocol/apis/describe-configs.ts'
import { incrementalAlterConfigs } from '../../protocol/apis/incremental-alter-configs.ts'
import { Admission } from '../admission.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { askEach, topicsAtOnce } from '../cluster/shared-lookups.ts'
import { TopicRouter } from '../cluster/topic-router.ts'
import { outlastElection } from '../cluster/elections.ts'
import { refuseUnit } from '../durations.ts'
import { BrokerError, check, ignoreDenial } from '../errors/broker-error.ts'
import { MessageSchedules } from '../schedules/message-schedules.ts'

/** The value of a setting in the topics that have none of their own. */
export interface TopicDefault {
  /** The name of the topic setting, such as `retention.ms`. */
  readonly name: string
  readonly value: string
  /** Whether it is set for the cluster, configured on the broker that responded, or built in. */
  readonly source: 'cluster' | 'broker' | 'default'
  /** The value that applies on that broker without a cluster-wide default. */
  readonly fallback: string
  readonly description: string
}

const brokerResource = 4
const sources: Readonly<Record<number, TopicDefault['source']>> = { 3: 'cluster', 5: 'default' }
const [set, remove] = [0, 1]

/** Returns every setting that can have a cluster-wide default, sorted by name. */
export async function topicDefaults (cluster: Cluster): Promise<TopicDefault[]> {
  const configurationKeys = [...settingsByDefault.keys()]
  // Only the broker that took a change is sure to show it at once. Its id is unknown, and it rejects those of others.
  const resources = (await cluster.brokers())
    .map(({ id }) => ({ resourceType: brokerResource, resourceName: String(id), configurationKeys }))
  const { results } = await (await cluster.any()).request(describeConfigs, 4, { resources, includeSynonyms: true })
  const own = results.find(({ errorCode }) => errorCode !== ErrorCode.INVALID_REQUEST)
  if (own === undefined) throw new BrokerError(ErrorCode.BROKER_NOT_AVAILABLE, 'the broker that responded is fenced')
  check(own.errorCode, own.errorMessage, { cluster: 'DescribeConfigs', user: cluster.username })
  return own.configs.map(({ name, value, configSource, synonyms }) => {
    const setting = settingsByDefault.get(name)!
    const fallback = synonyms.find(one => one.name === name && sources[one.source] !== 'cluster')?.value ??
      unlistedDefault(setting.name) ?? ''
    const source = sources[configSource] ?? 'broker'
    return { name: setting.name, value: value ?? fallback, source, fallback, description: setting.doc }
  }).sort((a, b) => a.name < b.name ? -1 : 1)
}

/** Returns the built-in value of a topic setting whose synonyms in DescribeConfigs omit it, or state it in hours. */
export function unlistedDefault (name: string): string | undefined {
  const last = topicSetting(name)?.lastSynonym
  return last?.name.endsWith('.hours') === true ? String(Number(last.value) * 3_600_000) : last?.value
}

/**
 * Changes defaults atomically. They may have the names of topic settings, or those that Kafka's brokers use. A value
 * may have a unit, and null removes the default.
 */
export async function alterTopicDefaults (
  cluster: Cluster,
  changes: ReadonlyArray<{ readonly name: string, readonly value: string | null }>
): Promise<void> {
  const configs = changes.map(({ name: given, value }) => {
    const name = topicSetting(given)?.brokerWide ?? given
    const setting = settingsByDefault.get(name)
    if (value !== null) {
      return { name, configOperation: set, value: withoutUnit(setting?.name ?? name, value, refuseUnit) }
    }
    // The broker explains a wrong name only if it is set, and would report this removal as done.
    if (setting === undefined) {
      throw new BrokerError(ErrorCode.INVALID_CONFIG, `there is no default ${name}${similar(name)}`)
    }
    return { name, configOperation: remove, value }
  })
  const policy = configs.findLast(({ name }) => name === 'log.cleanup.policy')?.value
  if (policy?.includes('compact') === true) await checkSchedules(cluster)
  const resources = [{ resourceType: brokerResource, resourceName: allBrokers, configs }]
  await outlastElection(cluster, async () => {
    const response = await (await cluster.any()).request(incrementalAlterConfigs, 1, { resources, validateOnly: false })
    const { errorCode, errorMessage } = response.resources[0]!
    check(errorCode, errorMessage && explained(errorMessage), { cluster: 'AlterConfigs', user: cluster.username })
  })
}

/**
 * Refuses a default of `compact` that would stop schedules, as far as this client may see them. The controller cannot
 * do so, because only the partitions know their schedules.
 */
async function checkSchedules (cluster: Cluster): Promise<void> {
  const schedules = await new MessageSchedules(new TopicRouter(cluster), new Admission()).list(undefined)
  const topics = [...new Set(schedules.map(({ topic }) => topic))]
  const stopped = await askEach(topics, topicsAtOnce, async topic => {
    const own = await cluster.topicSettings(topic).catch(ignoreDenial)
    return own?.some(({ name }) => name === 'cleanup.policy' || name === retrySourceKey) === false ? [topic] : []
  })
  if (stopped.length === 0) return
  const more = stopped.length === 1 ? '' : ` and ${stopped.length - 1} more`
  throw new BrokerError(
    ErrorCode.INVALID_CONFIG,
    `a default of cleanup.policy=compact would stop the schedules of topic ${stopped[0]}${more}; ` +
      'first give such topics their own cleanup.policy=delete'
  )
}

const similar = (name: string): string => suggestion(name, Array.from(settingsByDefault.values(), one => one.name))

/** Corrects a typing error. */
function explained (message: string): string {
  const name = unknownBrokerSettingIn(message)
  return name === undefined ? message : `there is no default ${name}${similar(name)}`
}
