/**
 * Lists the resources that have settings. `resourceTypes`, from version 1, are those of {@link describeConfigs}; an
 * empty list requests all types.
 *
 * Version 0 was called ListClientMetricsResources and requests only client metrics (16).
 */
import { defineApi } from '../api.ts'
import { array, int8, int16, int32, string } from '../schema.ts'

const clientMetrics = 16

export const listConfigResources = defineApi({
  key: 74,
  name: 'listConfigResources',
  versions: [0, 1],
  flexibleSince: 0,
  request: {
    resourceTypes: array(int8()).since(1).or([clientMetrics])
  },
  response: {
    throttleTimeMs: int32().or(0),
    errorCode: int16(),
    configResources: array({
      resourceName: string(),
      resourceType: int8().since(1).or(clientMetrics)
    })
  }
})
