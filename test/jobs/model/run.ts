/**
 * `npm run trial job-model`: runs random concurrent programs against each storage of the job library, and compares what
 * they see with one model. docs/internals/testing.md describes the method.
 *
 *   --storage NAMES    some of memory, sqlite, redis, mysql and brokers, with commas
 *   --seed N           the seed of the first program, which fixes its choices but not its timing
 *   --programs N       for each storage
 *   --repeat N         runs each program several times, to meet a race again
 *   --commit REV       the library and the brokers of an earlier commit
 *   --without REGEXP   leaves out the actions of program.ts with such names, to narrow a failure down
 *   --failures N       stops a storage's run after this many failures
 */
import { parseArgs } from 'node:util'
import { checkOut } from '../../../bench/earlier-commit.ts'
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
