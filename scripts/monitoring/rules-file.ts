/** The rules file for Prometheus, from the same table as the built-in alerts. */
import { stringify } from 'yaml'
import type { MonitorConfig } from '../../src/config/monitor-settings.ts'
import { exactDuration } from '../../src/base/text/units.ts'
import { alertRules, type Rule } from '../../src/monitor/rules.ts'

/** Only Prometheus can tell this, and it silences the broker's other rules. */
const scrapeFails = (forMs: number) =>
  ({
    severity: 'critical',
    condition: 'Prometheus cannot scrape a broker',
    remedy: "Check that the broker runs, and that Prometheus's user has the role monitor.",
    forMs,
    promql: 'up == 0 and on (job, instance) present_over_time(ringmq_build_info[1d])'
  }) satisfies Partial<Rule>

export function rulesFile (config: MonitorConfig): string {
  const rules = Object.entries({ ScrapeFails: scrapeFails(config.alertsBrokerForMs), ...alertRules(config) })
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
