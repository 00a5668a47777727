/** The defaults of topics that come from a broker's configuration, or are built in. */
import { type BrokerConfig, brokerConfig } from './config.ts'
import { type TopicSetting, topicSettings } from './topic-config.ts'

export const builtInValue = ({ fallback }: TopicSetting): string =>
  typeof fallback === 'string' ? fallback : String(brokerConfig()[fallback.setting])

/** Returns what topics inherit from the settings that a broker's configuration names, by their names for topics. */
export function configuredDefaults (
  config: BrokerConfig,
  isGiven: (name: keyof BrokerConfig) => boolean
): Record<string, string> {
  const given = topicSettings.flatMap(({ name, fallback }) =>
    typeof fallback !== 'string' && isGiven(fallback.setting) ? [[name, String(config[fallback.setting])]] : []
  )
  // The configured codec is only written into new topics, so existing ones do not inherit it.
  return { ...Object.fromEntries(given), ...isGiven('compressionEnabled') && { 'compression.type': 'producer' } }
}
