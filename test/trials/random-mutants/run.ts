/**
 * Measures tests with bugs that nobody chose: `npm run trial random-mutants -- FILES_OR_FOLDERS`. It draws changes of
 * one operator uniformly from those sources, and runs the fast tests of each file's folder against each change.
 *
 *   --count N      mutants to draw (100)
 *   --seed N       of the draw (a new one)
 *   --workers N    processes at a time (1)
 *   --not-run      only lists every line with an operator that no test executes
 *   --replay FILE  takes the survivors that an earlier run printed into FILE, instead of drawing
 *   --tests GLOB   judges by these test files of any tier instead; may be repeated
 *   --verbose      also prints what found each of the other mutants
 *
 * It leaves out `assert` and `checkInvariants`, and changes one operator while its file is loaded: `<` and `<=`, `>`
 * and `>=`, `===` and `!==`, `&&` and `||`, `+` and `-`, `*` and `/`, `++` and `--`, or `Math.min` and `Math.max` swap,
 * or a `!` goes. A file is judged by all fast tests under the nearest folder of `test` that mirrors its path and has
 * any. Only the tests that execute the operator on their own thread run, and a hang or runaway memory counts as found.
 *
 * For each survivor, add the invariant or the model's step that finds its kind; a test for one line is the last resort.
 * The trial does not use Stryker, which cannot draw a sample, and which rewrites the source text that the planted bugs
 * of the models and the simulator patch.
 */
import { globSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { parseArgs } from 'node:util'
import { testFiles, tierOf } from '../../../scripts/test/tiers.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { Judge } from './judge.ts'
import { type Mutant, mutantsOf, testFolderOf } from './mutants.ts'

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    count: { type: 'string', default: '100' },
    seed: { type: 'string', default: String(Date.now() % 1_000_000) },
    workers: { type: 'string', default: '1' },
    'not-run': { type: 'boolean' },
    replay: { type: 'string' },
    tests: { type: 'string', multiple: true },
    verbose: { type: 'boolean' }
  }
})
const mutantsIn = (file: string): Mutant[] => mutantsOf(file, readFileSync(file, 'utf8'))

function draw (): Mutant[] {
  const files = globSync(positionals.map(path => path.endsWith('.ts') ? path : posix.join(path, '**/*.ts')))
  const all = [...new Set(files)].sort().flatMap(mutantsIn)
  if (all.length === 0) throw new Error('Name source files or folders, such as src/replication/raft.')
  if (values['not-run'] === true) return all
  const random = seededRandom(Number(values.seed))
  const count = Math.min(Number(values.count), all.length)
  console.log(`Seed ${values.seed} draws ${count} of ${all.length} mutants.`)
  return Array.from({ length: count }, () => all.splice(Math.floor(random.next() * all.length), 1)[0]!)
}

function survivorsIn (path: string): Mutant[] {
  const survivors = readFileSync(path, 'utf8').matchAll(/^(?:survived|not run) +(\S+):(\d+) {2}(.*)$/gm)
  return [...survivors].flatMap(([whole, file, line, text]) => {
    const distance = (mutant: Mutant): number => Math.abs(mutant.line - Number(line))
    const same = globSync(file!).flatMap(mutantsIn).filter(mutant => mutant.text === text)
    if (same.length === 0) console.log(`No longer in the source: ${whole}`)
    return same.sort((a, b) => distance(a) - distance(b)).slice(0, 1)
  })
}

const fastTests = testFiles().filter(path => tierOf(path) === 'fast')
const givenTests = values.tests === undefined ? undefined : globSync(values.tests).sort()
const folderOf = ({ file }: Mutant): string => testFolderOf(file, fastTests)
const testsOf = (folder: string): string[] => givenTests ?? fastTests.filter(test => test.startsWith(`${folder}/`))
const print = (verdict: string, { file, line, text }: Mutant): void =>
  console.log(`${verdict.padEnd(8)}  ${file}:${line}  ${text}`)

const mutants = (values.replay === undefined ? draw() : survivorsIn(values.replay))
  .sort((a, b) => a.file.localeCompare(b.file) || a.start - b.start)
const judge = new Judge()
await judge.record([...new Set([...new Set(mutants.map(folderOf))].flatMap(testsOf))])
const testsThatRun = (mutant: Mutant): string[] => judge.testsThatRun(mutant, testsOf(folderOf(mutant)))
const notRun = new Set(mutants.filter(mutant => testsThatRun(mutant).length === 0))
const found = new Set<Mutant>()

async function work (waiting: Iterable<Mutant>): Promise<void> {
  for (const mutant of waiting) {
    const failure = await judge.find(mutant, testsThatRun(mutant))
    if (failure === undefined) print(notRun.has(mutant) ? 'not run' : 'survived', mutant)
    else found.add(mutant)
    if (failure !== undefined && values.verbose === true) {
      print('found', { ...mutant, text: `${mutant.text}  (${failure})` })
    }
  }
}

if (values['not-run'] === true) {
  for (const [first] of Map.groupBy(notRun, ({ file, line }) => `${file}:${line}`).values()) print('not run', first!)
} else {
  const waiting = mutants.values()
  await Promise.all(Array.from({ length: Number(values.workers) }, () => work(waiting)))
}
console.log()
for (const [name, group] of [...Map.groupBy(mutants, folderOf), ['all', mutants] as const]) {
  const share = (set: ReadonlySet<Mutant>): string => {
    const count = group.filter(mutant => set.has(mutant)).length
    return `${count} of ${group.length} (${(100 * count / group.length).toFixed(1)} %)`
  }
  console.log(`${name}: ${values['not-run'] === true ? '' : `found ${share(found)}, `}not run ${share(notRun)}`)
}
