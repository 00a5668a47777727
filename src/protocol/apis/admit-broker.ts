/**
 * Lets a removed broker join again with the data folder that it had. The broker is found by `brokerId` unless that is
 * -1, and by `name` unless that is null. The request may be repeated.
 */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { bool, int32, string } from '../schema.ts'

export const admitBroker = defineApi({
  key: 10049,
  name: 'admitBroker',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    brokerId: int32(),
    name: string().nullable(),
    validateOnly: bool().or(false)
  },
  response: {
    ...responseHead,
    brokerId: int32().or(-1)
  }
})
