/** Makes the broker send a test alert to its webhooks, and waits for the results. It needs Alter on the cluster. */
import { webhookFields } from '../alerts.ts'
import { defineApi } from '../api.ts'
import { array, int16, int32, string } from '../schema.ts'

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
    throttleTimeMs: int32().or(0),
    errorCode: int16(),
    errorMessage: string().nullable(),
    /** The name of the broker. */
    broker: string().or(''),
    webhooks: array(webhookFields).or([])
  }
})
