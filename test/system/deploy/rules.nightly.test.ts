/** `promtool` evaluates the supplied rules over invented series. prometheus.ts shows that brokers have those series. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { parse } from 'yaml'
import { deployRoot, needs, run } from './tools.ts'

/** The value of each series at a minute. It is undefined while the series does not exist. */
type Series = Record<string, (minute: number) => number | undefined>

const rulesPath = join(deployRoot, 'prometheus/rules.yaml')
const rules: Array<{ alert: string, expr: string }> = parse(readFileSync(rulesPath, 'utf8')).groups[0].rules
const testPath = join(t.testdir(), 'test.json')
const withPromtool = needs('promtool')
const days = 86_400

/**
 * Rejects unless exactly the named alerts fire in the last 15 of `minutes`. The extra second of the default interval
 * keeps samples off the edges of windows, where real scrapes never lie.
 */
async function fires (names: string[], series: Series, { seconds = 61, minutes = 30 } = {}): Promise<void> {
  const times = Array.from({ length: 60 * minutes / seconds + 1 }, (_, index) => index * seconds / 60)
  const test = {
    interval: `${seconds}s`,
    input_series: Object.entries(series)
      .map(([series, at]) => ({ series, values: times.map(minute => at(minute) ?? 'stale').join(' ') })),
    promql_expr_test: [{
      expr: 'max by (alertname) (max_over_time(ALERTS{alertstate="firing"}[15m]))',
      eval_time: `${minutes}m`,
      exp_samples: names.map(name => ({ labels: `{alertname="RingMQ${name}"}`, value: 1 }))
    }]
  }
  const file = { rule_files: [rulesPath], evaluation_interval: test.interval, tests: [test] }
  writeFileSync(testPath, JSON.stringify(file))
  await run('promtool', 'test', 'rules', testPath)
}

/** Gives `value` to every series that a rule reads, except for those in `special`. */
function allSeries (value: Series[string], special: Series): Series {
  const selectors = rules.flatMap(({ expr }) => expr.match(/ringmq_\w+(\{[^}]*\})?/g)!)
  return { ...Object.fromEntries(selectors.map(selector => [selector, value])), ...special }
}

/** The counters of the rules that wait for a lasting rate. */
const failures = (count: Series[string]): Series => ({
  ringmq_ordered_routing_failures_total: count,
  'ringmq_logins_total{outcome="rejected"}': count,
  'ringmq_pending_late_seconds_bucket{le="1"}': () => 0,
  'ringmq_pending_late_seconds_bucket{le="10"}': count,
  'ringmq_pending_late_seconds_bucket{le="+Inf"}': count
})

t.test('every rule can fire', withPromtool, async t => {
  const rising = (minute: number): number => Math.round(1000 * (1 + minute))
  const series = allSeries(rising, {
    ...failures(rising),
    ringmq_active_controller: () => 1,
    ringmq_controller_known: () => 0,
    ringmq_tube_paused: () => 0,
    ringmq_last_backup_timestamp_seconds: () => 1,
    'up{job="dead"}': () => 0,
    'ringmq_build_info{job="dead"}': minute => minute < 5 ? 1 : undefined
  })
  // The time of promtool begins in 1970, so a backup needs days to become old.
  const names = rules.map(({ alert }) => alert.replace('RingMQ', '')).filter(name => name !== 'BackupOld')
  for (const seconds of [16, 31, 61]) await t.resolves(fires(names, series, { seconds }), `scrapes every ${seconds} s`)
  await t.resolves(
    fires(['BackupOld'], { ringmq_last_backup_timestamp_seconds: () => 1 }, { seconds: days, minutes: 4 * days / 60 })
  )
})

t.test('no rule fires for a healthy broker, even after one burst of failures', withPromtool, async t => {
  const series = allSeries(() => 0, {
    ...failures(minute => minute < 20 ? 0 : 1000),
    ringmq_controller_known: () => 1,
    ringmq_consumergroup_blocked_offset: () => undefined
  })
  await t.resolves(fires([], series))
})

t.test('a pod that is replaced after five minutes', withPromtool, async t => {
  const pod = (instance: string, up: Series[string], namespace = 'shop'): Series => {
    const labels = `{job="pods",namespace="${namespace}",pod="mq-0",instance="${instance}"}`
    return { [`up${labels}`]: up, [`ringmq_build_info${labels}`]: minute => up(minute) === 1 ? 1 : undefined }
  }
  const old = { ...pod('old', minute => minute < 5 ? 1 : undefined), ...pod('other', () => 1, 'staging') }
  const replaced = (up: number): Series => ({ ...old, ...pod('new', minute => minute < 7 ? undefined : up) })
  await t.resolves(fires([], replaced(1)), 'raises nothing if it starts')
  await t.resolves(fires(['ClusterDown', 'ScrapeFails'], replaced(0)), 'is reported if it crashes')
  await t.resolves(fires(['ClusterDown'], old), 'or stays pending')
  await t.resolves(fires(['ClusterDown'], old, { seconds: days, minutes: 14 * days / 60 }), 'even for two weeks')
})

t.test('a counter of dead letters that begins at 1', withPromtool, async t => {
  const late = (value: number): Series[string] => minute => minute < 20 ? undefined : value
  const letter = { ringmq_dead_letters_total: late(1), ringmq_build_info: late(1), process_uptime_seconds: late(days) }
  await t.resolves(fires(['DeadLetters'], { ...letter, ringmq_build_info: () => 1 }), 'counts in a new topic')
  await t.resolves(fires(['DeadLetters'], { ...letter, process_uptime_seconds: late(30) }), 'and on a new pod')
  await t.resolves(fires([], letter), 'but not if only the scrapes are new')
})
