/** Lists the audit events in one broker's memory, newest first. Requires the Alter permission on the cluster. */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, int32, int64, string } from '../schema.ts'

export const listAudit = defineApi({
  key: 10056,
  name: 'listAudit',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** `login`, `access` or `change`; null selects all. */
    event: string().nullable(),
    /** Selects the entries that contain this text, ignoring case. */
    search: string(),
    /** The maximum number of entries, at most 1,000. */
    limit: int32()
  },
  response: {
    ...responseHead,
    /** The entries as lines of JSON, in the format of the audit log file. */
    lines: array(string()).or([]),
    /** The broker has kept all entries since this time. It is 0 if the broker does not say. */
    sinceMs: int64().tagged(0)
  }
})
