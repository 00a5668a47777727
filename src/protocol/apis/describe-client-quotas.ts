/** Lists the client quotas whose entities match all components of a filter. */
import { defineApi } from '../api.ts'
import { quotaEntity } from '../quota.ts'
import { responseHead } from '../common-fields.ts'
import { array, bool, float64, int8, string } from '../schema.ts'

export const describeClientQuotas = defineApi({
  key: 48,
  name: 'describeClientQuotas',
  versions: [0, 1],
  flexibleSince: 1,
  request: {
    components: array({
      entityType: string(),
      /** 0 matches the name in `match`, 1 the default, and 2 both the default and any name. */
      matchType: int8(),
      match: string().nullable()
    }),
    /** Whether to return only entities whose types (such as user and client id) all appear in `components`. */
    strict: bool()
  },
  response: {
    ...responseHead,
    entries: array({ entity: quotaEntity, values: array({ key: string(), value: float64() }) }).nullable()
  }
})
