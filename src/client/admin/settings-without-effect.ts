/** Finds the changes of settings that brokers accept, as Kafka's do, although nothing follows from them. */
import { groupSettingDefinitions } from '../../protocol/domain/group-settings.ts'
import { topicSetting, topicSettings } from '../../config/topic-config.ts'

/** Names with their new values. Null restores the default. */
type Changes = Readonly<Record<string, unknown>>

const withoutEffect = (name: string): string => `the setting ${name} is accepted, but has no effect in RingMQ`

/** Returns a warning for each such change of a topic, or of the defaults of all topics. */
export const topicChangeWarnings = (changes: Changes): string[] =>
  Object.keys(changes).filter(name => {
    const setting = topicSetting(name) ?? topicSettings.find(({ brokerWide }) => brokerWide === name)
    return changes[name] !== null && setting?.idle === true
  }).map(withoutEffect)

/** @param type  the type of the group, if it is known */
export const groupChangeWarnings = (changes: Changes, type?: string): string[] =>
  Object.keys(changes).filter(name => changes[name] !== null).flatMap(name => {
    if (groupSettingDefinitions.get(name as never)?.idle === true) return withoutEffect(name)
    // The name of a setting includes the type of group that it is for.
    return type === undefined || name.split('.').includes(type) ? [] : `${name} has no effect in a ${type} group`
  })
