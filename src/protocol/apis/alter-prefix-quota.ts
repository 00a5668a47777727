/** Changes limits of one quota for names. Requires the Alter permission on the cluster. */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, int64, string } from '../schema.ts'

export const alterPrefixQuota = defineApi({
  key: 10067,
  name: 'alterPrefixQuota',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** A prefix that ends with `*`, or the whole name of a tube or topic. */
    name: string(),
    /** -1 removes a limit. Those that are not listed stay. */
    limits: array({ kind: string(), max: int64() })
  },
  response: responseHead
})
