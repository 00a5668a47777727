/** Translates the settings of Kafka's topics and groups and its defaults for topics, and points out the rest. */
import { settingsByDefault } from '../../../config/cluster-defaults.ts'
import { builtInValue } from '../../../config/configured-defaults.ts'
import { isThrottledReplicas } from '../../../config/replication-rates.ts'
import { readTopicSetting, topicSetting } from '../../../config/topic-config.ts'
import {
  groupSettingDefault,
  type GroupSettingName,
  groupSettingProblem,
  groupSettingsConflict,
  type GroupSettingValues
} from '../../../protocol/domain/group-settings.ts'
import type { Settings } from './settings.ts'
import type { KafkaState } from './state.ts'

/** Adds a warning. Those with the same text become one line, which ends with all their subjects. */
export type Note = (text: string, subject?: string) => void

const unlimited = String(2n ** 63n - 1n)
/** The brokers' defaults that decide which messages a topic accepts and keeps. */
const topicDefault = /^(log\.retention\.(?!check)|log\.(cleanup|message)\.|message\.max|min\.insync|compression\.type)/
/** The other settings of brokers that clients notice. */
const clientsNotice = /^(num\.part|default\.|auto\.create|delete\.topic|group\.|max\.conn)|policy\.class/
const clientLimit = /^(transaction|socket\.request|offset\.metadata)\.max/

/** Returns every effective value, unless it is the default of all RingMQ brokers whatever their configuration. */
export function movedTopicSettings (topic: string, settings: Settings, note: Note): Record<string, string> {
  const { 'message.timestamp.difference.max.ms': difference, ...current } = { ...settings }
  // In Kafka 3, that setting stands in for each of its two successors that is missing or has its default.
  for (const name of ['message.timestamp.before.max.ms', 'message.timestamp.after.max.ms']) {
    if (difference !== undefined && (current[name]?.value ?? unlimited) === unlimited) current[name] = difference
  }
  const drop = (problem: string): void => note(`a topic setting does not move (${problem})`, topic)
  const config: Record<string, string> = {}
  for (const [name, { value, source }] of Object.entries(current)) {
    const read = value === null ? { problem: `Kafka withholds ${name}` } : readTopicSetting(name, value)
    if (read.problem !== undefined) {
      if (source !== 'default') drop(read.problem)
      else if (topicSetting(name) !== undefined) note("defaults of Kafka's topics do not move", `${name}=${value}`)
    } else if (isThrottledReplicas(name) && read.value.includes(':')) drop(`${name} names Kafka's brokers`)
    else if (read.value !== topicSetting(name)!.fallback) config[name] = read.value
  }
  return config
}

/** Returns a broker's default for topics in its stored form. Kafka also takes some durations in minutes or hours. */
export function defaultOf (broker: Settings, name: string): string | undefined {
  const scaled = (unit: string, ms: number): string | undefined => {
    const count = broker[name.replace(/\.ms$/, unit)]?.value ?? undefined
    return count && String(Math.max(-1, Number(count) * ms))
  }
  const value = broker[name]?.value ?? scaled('.minutes', 60_000) ?? scaled('.hours', 3_600_000)
  return value === undefined ? undefined : readTopicSetting(settingsByDefault.get(name)!.name, value).value
}

/** Returns the defaults for topics on which Kafka's brokers agree, unless RingMQ has the same built in. */
export function movedDefaults (brokers: readonly Settings[]): Record<string, string> {
  return Object.fromEntries(
    settingsByDefault.entries().flatMap(([name, setting]) => {
      const [value, ...others] = new Set(brokers.map(broker => defaultOf(broker, name)))
      return value === undefined || others.length > 0 || value === builtInValue(setting) ? [] : [[name, value]]
    })
  )
}

/** A group keeps its own settings, and those for its type that it has inherited from Kafka's brokers. */
export function movedGroupSettings (
  { groups, groupSettings }: KafkaState,
  note: Note
): Map<string, GroupSettingValues> {
  const types = new Map(groups.map(({ id, type }) => [id, type]))
  const moved = new Map<string, GroupSettingValues>()
  for (const [id, settings] of groupSettings) {
    const drop = (problem: string): void => note(`a group setting does not move (${problem})`, id)
    let kept = Object.entries(settings).flatMap(([name, { value, source }]) => {
      if (value === null || (source !== 'own' && !name.startsWith(`${types.get(id)}.`))) return []
      const problem = groupSettingProblem(name, value)
      if (problem !== undefined && source !== 'default') drop(problem)
      if (problem !== undefined) return []
      return source === 'own' || value !== groupSettingDefault({}, name as GroupSettingName)
        ? [[name, value] as const]
        : []
    })
    const conflict = groupSettingsConflict(Object.fromEntries(kept))
    if (conflict !== undefined) {
      drop(conflict)
      kept = kept.filter(([name]) => !/\.(session|heartbeat)\./.test(name))
    }
    if (kept.length > 0) moved.set(id, Object.fromEntries(kept))
  }
  return moved
}

/** Returns the different values that the brokers have for a setting. */
export const valuesOf = (brokers: readonly Settings[], name: string): string[] => [
  ...new Set(brokers.flatMap(settings => settings[name]?.value ?? []))
]

export function noteBrokerSettings (brokers: readonly Settings[], note: Note): void {
  for (const [name, value] of Object.entries(movedDefaults(brokers))) {
    note("Kafka's defaults become cluster-wide defaults, except those that broker.yaml sets", `${name}=${value}`)
  }
  for (const [name, { value, source }] of brokers.flatMap(settings => Object.entries(settings))) {
    const matters = [topicDefault, clientsNotice, clientLimit].some(pattern => pattern.test(name))
    if (value === null || source === 'default' || !matters) continue
    const inMs = name.replace(/\.(hours|minutes)$/, '.ms')
    const defaults = new Set(settingsByDefault.has(inMs) ? brokers.map(broker => defaultOf(broker, inMs)) : [])
    if (defaults.size === 1 && !defaults.has(undefined)) continue
    note("the brokers' settings do not move, though existing topics keep their values", `${name}=${value}`)
    if (defaults.size > 1) {
      note("Kafka's brokers differ in these defaults, so each topic gets those of its first replica", name)
    }
  }
}
