/** Makes the broker send a test alert to its webhooks, and waits for the results. It needs Alter on the cluster. */
import { webhookFields } from '../alerts.ts'
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, string } from '../schema.ts'

export const testWebhooks = defineApi({
  key: 10053,
  name: 'testWebhooks',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** The name of one webhook, or null for all. */
    name: string().nullable()
  },
  response: {
    ...responseHead,
    /** The name of the broker. */
    broker: string().or(''),
    webhooks: array(webhookFields).or([])
  }
})
