/** The endpoints for history, alerts, silences and webhooks. */
import * as v from 'valibot'
import { ruleNames, silenceLimits } from '../../../protocol/domain/alert.ts'
import { historyRanges, seriesNames } from '../../../protocol/domain/series.ts'
import { doc, duration, flag, incomplete, int32, known, text } from './common.ts'
import { endpoint, type Shape } from './endpoint.ts'

export const series = v.object({
  name: v.picklist(seriesNames),
  key: doc(v.string(), 'The name of the topic, group or tube, or the index of the thread; otherwise empty.'),
  broker: doc(known, 'The id of the broker, or null if the series combines all brokers.'),
  unit: v.picklist(['count', 'count/s', 'bytes', 'bytes/s', 'seconds', 'ratio']),
  description: v.string(),
  values: doc(v.array(known), 'One value for each of `times`; null where no broker has a sample.')
})
export type Series = Shape<typeof series>

export const getHistory = endpoint({
  method: 'GET',
  path: '/history',
  summary: 'Read the samples of rates, sizes, lags and latencies',
  description: 'The series of a topic, group or tube begins with its first value above 0, so it may be missing. ' +
    'Rates and sizes are summed over the brokers; for the others the largest value counts.',
  right: 'Describe on the topic, group or tube of a series, and on the cluster for those of brokers and threads',
  query: {
    series: v.pipe(v.array(v.picklist(seriesNames)), v.minLength(1), v.maxLength(seriesNames.length)),
    key: v.optional(doc(text(), 'Only this topic, group or tube. It does not affect the series of brokers.')),
    range: v.optional(
      doc(v.picklist(historyRanges), '`hour` has a sample every 10 s, `day` every 5 minutes, and `now` a fresh one.'),
      'hour'
    ),
    broker: v.optional(doc(int32(), 'Only the samples of the broker with this id.')),
    byBroker: flag('Returns the series of each broker instead of combining them.')
  },
  response: v.object({
    stepMs: v.number(),
    times: v.array(v.number()),
    series: v.array(series),
    omitted: doc(
      v.number(),
      'How many series are missing because of `monitor.series`, `metrics.topics` or `metrics.tubes`.'
    ),
    incomplete
  })
})

export const alert = v.object({
  fingerprint: doc(v.string(), 'The same each time that this rule fires for this subject.'),
  rule: v.string(),
  severity: doc(v.string(), '`critical` or `warning`.'),
  resource: doc(v.string(), 'The kind of `subject`: `cluster`, `broker`, `topic`, `group`, `tube` or `limit`.'),
  subject: doc(v.string(), 'The name of the broker, topic, group or tube; empty for the cluster.'),
  broker: doc(v.string(), 'The name of the broker, for a rule that each broker checks for itself; otherwise empty.'),
  summary: v.string(),
  remedy: v.string(),
  startsAtMs: v.number(),
  endsAtMs: doc(known, 'Null while the alert fires.'),
  silencedBy: doc(v.nullable(v.string()), 'The id of the silence that covers a firing alert.')
})
export type Alert = Shape<typeof alert>

export const silence = v.object({
  id: v.string(),
  rule: doc(v.string(), 'Empty for all rules.'),
  subject: doc(v.string(), 'Empty for all subjects.'),
  comment: v.string(),
  author: v.string(),
  startsAtMs: v.number(),
  endsAtMs: v.number(),
  firing: doc(known, 'How many of the alerts that fire now it matches.')
})
export type Silence = Shape<typeof silence>

export const alertRule = v.object({
  name: v.string(),
  severity: v.string(),
  condition: doc(v.string(), 'The condition in words, with its thresholds.'),
  remedy: v.string(),
  forMs: doc(v.number(), 'How long the condition must hold.'),
  isEnabled: v.boolean()
})
export type AlertRule = Shape<typeof alertRule>

export const webhook = v.object({
  broker: doc(v.string(), 'The name of the broker in whose configuration the webhook is.'),
  name: v.string(),
  format: v.string(),
  waiting: doc(v.number(), 'The number of alerts that are not delivered yet.'),
  lastSuccessMs: known,
  error: doc(v.nullable(v.string()), 'Why the last request failed; null if it did not.')
})
export type Webhook = Shape<typeof webhook>

export const listAlerts = endpoint({
  method: 'GET',
  path: '/alerts',
  summary: 'List the firing and past alerts, the silences, the rules and the webhooks',
  right: 'Describe on the cluster',
  response: v.object({
    firing: doc(v.array(alert), 'Critical ones first, then the newest.'),
    past: doc(v.array(alert), 'The most recently resolved first.'),
    silences: v.array(silence),
    rules: v.array(alertRule),
    webhooks: v.array(webhook),
    incomplete
  })
})

const shortText = v.pipe(v.string(), v.maxLength(silenceLimits.textCharsMax))

export const createSilence = endpoint({
  method: 'POST',
  path: '/alerts/silences',
  summary: 'Keep alerts from being sent to webhooks for a while',
  right: 'Alter on the cluster',
  body: v.strictObject({
    rule: v.optional(doc(v.picklist(ruleNames), 'All rules by default.')),
    subject: v.optional(doc(shortText, 'The whole name of a broker, topic, group or tube; all by default.')),
    duration: duration('366d'),
    comment: v.optional(shortText)
  }),
  response: silence
})

export const deleteSilence = endpoint({
  method: 'DELETE',
  path: '/alerts/silences/:id',
  summary: 'End a silence',
  right: 'Alter on the cluster',
  params: { id: text(1) }
})

export const testWebhooks = endpoint({
  method: 'POST',
  path: '/alerts/test',
  summary: 'Make each broker send a test alert to its webhooks',
  right: 'Alter on the cluster',
  body: v.strictObject({ name: v.optional(doc(text(1), 'Only the webhook with this name.')) }),
  response: v.object({ webhooks: v.array(webhook), incomplete })
})
