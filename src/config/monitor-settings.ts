/** The broker settings for history, alerts and webhooks. */
import { ruleNames } from '../protocol/domain/alert.ts'
import { suggestion } from '../base/text/nearest.ts'
import { parseText } from './config-file.ts'
import {
  boolean,
  duration,
  entries,
  integer,
  listOf,
  quoted,
  type Setting,
  setting,
  text,
  type Values
} from './setting.ts'

/** A webhook in `alerts.webhooks`. The files named by the `_file` fields are read again for each request. */
export interface WebhookEntry {
  readonly name: string
  /**
   * The payload format; `alertmanager` by default. A webhook with the format `heartbeat` gets no alerts, only a ping at
   * the interval set by `alerts.heartbeat`.
   */
  readonly format?: 'alertmanager' | 'slack' | 'heartbeat'
  readonly url?: string
  readonly url_file?: string
  /** The key of the requests' HMAC signature. */
  readonly secret?: string
  readonly secret_file?: string
  /** CA certificates (PEM) for an `https://` address. Default: those that Node.js trusts. */
  readonly ca_file?: string
}

const countMax = 1_000_000_000
const intervalMsMin = 20

export const monitorSettings = {
  monitorIntervalMs: setting(
    'monitor.interval',
    '10s',
    duration(0),
    'Time between samples for the metrics history and alerts; 0 turns both off. `startBroker()` defaults to 0'
  ),
  monitorSeries: setting(
    'monitor.series',
    4000,
    integer(0, 20_000),
    'Maximum number of time series that the history keeps for topics, groups and tubes; each takes 2.6 KB'
  ),
  alertsWebhooks: setting(
    'alerts.webhooks',
    '',
    entries<WebhookEntry>(16, parseText),
    'Webhooks that receive alerts. Each needs a `name`, and either `url` or `url_file`',
    { isSecret: true }
  ),
  alertsRepeatMs: setting('alerts.repeat', '1h', duration(1), 'Time after which a firing alert is sent again'),
  alertsHeartbeatMs: setting('alerts.heartbeat', '1m', duration(1), 'Time between requests to a `heartbeat` webhook'),
  alertsDisabled: setting('alerts.disabled', '', listOf(text('the name of a rule')), 'Alert rules that never fire'),
  alertsForMs: setting(
    'alerts.for',
    '1m',
    duration(0),
    'How long a condition must hold before its alert fires, unless the rule has a setting of its own'
  ),
  alertsBrokerForMs: setting(
    'alerts.broker_for',
    '5m',
    duration(0),
    'How long a broker may be down or out of sync before an alert fires. Allow enough for a restart'
  ),
  alertsDiskPercent: setting(
    'alerts.disk_percent',
    90,
    integer(1, 100),
    'Disk usage in percent at which `DiskFull` fires'
  ),
  alertsArchiveBacklogMs: setting(
    'alerts.archive_backlog',
    '15m',
    duration(1),
    'How long a closed segment may wait for its upload to the archive'
  ),
  alertsBackupAgeMs: setting(
    'alerts.backup_age',
    '2d',
    duration(1),
    'Age of the newest backup at which `BackupOld` fires'
  ),
  alertsBackupRequired: setting(
    'alerts.backup_required',
    false,
    boolean,
    'Whether `BackupOld` also fires for a cluster that has never had a backup'
  ),
  alertsSkewPercent: setting(
    'alerts.skew_percent',
    200,
    integer(101, 100_000),
    "An ordered topic is skewed if its busiest partition exceeds this percentage of the other partitions' mean rate"
  ),
  alertsSkewRate: setting(
    'alerts.skew_rate',
    100,
    integer(0, countMax),
    'Messages per second that the busiest partition must exceed before `TopicSkew` fires'
  ),
  alertsSkewForMs: setting(
    'alerts.skew_for',
    '10m',
    duration(0),
    'How long a topic may be skewed before `TopicSkew` fires'
  ),
  alertsLateMs: setting(
    'alerts.late',
    '1s',
    duration(1),
    '`DeliveriesLate` fires if over 1% of delayed messages are late by more than this'
  ),
  alertsOverdueMs: setting(
    'alerts.overdue',
    '10s',
    duration(1),
    "How long a delayed message or a schedule's run may be overdue"
  ),
  alertsLagForMs: setting('alerts.lag_for', '15m', duration(1), "How long a consumer group's lag may rise"),
  alertsLagAgeMs: setting(
    'alerts.lag_age',
    '1m',
    duration(0),
    "A rising lag is ignored while the group's oldest unread message is younger than this"
  ),
  alertsAbandonedAfterMs: setting(
    'alerts.abandoned_after',
    '1d',
    duration(1),
    "A group's lag is ignored once it has had no members or commits for this long"
  ),
  alertsWaitingRetries: setting(
    'alerts.waiting_retries',
    100,
    integer(0, countMax),
    'How many messages of a consumer group may wait for a retry before an alert fires'
  ),
  alertsKeyBlockedMs: setting(
    'alerts.key_blocked',
    '5m',
    duration(1),
    'How long a message may keep failing, or hold up others, in a share group'
  ),
  alertsJobWaitMs: setting('alerts.job_wait', '5m', duration(1), 'How long a ready job may wait for a worker'),
  alertsDeadLettersMs: setting(
    'alerts.dead_letters',
    '15m',
    duration(1),
    'How long `DeadLetters` keeps firing after the newest dead letter'
  ),
  alertsCertificateMs: setting(
    'alerts.certificate',
    '14d',
    duration(1),
    'How long before its expiry a certificate causes an alert'
  ),
  alertsFailedLogins: setting(
    'alerts.failed_logins',
    30,
    integer(0, countMax),
    'Failed logins per minute on one broker above which an alert fires'
  )
} as const satisfies Record<string, Setting>

