/** Removes a broker from the cluster permanently. The broker must be stopped and must hold no replicas. */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { int32 } from '../schema.ts'

export const unregisterBroker = defineApi({
  key: 64,
  name: 'unregisterBroker',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    brokerId: int32()
  },
  response: {
    ...responseHead
  }
})
