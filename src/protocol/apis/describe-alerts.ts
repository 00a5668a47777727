/** Lists the alerts that the broker reports, with its rules and webhooks. It needs Describe on the cluster. */
import { silenceFields, webhookFields } from '../alerts.ts'
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, bool, int64, string } from '../schema.ts'

export const describeAlerts = defineApi({
  key: 10051,
  name: 'describeAlerts',
  versions: [0, 0],
  flexibleSince: 0,
  request: {},
  response: {
    ...responseHead,
    /** The name of the broker. */
    broker: string().or(''),
    /** The firing and the past alerts; see domain/alert.ts. */
    alerts: array({
      fingerprint: string(),
      rule: string(),
      severity: string(),
      resource: string(),
      subject: string(),
      broker: string(),
      summary: string(),
      remedy: string(),
      startsAtMs: int64(),
      endsAtMs: int64(),
      /** The id of the silence that covers a firing alert. */
      silencedBy: string().nullable()
    }).or([]),
    /** The cluster's silences that have not ended. */
    silences: array(silenceFields).or([]),
    rules: array({
      name: string(),
      severity: string(),
      condition: string(),
      remedy: string(),
      forMs: int64(),
      isEnabled: bool()
    }).or([]),
    webhooks: array(webhookFields).or([])
  }
})
