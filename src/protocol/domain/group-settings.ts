/**
 * The settings of one group: their names, defaults and valid values. Names and defaults are those of Kafka 4.3, except
 * where Kafka's lose messages. The ranges are wider, because there are no broker settings to widen them with.
 */
import { unknownGroupSetting } from './refusal-texts.ts'

/** The settings that users have set, by name. */
export type GroupSettingValues = Readonly<Record<string, string>>

export interface SessionSettings {
  readonly sessionTimeoutMs: number
  readonly heartbeatIntervalMs: number
}

/** The settings by which a partition's leader delivers records to a share group. */
export interface ShareSettings {
  readonly lockMs: number
  /** How often a record is delivered at most, or 0 for no limit. */
  readonly deliveryLimit: number
  readonly locksMax: number
  readonly start: 'earliest' | 'latest'
  readonly committedOnly: boolean
  readonly canRenew: boolean
  readonly isOrdered: boolean
  /** How long a record waits after its first failure. */
  readonly backoffMs: number
  /** Whether a partition's new leader honours the locks of the previous one. It always does in an ordered group. */
  readonly inheritsLocks: boolean
}

export interface GroupSettings {
  readonly sessions: { readonly consumer: SessionSettings, readonly share: SessionSettings }
  readonly share: ShareSettings
}

export interface GroupSettingDefinition {
  readonly type: 'int' | 'string' | 'boolean'
  readonly fallback: string
  /** The valid values, in words. */
  readonly expected: string
  readonly accepts: (value: string) => boolean
  readonly doc: string
  /** Set if the value is validated but has no effect. */
  readonly idle?: true
}

const integer = (fallback: number, min: number, max: number, doc: string): GroupSettingDefinition => ({
  type: 'int',
  fallback: String(fallback),
  expected: `an integer from ${min} to ${max}`,
  accepts: value => /^\d{1,10}$/.test(value) && Number(value) >= min && Number(value) <= max,
  doc
})

const either = (fallback: string, other: string, doc: string): GroupSettingDefinition => ({
  type: fallback === 'true' || fallback === 'false' ? 'boolean' : 'string',
  fallback,
  expected: `${fallback} or ${other}`,
  accepts: value => value === fallback || value === other,
  doc
})

export const groupSessionMs = { min: 1000, max: 1_800_000 }
const sessionTimeout = integer(
  45_000,
  groupSessionMs.min,
  groupSessionMs.max,
  'How long a member stays in the group without a heartbeat.'
)
const heartbeatInterval = integer(5000, 100, 600_000, 'How often members send heartbeats.')
const assignmentInterval = {
  ...integer(1000, 0, 15_000, 'Accepted for compatibility, and ignored.'),
  idle: true as const
}

const definitions = {
  'consumer.session.timeout.ms': sessionTimeout,
  'consumer.heartbeat.interval.ms': heartbeatInterval,
  'consumer.assignment.interval.ms': assignmentInterval,
  'share.session.timeout.ms': sessionTimeout,
  'share.heartbeat.interval.ms': heartbeatInterval,
  'share.assignment.interval.ms': assignmentInterval,
  'share.auto.offset.reset': either(
    'latest',
    'earliest',
    'Where the group starts in a partition that it has not read.'
  ),
  'share.isolation.level': either(
    'read_committed',
    'read_uncommitted',
    'Whether the group gets the records of open and aborted transactions. Change this only while the group is empty.'
  ),
  'share.record.lock.duration.ms': integer(
    30_000,
    1000,
    3_600_000,
    'How long a consumer may hold a record before it is delivered again.'
  ),
  'share.renew.acknowledge.enable': either('true', 'false', 'Whether consumers may renew their locks.'),
  'share.partition.max.record.locks': integer(
    2000,
    1,
    10_000,
    'How many records of a partition may be locked at once.'
  ),
  'share.delivery.count.limit': integer(
    0,
    0,
    32_767,
    'How many times a record is delivered before the group skips it. 0 means no limit.'
  ),
  'ringmq.share.order': either(
    'none',
    'key',
    'With `key`, a record waits for earlier records with its key. Change this only while the group is empty.'
  ),
  'ringmq.share.backoff.ms': integer(
    1000,
    0,
    30_000,
    'How long a failed record waits. The wait doubles with each failure, up to 30 s.'
  ),
  'ringmq.share.inherit.locks': either(
    'false',
    'true',
    "Whether locks survive a change of the partition's leader. In an ordered group they always do."
  )
}

