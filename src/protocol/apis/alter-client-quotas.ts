/** Sets and removes client quotas. The changes to one entity apply together or not at all. */
import { defineApi } from '../api.ts'
import { quotaEntity } from '../quota.ts'
import { array, bool, float64, int16, int32, string } from '../schema.ts'

export const alterClientQuotas = defineApi({
  key: 49,
  name: 'alterClientQuotas',
  versions: [0, 1],
  flexibleSince: 1,
  request: {
    entries: array({ entity: quotaEntity, ops: array({ key: string(), value: float64(), remove: bool() }) }),
    validateOnly: bool()
  },
  response: {
    throttleTimeMs: int32().or(0),
    entries: array({ errorCode: int16(), errorMessage: string().nullable(), entity: quotaEntity })
  }
})
