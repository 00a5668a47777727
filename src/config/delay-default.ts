/** Decides whether delay headers act in a topic. By default they do, once all brokers would treat them alike. */
import { retrySourceKey } from '../protocol/domain/dead-letters.ts'
import { newLevel } from '../protocol/domain/versions.ts'

type Config = Readonly<Record<string, string>>

/** The level reaches a replica among its topic's settings, so it is as current as those. It is never stored. */
const levelKey = 'ringmq.feature.level'

export const withLevel = (topic: Config, level: number): Config =>
  level < newLevel ? topic : { ...topic, [levelKey]: String(level) }

export const hasNewLevel = (topic: Config): boolean => Number(topic[levelKey]) >= newLevel

/** Dead-letter topics keep the old default, because the SDK tells them from retry topics by this setting. */
export const delaysByHeaders = (topic: Config, isNewLevel: boolean): boolean =>
  topic['ringmq.delay'] === undefined ? isNewLevel && !topic[retrySourceKey] : topic['ringmq.delay'] === 'true'