export type MonitorConfig = Values<typeof monitorSettings>

const webhookKeys = ['name', 'format', 'url', 'url_file', 'secret', 'secret_file', 'ca_file']

/** Returns an error for each invalid monitoring setting. Errors omit webhook values, because a URL may be secret. */
export function monitorProblems ({ monitorIntervalMs, alertsDisabled, alertsWebhooks }: MonitorConfig): string[] {
  const problems = alertsDisabled.filter(name => !ruleNames.some(rule => rule === name)).map(name =>
    `alerts.disabled: ${quoted(name)} is no rule${suggestion(name, ruleNames)}`
  )
  if (monitorIntervalMs > 0 && (monitorIntervalMs < intervalMsMin || monitorIntervalMs > 3_600_000)) {
    problems.push(`monitor.interval: ${monitorIntervalMs} ms is not allowed; allowed: 0, or ${intervalMsMin}ms to 1h`)
  }
  for (const [index, entry] of alertsWebhooks.entries()) {
    const isRepeated = alertsWebhooks.findIndex(({ name }) => name === entry.name) < index
    const problem = webhookProblem(entry) ?? (isRepeated ? 'an earlier entry has the same name' : undefined)
    if (problem !== undefined) problems.push(`alerts.webhooks, entry ${index + 1}: ${problem}`)
  }
  return problems
}

function webhookProblem (entry: WebhookEntry): string | undefined {
  for (const [key, value] of Object.entries(entry)) {
    if (!webhookKeys.includes(key)) return `it has an unknown key; allowed: ${webhookKeys.join(', ')}`
    if (typeof value !== 'string' || value === '') return `${key} must be text that is not empty; put it in quotes`
  }
  const { name = '', format = 'alertmanager', url, url_file: urlFile, secret, secret_file: secretFile } = entry
  if (!/^[\w.-]{1,64}$/.test(name)) return 'name must have 1 to 64 letters, digits, ".", "_" or "-"'
  if (!['alertmanager', 'slack', 'heartbeat'].includes(format)) return 'format must be alertmanager, slack or heartbeat'
  if ((url === undefined) === (urlFile === undefined)) return 'it needs either url or url_file'
  if (url !== undefined && !/^https?:$/.test(URL.parse(url)?.protocol ?? '')) {
    return 'url must begin with http:// or https://'
  }
  return secret !== undefined && secretFile !== undefined ? 'it may have either secret or secret_file' : undefined
}
