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
    'Time between the samples for history and alerts; 0, the default of `startBroker`, turns both off'
  ),
  monitorSeries: setting(
    'monitor.series',
    2000,
    integer(0, 20_000),
    'Maximum number of series of topics, groups and tubes in the history; each takes 2.6 KB'
  ),
  alertsWebhooks: setting(
    'alerts.webhooks',
    '',
    entries<WebhookEntry>(16, parseText),
    'Receivers of alerts, each with `name`, `url` or `url_file`, `format` (`alertmanager`, `slack` or `heartbeat`), ' +
      'and optionally `ca_file`, and `secret` or `secret_file`',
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
    'How long a broker may be down or out of sync; keep it above the time of a restart'
  ),
  alertsDiskPercent: setting('alerts.disk_percent', 90, integer(1, 100), 'Used share at which a disk counts as full'),
  alertsArchiveBacklogMs: setting(
    'alerts.archive_backlog',
    '15m',
    duration(1),
    'How long a closed segment may wait for its upload'
  ),
  alertsBackupAgeMs: setting('alerts.backup_age', '2d', duration(1), 'How old the newest backup may be'),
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
    "Rate at which an ordered topic's busiest partition counts as skewed, in percent of the mean of the others"
  ),
  alertsSkewRate: setting(
    'alerts.skew_rate',
    100,
    integer(0, countMax),
    'Messages per second that a skewed partition must exceed'
  ),
  alertsSkewForMs: setting('alerts.skew_for', '10m', duration(0), 'How long a topic may be skewed'),
  alertsLateMs: setting(
    'alerts.late',
    '1s',
    duration(1),
    'Limit for the 99th percentile of the lateness of deliveries'
  ),
  alertsOverdueMs: setting(
    'alerts.overdue',
    '10s',
    duration(1),
    "How long a due message or a schedule's run may wait"
  ),
  alertsLagForMs: setting('alerts.lag_for', '15m', duration(1), "How long a consumer group's lag may rise"),
  alertsLagAgeMs: setting(
    'alerts.lag_age',
    '1m',
    duration(0),
    "Age of a group's oldest unread message below which a rising lag is ignored"
  ),
  alertsAbandonedAfterMs: setting(
    'alerts.abandoned_after',
    '1d',
    duration(1),
    "Time without members and commits after which a consumer group's lag is ignored"
  ),
  alertsWaitingRetries: setting(
    'alerts.waiting_retries',
    100,
    integer(0, countMax),
    "How many messages of a retrying consumer's group may wait for another attempt"
  ),
  alertsKeyBlockedMs: setting(
    'alerts.key_blocked',
    '5m',
    duration(1),
    'How long a message may keep failing, or hold up others, in a share group that is ordered by key'
  ),
  alertsJobWaitMs: setting('alerts.job_wait', '5m', duration(1), 'How long a ready job may wait for a worker'),
  alertsDeadLettersMs: setting(
    'alerts.dead_letters',
    '15m',
    duration(1),
    'How long the alert fires after the newest dead letter'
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