const orderedDefaults: { readonly [Name in GroupSettingName]?: string } = {
  // With a limit, a short outage of the consumers' database would skip a record of every key.
  'share.delivery.count.limit': '0',
  'ringmq.share.backoff.ms': '1000',
  'ringmq.share.inherit.locks': 'true'
}

/**
 * A share group gets this hidden setting when it is created, from feature level 19 on. A group without it is older, or
 * was imported, and has Kafka's defaults.
 */
export const ownDefaultsMark: GroupSettingValues = { 'ringmq.own.defaults': 'true' }
export const hasOwnDefaults = (values: GroupSettingValues): boolean => 'ringmq.own.defaults' in values

const kafkaDefaults: typeof orderedDefaults = {
  'share.isolation.level': 'read_uncommitted',
  'share.delivery.count.limit': '5',
  'ringmq.share.backoff.ms': '0'
}

export type GroupSettingName = keyof typeof definitions
export const groupSettingDefinitions = new Map(Object.entries(definitions)) as ReadonlyMap<
  GroupSettingName,
  GroupSettingDefinition
>

/** Returns the value that a setting has while it is not set. */
export function groupSettingDefault (values: GroupSettingValues, name: GroupSettingName): string {
  return (values['ringmq.share.order'] === 'key' ? orderedDefaults[name] : undefined) ??
    (hasOwnDefaults(values) ? undefined : kafkaDefaults[name]) ?? definitions[name].fallback
}

const valueOf = (values: GroupSettingValues, name: GroupSettingName): string =>
  values[name] ?? groupSettingDefault(values, name)

/** Parses valid settings, and fills in the defaults. */
export function groupSettingsOf (values: GroupSettingValues): GroupSettings {
  const text = (name: GroupSettingName): string => valueOf(values, name)
  const session = (type: 'consumer' | 'share'): SessionSettings => ({
    sessionTimeoutMs: Number(text(`${type}.session.timeout.ms`)),
    heartbeatIntervalMs: Number(text(`${type}.heartbeat.interval.ms`))
  })
  const isOrdered = text('ringmq.share.order') === 'key'
  return {
    sessions: { consumer: session('consumer'), share: session('share') },
    share: {
      lockMs: Number(text('share.record.lock.duration.ms')),
      deliveryLimit: Number(text('share.delivery.count.limit')),
      locksMax: Number(text('share.partition.max.record.locks')),
      start: text('share.auto.offset.reset') === 'earliest' ? 'earliest' : 'latest',
      committedOnly: text('share.isolation.level') === 'read_committed',
      canRenew: text('share.renew.acknowledge.enable') === 'true',
      isOrdered,
      inheritsLocks: isOrdered || text('ringmq.share.inherit.locks') === 'true',
      backoffMs: Number(text('ringmq.share.backoff.ms'))
    }
  }
}

export const defaultGroupSettings = groupSettingsOf({})

/** Returns why a setting cannot have this value, or undefined if it can. Null stands for the default. */
export function groupSettingProblem (name: string, value: string | null): string | undefined {
  const definition = groupSettingDefinitions.get(name as GroupSettingName)
  if (definition === undefined) return unknownGroupSetting(name.slice(0, 200))
  if (value === null || definition.accepts(value)) return undefined
  return `Invalid value ${value.slice(0, 200)} for configuration ${name}: it must be ${definition.expected}.`
}

/** Returns why settings that are valid one by one do not fit together, or undefined if they do. */
export function groupSettingsConflict (values: GroupSettingValues): string | undefined {
  for (const [type, { sessionTimeoutMs, heartbeatIntervalMs }] of Object.entries(groupSettingsOf(values).sessions)) {
    if (sessionTimeoutMs > heartbeatIntervalMs) continue
    return `${type}.session.timeout.ms (${sessionTimeoutMs}) must be greater than ` +
      `${type}.heartbeat.interval.ms (${heartbeatIntervalMs}).`
  }
  return undefined
}

/**
 * Returns the name of a changed setting that determines which records may be delivered, if there is one. Such a change
 * needs an empty group, because the records that members hold were chosen under the old value.
 */
export function changedDeliveryRule (before: GroupSettingValues, after: GroupSettingValues): string | undefined {
  const names = ['ringmq.share.order', 'share.isolation.level'] as const
  return names.find(name => valueOf(before, name) !== valueOf(after, name))
}
