/**
 * Finalizes the feature levels that all brokers of the cluster use. A level below 1 requests the removal of the
 * feature.
 *
 * `upgradeType` replaces `allowDowngrade` from version 1 on: 1 upgrade only, 2 safe (lossless) downgrade, 3 unsafe
 * downgrade. Version 1 also adds `validateOnly`. Version 2 drops the results per feature and has only the top-level
 * error.
 */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, bool, int8, int16, int32, string } from '../schema.ts'

export const updateFeatures = defineApi({
  key: 57,
  name: 'updateFeatures',
  versions: [0, 2],
  flexibleSince: 0,
  request: {
    timeoutMs: int32().or(60000),
    features: array({
      name: string(),
      maxVersionLevel: int16(),
      allowDowngrade: bool().until(0).or(false),
      upgradeType: int8().since(1).or(1)
    }),
    validateOnly: bool().since(1).or(false)
  },
  response: {
    ...responseHead,
    results: array({
      name: string(),
      errorCode: int16(),
      errorMessage: string().nullable()
    }).until(1).or([])
  }
})
