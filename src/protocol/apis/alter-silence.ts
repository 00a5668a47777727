/** Silences alerts cluster-wide, or replaces or ends a silence. Requires the Alter permission on the cluster. */
import { silenceFields } from '../alerts.ts'
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, int64, string } from '../schema.ts'

export const alterSilence = defineApi({
  key: 10052,
  name: 'alterSilence',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** The client chooses the id, so that a retry creates no second silence. */
    id: string(),
    /** How long the silence lasts from now. 0 ends the silence with this id. */
    durationMs: int64(),
    rule: string().or(''),
    subject: string().or(''),
    comment: string().or('')
  },
  response: {
    ...responseHead,
    /** The silence as it was stored; empty if it was ended. */
    silences: array(silenceFields).or([])
  }
})
