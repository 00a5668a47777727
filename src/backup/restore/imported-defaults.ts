/**
 * Divides the settings of imported topics between the cluster's defaults and the topics. The import cannot do that,
 * because it does not know the configuration of the brokers that will restore it.
 */
import type { MetadataTables } from '../../actors/controller/metadata/state.ts'
import { settingsByDefault, withInherited } from '../../config/cluster-defaults.ts'
import { builtInValue } from '../../config/configured-defaults.ts'
import { allBrokers } from '../../config/replication-rates.ts'
import { isInternal } from '../../protocol/domain/internal-topics.ts'

type Config = Readonly<Record<string, string>>

/**
 * Keeps Kafka's defaults where no founder has its own. Every topic keeps its effective values, and sets only those that
 * it would not inherit on every founder.
 * @param configured  the defaults that each founder's configuration names
 */
export function withImportedDefaults (saved: MetadataTables, configured: readonly Config[]): MetadataTables {
  const defaults: Record<string, string> = {}
  const inherited = new Map<string, string | undefined>()
  for (const [name, setting] of settingsByDefault) {
    const ofKafka = saved.brokerConfigs?.[allBrokers]?.[name]
    if (ofKafka !== undefined && !configured.some(given => setting.name in given)) defaults[name] = ofKafka
    const [value, ...others] = new Set(configured.map(given => given[setting.name] ?? builtInValue(setting)))
    if (others.length === 0) inherited.set(setting.name, defaults[name] ?? value)
  }
  const needed = (own: Config): Config =>
    Object.fromEntries(
      Object.entries(withInherited(own, saved)).filter(([name, value]) => value !== inherited.get(name))
    )
  return {
    ...saved,
    brokerConfigs: Object.keys(defaults).length === 0 ? {} : { [allBrokers]: defaults },
    topics: saved.topics.map(topic => isInternal(topic) ? topic : { ...topic, config: needed(topic.config) })
  }
}
