/**
 * `npm run trial job-model`: runs random concurrent programs against each storage of the job library, and compares what
 * they see with one model.
 *
 *   --storage NAMES    some of memory, sqlite, redis, mysql and brokers, with commas
 *   --seed N           the seed of the first program, which fixes its choices but not its timing
 *   --programs N       for each storage
 *   --repeat N         runs each program several times, to meet a race again
 *   --commit REV       the library and the brokers of an earlier commit
 *   --without REGEXP   leaves out the actions of program.ts with such names, to narrow a failure down
 *   --failures N       stops a storage's run after this many failures
 *
 * The model (`test/jobs/model/model.ts`) follows the contract in `src/jobs/storage`, and shares no code with the
 * library. The full run takes about 11 minutes of CPU time, and CI runs a sample.
 *
 * A program has four concurrent clients on three queues, or on one in memory. Three clients put, debounce, reserve,
 * finish, kick, delete and cancel jobs and flows, run tasks, wait for results, pause topics, set limits and control
 * schedules. The fourth only polls, as a dashboard does. Afterwards one client ends all remaining jobs and reads every
 * status, and every wait must return.
 *
 * Some jobs have fairness keys, and some a TTR of 60 ms, which their workers overrun. Some claims reach their worker
 * only after that TTR, as in a frozen process, and some tasks stop with a claim in flight. The model checks that no
 * reservation expires early, that no lost job starts, and that a job which is given back uses no attempt, crash or
 * rate. Redis and MariaDB have no keys or limits.
 *
 * A TCP proxy delays requests, loses requests and responses, and closes connections. For every tenth seed, the storage
 * is full at times:
 *
 * - **memory, SQLite:** a small `bytesMax`, which other jobs take up
 * - **Redis:** `maxmemory`, which is set close to the memory in use
 * - **MariaDB:** a tablespace that cannot grow
 * - **brokers:** their file system. Mounting it needs root; otherwise the run says so, and continues without this fault
 *
 * The checker searches for an order of the calls that respects their beginnings and ends, and in which the model
 * returns what each client has seen. A call that has failed with `UNAVAILABLE` may take effect once and wholly, and one
 * that was refused with `QUEUE_FULL` not at all. Where a storage needs more freedom, such as to cancel a flow in
 * several steps, `sites.ts` quotes the sentence of the contract that gives it.
 *
 * A failure prints the first call that no order explains, the calls up to it, the model's state and a command to replay
 * the program. In this line, client 3 on queue 2 made a call that lasted from event 24 to event 29:
 *
 * ```text
 * 24-29 q2/c3 children #3 -> [], but the model has [{id:1,state:pending},{id:2,state:done,result:r10}]
 * ```
 *
 * A seed fixes a program's choices but not its timing, so the replay repeats the program. `--without 'Schedule|cancel'`
 * leaves actions out.
 *
 * The programs let no `keep`, `keepFailed` or period of a rate expire, use no progress, reserve from one topic at a
 * time, and kill no server. Keys with equally many reservations may go in any order. The programs check the order of
 * claims on brokers only while no other change is in flight, and in MariaDB not at all. The conformance tests and the
 * cluster's fault tests cover these.
 */
import { parseArgs } from 'node:util'
import { checkOut } from '../../support/earlier-commit.ts'
import { sites } from './sites.ts'
import { reportOf, runTrial, type StorageName } from './trial.ts'

const { values } = parseArgs({
  options: {
    storage: { type: 'string', default: Object.keys(sites).join() },
    seed: { type: 'string', default: '1' },
    programs: { type: 'string', default: '2000' },
    repeat: { type: 'string', default: '1' },
    commit: { type: 'string' },
    without: { type: 'string' },
    failures: { type: 'string', default: '1' }
  }
})

function countOf (name: 'seed' | 'programs' | 'repeat' | 'failures'): number {
  const count = Number(values[name])
  if (!Number.isInteger(count) || count < 1) throw new Error(`--${name} takes a whole number from 1 on`)
  return count
}

const storages = values.storage.split(',') as StorageName[]
if (!storages.every(name => name in sites)) throw new Error(`--storage takes some of ${Object.keys(sites).join()}`)
const programs = countOf('programs')
const seeds = Array.from({ length: programs * countOf('repeat') }, (_, index) => countOf('seed') + index % programs)
const root = values.commit && checkOut(values.commit)
const flags = (['commit', 'without'] as const).map(name => values[name] && ` --${name} '${values[name]}'`).join('')

for (const storage of storages) {
  const startedMs = performance.now()
  const { failures, counts: { programs, ...counts } } = await runTrial({
    storage,
    seeds,
    root,
    failuresMax: countOf('failures'),
    without: values.without === undefined ? undefined : new RegExp(values.without),
    onFailure: failure => console.log(reportOf(storage, failure, flags))
  })
  const seconds = Math.round((performance.now() - startedMs) / 1000)
  console.log(`${storage}: ${failures} of ${programs} programs failed, in ${seconds} s`)
  const groups = Map.groupBy(
    Object.keys(counts).sort(),
    name => /^(lost|reconnect|frozen)/.test(name) ? 'faults' : /^[A-Z]| /.test(name) ? 'errors' : 'calls'
  )
  for (const [group, names] of groups) {
    const total = names.reduce((sum, name) => sum + counts[name]!, 0)
    console.log(`  ${total} ${group}: ${names.map(name => `${name} ${counts[name]}`).join(', ')}`)
  }
  if (failures > 0) process.exitCode = 1
}
