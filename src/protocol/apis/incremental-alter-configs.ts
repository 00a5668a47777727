/** Changes individual settings. `configOperation`: 0 set, 1 delete, 2 append to a list, 3 remove from a list. */
import { defineApi } from '../api.ts'
import { array, bool, int8, string } from '../schema.ts'
import { alterConfigs } from './alter-configs.ts'

export const incrementalAlterConfigs = defineApi({
  key: 44,
  name: 'incrementalAlterConfigs',
  versions: [0, 1],
  flexibleSince: 1,
  request: {
    resources: array({
      resourceType: int8(),
      resourceName: string(),
      configs: array({
        name: string(),
        configOperation: int8(),
        value: string().nullable()
      })
    }),
    validateOnly: bool()
  },
  response: alterConfigs.response
})
