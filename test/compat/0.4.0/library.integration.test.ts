/** What the job library of 2ec2ec71 stored (`write.ts`), opened by today's. */
import t from 'tap'
import { type LibraryIds, prefix, testDatabases } from '../0.3.0/databases.ts'
import { Archive } from '../kit/archive.ts'
import { type BurialIds, checkDueRuns, checkRuns } from './jobs.ts'

testDatabases<LibraryIds & { readonly burials: BurialIds }>(t, new Archive(import.meta.dirname), {
  atOnce: async (t, storage, { burials }) => await checkRuns(t, storage, prefix, burials),
  twoDaysLater: async (t, storage) => await checkDueRuns(t, storage, prefix)
})
