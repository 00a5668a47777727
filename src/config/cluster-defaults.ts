/**
 * The cluster-wide defaults of topic settings. A topic's own value outranks them, and they outrank the configuration of
 * each broker. As in Kafka, the metadata stores them as settings of all brokers, so `retention.ms` is stored as
 * `log.retention.ms`.
 */
import { holdsDeadLetters, retrySourceKey } from '../protocol/domain/dead-letters.ts'
import { isInternal } from '../protocol/domain/internal-topics.ts'
import { allBrokers, type BrokerConfigs } from './replication-rates.ts'
import { type TopicSetting, topicSettings } from './topic-config.ts'

type Config = Readonly<Record<string, string>>

/** The metadata, or a thread's image of it. */
export interface WithDefaults {
  readonly brokerConfigs?: BrokerConfigs | undefined
}

/** The topic settings that can have a default, by the name of that default. */
export const settingsByDefault: ReadonlyMap<string, TopicSetting> = new Map(
  topicSettings.flatMap(setting => setting.brokerWide === undefined ? [] : [[setting.brokerWide, setting]])
)

/** These would compact, reject or restamp the failed messages in retry and dead-letter topics. */
const notForFailures = /^(cleanup\.policy|message\.timestamp\.)/

/** Returns the default that applies to a topic unless it has its own value. No default deletes dead letters. */
export function inheritedValue (
  { name, brokerWide }: TopicSetting,
  own: Config,
  { brokerConfigs }: WithDefaults
): string | undefined {
  if (name.startsWith('retention.') && holdsDeadLetters(own)) return '-1'
  const value = brokerWide === undefined ? undefined : brokerConfigs?.[allBrokers]?.[brokerWide]
  if (value === undefined || isInternal({ config: own })) return undefined
  return own[retrySourceKey] && notForFailures.test(name) ? undefined : value
}

/**
 * Adds the cluster's defaults to a topic's own settings. `log.flush` keeps its name, because unlike `ringmq.flush` it
 * must not override the topic's `flush.messages` and `flush.ms`.
 */
export function withInherited (own: Config, cluster: WithDefaults): Config {
  const inherited = [...settingsByDefault].flatMap(([name, setting]) => {
    const value = inheritedValue(setting, own, cluster)
    return value === undefined ? [] : [[name === 'log.flush' ? name : setting.name, value] as const]
  })
  return inherited.length === 0 ? own : { ...Object.fromEntries(inherited), ...own }
}
