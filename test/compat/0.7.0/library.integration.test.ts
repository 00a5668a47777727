/** What the job library of b3e04ad4 stored (`write.ts`), opened by today's. */
import t from 'tap'
import { SQLiteStorage } from '../../../src/jobs/index.ts'
import { type LibraryIds, prefix, testDatabases } from '../0.3.0/databases.ts'
import { type BurialIds, checkDueRuns, checkRuns } from '../0.4.0/jobs.ts'
import { checkDueJobs, checkEndedHold, checkKeyLimits, checkWaitingJobs, type WaitingIds } from '../0.6.0/jobs.ts'
import { Archive } from '../kit/archive.ts'
import { checkInheritedHold } from './jobs.ts'

// Redis and MySQL have no limits of keys.
testDatabases<LibraryIds & { readonly burials: BurialIds, readonly waiting: WaitingIds }>(t, new Archive(import.meta.dirname), {
  async atOnce (t, storage, { burials, waiting }) {
    await checkRuns(t, storage, prefix, burials)
    await checkWaitingJobs(t, storage, prefix, waiting)
    if (!(storage instanceof SQLiteStorage)) return
    await checkKeyLimits(t, storage, prefix)
    await checkInheritedHold(t, storage, prefix, [])
  },
  async twoDaysLater (t, storage) {
    await checkDueRuns(t, storage, prefix)
    await checkDueJobs(t, storage, prefix)
    if (!(storage instanceof SQLiteStorage)) return
    await checkEndedHold(t, storage, prefix)
    await checkInheritedHold(t, storage, prefix, ['held'])
  }
})
