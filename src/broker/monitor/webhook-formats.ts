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

export function bodyOf ({ name, format }: WebhookEntry, alerts: readonly Alert[], sender: Sender): object {
  if (format === 'heartbeat') return { status: 'alive', cluster: sender.clusterName, broker: sender.broker }
  return format === 'slack' ? forSlack(alerts, sender) : forAlertmanager(name, alerts, sender)
}

const statusOf = ({ endsAtMs }: Alert): string => endsAtMs < 0 ? 'firing' : 'resolved'

/** @param alerts must all belong to one rule, to match Alertmanager's grouping of notifications by `alertname` */
function forAlertmanager (receiver: string, alerts: readonly Alert[], { clusterName, publicUrl }: Sender): object {
  const entries = alerts.map(alert => {
    const { rule, severity, resource, subject, broker, summary, remedy, startsAtMs, endsAtMs, fingerprint } = alert
    return {
      status: statusOf(alert),
      labels: {
        alertname: rule,
        severity,
        cluster: clusterName,
        ...broker === '' ? {} : { broker },
        ...resource === 'cluster' ? {} : { [resource === 'group' ? 'consumergroup' : resource]: subject }
      },
      annotations: { summary, description: remedy },
      startsAt: new Date(startsAtMs).toISOString(),
      endsAt: endsAtMs < 0 ? '0001-01-01T00:00:00Z' : new Date(endsAtMs).toISOString(),
      generatorURL: publicUrl ? `${publicUrl}/ui/alerts` : '',
      fingerprint
    }
  })
  const alertname = alerts[0]!.rule
  return {
    version: '4',
    groupKey: `{}:{alertname="${alertname}",cluster="${clusterName}"}`,
    truncatedAlerts: 0,
    status: entries.some(({ status }) => status === 'firing') ? 'firing' : 'resolved',
    receiver,
    groupLabels: { alertname, cluster: clusterName },
    commonLabels: common(entries.map(({ labels }) => labels)),
    commonAnnotations: common(entries.map(({ annotations }) => annotations)),
    externalURL: publicUrl ? `${publicUrl}/ui` : '',
    alerts: entries
  }
}

function common (all: ReadonlyArray<Readonly<Record<string, string>>>): object {
  return Object.fromEntries(Object.entries(all[0]!).filter(([key, value]) => all.every(one => one[key] === value)))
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
