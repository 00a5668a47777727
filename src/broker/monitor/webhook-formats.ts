/**
 * The bodies of webhook requests.
 *
 * Sources: Alertmanager's `webhook_config`, version 4; Slack's incoming webhooks and its rules for escaping text.
 */
import type { WebhookEntry } from '../../config/monitor-settings.ts'
import type { Alert } from '../../protocol/domain/alert.ts'
import type { Identity } from './evaluator.ts'

export interface Sender extends Identity {
  readonly clusterName: string
  /** The setting `http.public_url`. Without it, alerts have no links. */
  readonly publicUrl?: string
}

/** Returns how many alerts of one rule a request may carry. */
export const alertsPerRequest = ({ format }: WebhookEntry): number => format === 'slack' ? 20 : 1

export function bodyOf ({ name, format }: WebhookEntry, alerts: readonly Alert[], sender: Sender): object {
  if (format === 'heartbeat') return { status: 'alive', cluster: sender.clusterName, broker: sender.broker }
  return format === 'slack' ? forSlack(alerts, sender) : forAlertmanager(name, alerts[0]!, sender)
}

const statusOf = ({ endsAtMs }: Alert): string => endsAtMs < 0 ? 'firing' : 'resolved'

/**
 * Each alert is a group of its own. Receivers close a group's incident at the status `resolved`, and no broker knows
 * whether another one has a firing alert of the same rule.
 */
function forAlertmanager (receiver: string, alert: Alert, { clusterName, publicUrl }: Sender): object {
  const { rule, severity, resource, subject, broker, summary, remedy, startsAtMs, endsAtMs, fingerprint } = alert
  const labels = {
    alertname: rule,
    severity,
    cluster: clusterName,
    ...broker === '' ? {} : { broker },
    ...resource === 'cluster' ? {} : { [resource === 'group' ? 'consumergroup' : resource]: subject }
  }
  const [status, annotations] = [statusOf(alert), { summary, description: remedy }]
  return {
    version: '4',
    groupKey: `{}:{alertname="${rule}",cluster="${clusterName}",fingerprint="${fingerprint}"}`,
    truncatedAlerts: 0,
    status,
    receiver,
    groupLabels: labels,
    commonLabels: labels,
    commonAnnotations: annotations,
    externalURL: publicUrl ? `${publicUrl}/ui` : '',
    alerts: [{
      status,
      labels,
      annotations,
      startsAt: new Date(startsAtMs).toISOString(),
      endsAt: endsAtMs < 0 ? '0001-01-01T00:00:00Z' : new Date(endsAtMs).toISOString(),
      generatorURL: publicUrl ? `${publicUrl}/ui/alerts` : '',
      fingerprint
    }]
  }
}

/** Builds the Slack message. The text is escaped, so that clients cannot inject mentions or links via names. */
function forSlack (alerts: readonly Alert[], { clusterName, publicUrl }: Sender): object {
  const lines = alerts.map(alert => `[${statusOf(alert).toUpperCase()}] ${alert.summary}`)
  const [{ rule, severity, remedy }] = alerts as [Alert]
  const text = [`RingMQ ${clusterName}: ${rule} (${severity})`, ...lines]
    .concat(alerts.some(({ endsAtMs }) => endsAtMs < 0) ? remedy : [], publicUrl ? `${publicUrl}/ui/alerts` : []).join(
      '\n'
    )
  const escaped = text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;')
  return { text: escaped, mrkdwn: false, unfurl_links: false }
}
