/** Tells which broker settings a request can change, and what to do about the others. */
import { inheritedValue, settingsByDefault } from '../../../../config/cluster-defaults.ts'
import { kafkaHint } from '../../../../config/kafka-names.ts'
import { allBrokers, isRate } from '../../../../config/replication-rates.ts'
import { readTopicSetting, shortened, topicSetting } from '../../../../config/topic-config.ts'
import type { ConfigChange } from '../../../../actors/controller/messages.ts'
import type { RequestContext } from '../../request-context.ts'
import { fixedSettingText, noSuchSetting } from '../../../../protocol/domain/refusal-texts.ts'

/** Returns why a setting of one broker, or of all, cannot be written. Returns undefined if it can. */
export function fixedProblem (name: string, broker: string, { options }: RequestContext): string | undefined {
  if (isRate(name) || (broker === allBrokers && settingsByDefault.has(name))) return undefined
  const ofFile = kafkaHint(name, key => `${key} in broker.yaml`)
  if (settingsByDefault.has(name)) {
    const alternative = typeof settingsByDefault.get(name)!.fallback === 'string' ? '' : ofFile ?? ''
    return `${name} cannot change for a single broker: set it for all with --entity-default${alternative}`
  }
  const ofTopics = topicSetting(name)
  if (ofTopics !== undefined) {
    const advice = ofTopics.brokerWide === undefined ? 'has no default' : `its default is named ${ofTopics.brokerWide}`
    return `${name} is a setting of topics, and ${advice}`
  }
  const ofRingmq = options.shownSettings?.get(name)
  const shared = ofRingmq?.brokerWide ?? name.replace(/\.(hours|minutes)$/, '.ms')
  const advice = ofRingmq === undefined ? ofFile ?? noSuchSetting : '; set it in broker.yaml'
  const alternative = settingsByDefault.has(shared) ? `; the cluster-wide default ${shared} needs no restart` : ''
  return fixedSettingText(shortened(name)) + advice + alternative
}

/**
 * Whether a change repeats a default under its name for topics, as `cleanup.policy=delete` does. Kafka accepts such
 * names for brokers, to no effect. That misleads only if the value does not apply already.
 */
export function repeatsDefault ({ name, operation, value }: ConfigChange, context: RequestContext): boolean {
  const setting = topicSetting(name)
  if (operation !== 'set' || value === null || setting?.brokerWide === undefined || setting.brokerWide === name) {
    return false
  }
  const current = inheritedValue(setting, {}, context.metadata.cluster) ??
    context.options.brokerSettings.get(setting.brokerWide)?.value
  return readTopicSetting(name, value).value === current
}
