/** What the job library of b8a61d40 stored (`write.ts`), opened by today's. */
import t from 'tap'
import { type LibraryIds, prefix, testDatabases } from '../0.3.0/databases.ts'
import { type BurialIds, checkDueRuns, checkRuns } from '../0.4.0/jobs.ts'
import { Archive } from '../kit/archive.ts'

testDatabases<LibraryIds & { readonly burials: BurialIds }>(t, new Archive(import.meta.dirname), {
  atOnce: async (t, storage, { burials }) => await checkRuns(t, storage, prefix, burials),
  twoDaysLater: async (t, storage) => await checkDueRuns(t, storage, prefix)
})
