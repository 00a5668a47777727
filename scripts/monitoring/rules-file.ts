/** The rules file for Prometheus, from the same table as the built-in alerts. */
import { stringify } from 'yaml'
import type { MonitorConfig } from '../../src/config/monitor-settings.ts'
import { exactDuration } from '../../src/base/text/units.ts'
import { alertRules, type Rule } from '../../src/broker/monitor/rules.ts'

/** Only Prometheus can tell these, because all other rules need a broker that responds. */
const scrapeRules = (forMs: number) =>
  ({
    ScrapeFails: {
      severity: 'critical',
      condition: 'Prometheus cannot scrape a broker',
      remedy: "Check that the broker runs, and that Prometheus's user has the role monitor.",
      forMs,
      // A replaced pod keeps its name, but not its address.
      promql: 'up == 0 and on (job, instance) present_over_time(ringmq_build_info[1d]) or ' +
        'up{pod!=""} == 0 and on (job, namespace, pod) present_over_time(ringmq_build_info[1d]) ' +
        'unless on (job, namespace, pod) ringmq_build_info'
    },
    ClusterDown: {
      severity: 'critical',
      condition: 'Prometheus reaches no broker of a cluster',
      remedy: 'Check that the brokers or their pods run. If you have removed the cluster, silence this for 15 days.',
      forMs,
      // A pending pod is no target at all. The range is the default retention of Prometheus.
      promql: 'max by (job, namespace) (present_over_time(ringmq_build_info[15d])) ' +
        'unless on (job, namespace) ringmq_build_info'
    }
  }) satisfies Record<string, Partial<Rule>>

export function rulesFile (config: MonitorConfig): string {
  const rules = Object.entries({ ...scrapeRules(config.alertsBrokerForMs), ...alertRules(config) })
    .filter(([name]) => !(config.alertsDisabled as readonly string[]).includes(name))
    .map(([name, { promql, forMs, severity, condition, remedy, ...rule }]) => ({
      alert: `RingMQ${name}`,
      expr: promql,
      ...forMs > 0 ? { for: exactDuration(forMs) } : {},
      labels: { severity },
      annotations: { summary: 'template' in rule ? rule.template : condition, description: remedy }
    }))
  return '# Written by `npm run docs monitoring`; add `-- BROKER.yaml` for the thresholds of your own settings.\n' +
    '# The rules expect one Prometheus job for each cluster.\n' +
    stringify({ groups: [{ name: 'ringmq', rules }] }, { lineWidth: 120 })
}
