// own process: it removes the listeners for warnings
/** A sample of `npm run trial job-model`. */
import t from 'tap'
import { testSeeds } from '../../support/seeds.ts'
import { withoutMySQL } from '../mysql-server.ts'
import { withoutRedis } from '../redis-server.ts'
import { reportOf, runTrial, type StorageName } from './trial.ts'

const samples: ReadonlyArray<[storage: StorageName, programs: number, skip?: string | undefined]> = [
  ['memory', 100],
  ['sqlite', 20],
  ['redis', 20, withoutRedis],
  ['mysql', 15, withoutMySQL],
  ['brokers', 20]
]
const timeout = 600_000

// The library warns whenever a program uses a schedule's name in a second topic.
process.removeAllListeners('warning')
t.jobs = samples.length
for (const [storage, programs, skip = false] of samples) {
  t.test(`random programs see what the model allows: ${storage}`, { skip, timeout }, async t => {
    const { counts } = await runTrial({
      storage,
      seeds: testSeeds(programs),
      onFailure: failure => t.fail(failure.summary, { report: reportOf(storage, failure) })
    })
    t.equal(counts['programs'], programs)
    t.ok(counts['complete']! > programs, 'jobs have run')
    if (storage !== 'memory' && storage !== 'sqlite') t.ok(counts['lost response'], 'responses were lost')
  })
}
