/**
 * Tells the cluster that a backup has finished, so that it can show its newest backup and alert when that is old. A
 * repeated request, or one for an older backup, succeeds and changes nothing.
 *
 * The cluster also keeps a note for the store in `place`, instead of the notes that it `replaces`.
 */
import { defineApi } from '../api.ts'
import { responseHead } from '../common-fields.ts'
import { array, int64, string, struct } from '../schema.ts'

export const noteBackup = defineApi({
  key: 10039,
  name: 'noteBackup',
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    id: string(),
    createdMs: int64(),
    bytes: int64(),
    place: struct({ store: string(), replaces: array(string()) }).nullable().tagged(0)
  },
  response: {
    ...responseHead
  }
})
