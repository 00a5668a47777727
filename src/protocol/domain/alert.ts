/** The types for alerts and silences that brokers and clients share. The alert rules are in monitor/rules.ts. */

/** Above this share of a limit, the log warns and the alert fires. */
export const nearLimitRatio = 0.8

export const ruleNames = [
  'BrokerDown',
  'BrokerUnfit',
  'DiskStalled',
  'ClockWrong',
  'ActorsCrashing',
  'NoController',
  'OfflinePartitions',
  'UnderReplicated',
  'TooFewReplicas',
  'PartitionsDependOnRack',
  'VotersDependOnRack',
  'QuarantinedPartitions',
  'DamageFound',
  'DamageNotRepaired',
  'DiskFull',
  'MemoryNearlyFull',
  'MemoryFull',
  'ArchiveBacklog',
  'ArchiveUnavailable',
  'ArchiveUnverified',
  'ArchiveNotShared',
  'ArchiveObjectMissing',
  'ArchiveDiskError',
  'ArchiveRetentionDiffers',
  'ArchiveRemovalSuspended',
  'BackupOld',
  'ExpirySuspended',
  'RetentionPaused',
  'TopicSkew',
  'RoutingFailures',
  'DeliveriesLate',
  'DeliveriesOverdue',
  'SchedulesOverdue',
  'ScheduleTicksMissed',
  'SchedulesSuspended',
  'GroupLagRising',
  'RetriesWaiting',
  'KeyBlocked',
  'UnreadMessagesExpiring',
  'UnfinishedMessagesDeleted',
  'GroupsEvicted',
  'JobsWaiting',
  'DeadLetters',
  'JobsBuried',
  'HalfMessagesInDoubt',
  'HangingTransactions',
  'LimitNear',
  'IncompleteChain',
  'CertificateExpires',
  'SecurityReloadFailed',
  'LoginUnavailable',
  'FailedLogins'
] as const
export type RuleName = (typeof ruleNames)[number]

/** An alert that fires, or has fired. */
export interface Alert {
  /** Identifies the rule and its subject in a cluster. It is the same each time that the alert fires. */
  readonly fingerprint: string
  /** The name of the rule, such as `BrokerDown`. */
  readonly rule: string
  /** `critical` or `warning`. */
  readonly severity: string
  /** The kind of `subject`: `cluster`, `broker`, `topic`, `group`, `tube` or `limit`. */
  readonly resource: string
  /** The name of the broker, topic, group, tube or limit; empty for the cluster. */
  readonly subject: string
  /** The broker on which the condition holds, for the rules that each broker checks for itself; otherwise empty. */
  readonly broker: string
  /** One sentence on what is wrong. */
  readonly summary: string
  /** What an operator should do. */
  readonly remedy: string
  /** The time at which the alert began to fire, in milliseconds since 1970. */
  readonly startsAtMs: number
  /** The time at which the alert was resolved, or -1 while it fires. */
  readonly endsAtMs: number
}

/** Keeps matching alerts from being sent to webhooks. They still fire and are listed. */
export interface Silence {
  /** The id of the silence, which is needed to end it early. */
  readonly id: string
  /** The name of a rule, or empty for all rules. */
  readonly rule: string
  /** The name of a broker, topic, group or tube, or empty for all. */
  readonly subject: string
  /** A note that tells other operators why the alerts were silenced. */
  readonly comment: string
  /** The principal that created the silence. */
  readonly author: string
  /** The time at which the silence was created, in milliseconds since 1970. */
  readonly startsAtMs: number
  /** The time at which the silence expires, in milliseconds since 1970. */
  readonly endsAtMs: number
}

/** Every broker holds all silences in its metadata, so their number and size are limited. */
export const silenceLimits = { countMax: 200, textCharsMax: 500, durationMsMax: 366 * 86_400_000 } as const

/** Returns the silence that covers the alert at the given time, if there is one. */
export function silenceOf (alert: Alert, silences: readonly Silence[], nowMs: number): Silence | undefined {
  return silences.find(({ rule, subject, endsAtMs }) =>
    nowMs < endsAtMs && ['', alert.rule].includes(rule) && ['', alert.subject, alert.broker].includes(subject)
  )
}
