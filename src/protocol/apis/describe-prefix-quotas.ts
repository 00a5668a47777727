/**
 * Lists the quotas for names with their use. A caller sees those whose shortest name it may describe as a topic or a
 * tube, or all with Describe on the cluster.
 */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, int64, string } from '../schema.ts'

export const describePrefixQuotas = defineApi({
  key: 10066,
  name: 'describePrefixQuotas',
  versions: [0, 0],
  flexibleSince: 0,
  request: {},
  response: {
    ...responseHead,
    quotas: array({
      name: string(),
      /** `used` is -1 if a leader has not responded. */
      limits: array({ kind: string(), max: int64(), used: int64() })
    }).or([])
  }
})
