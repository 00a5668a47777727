/** The runner of the long tests, with one-line programs as its trials. */
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { releaseTrials, type Run, runsOf } from '../../../scripts/trial/plan.ts'
import { exitCodeOf, keep, type Kept, readKept, type Result, tableOf } from '../../../scripts/trial/results.ts'
import { runSeries, type SeriesOptions } from '../../../scripts/trial/series.ts'
import { until } from '../../support/until.ts'

const runOf = (title: string, code: string): Run => ({
  title,
  args: ['-e', code],
  needs: [],
  msMax: 120_000,
  isAlone: true
})
const [good, bad] = [runOf('good', '0'), runOf('bad', 'console.log("out"); console.error("error"); process.exit(7)')]
const wait = 'setTimeout(() => {}, 120_000)'
const outcomesOf = (results: ReadonlyArray<Result | Kept>): string[] => results.map(({ outcome }) => outcome)
/** A killed orphan stays a zombie until it is reaped. */
const hasEnded = (pid: string): boolean => /^(Z|$)/.test(String(spawnSync('ps', ['-o', 'stat=', '-p', pid]).stdout))

function optionsOf (t: Test): SeriesOptions {
  const folder = t.testdir()
  return {
    resultsFile: join(folder, 'results.json'),
    logFolder: folder,
    digestOf: () => 'first',
    afresh: false,
    jobs: 2,
    msMax: Infinity,
    isLacking: need => need !== 'Java',
    stop: new AbortController().signal,
    print: () => {}
  }
}

/** Returns `+TITLE` for each start of a run, and `-TITLE` for each end. */
async function eventsOf (runs: readonly Run[], options: SeriesOptions): Promise<string> {
  const events: string[] = []
  const print = (line: string): void => {
    if (!line.startsWith('Not repeated')) events.push((line.includes(': node') ? '+' : '-') + line.split(':')[0])
  }
  await runSeries(runs, { ...options, print })
  return events.join(' ')
}

t.test('a failure is recorded with its log, and the next trial runs', async t => {
  const options = optionsOf(t)
  const results = await runSeries([bad, good], options)
  t.has(results, [{ outcome: 'failed', reason: 'it ended with 7' }, { outcome: 'passed' }])
  t.equal(readFileSync(results[0]!.log!, 'utf8'), 'out\nerror\n')
  t.match(tableOf(results, readKept(options.resultsFile)), /outcome\nbad +never +FAILED: .*\nfailed: 1, passed: 1$/)
  t.equal(exitCodeOf(results), 1)
  t.equal(exitCodeOf(results.slice(1)), 0)
})

t.test('only a pass on the same inputs is not repeated', async t => {
  const options = optionsOf(t)
  await runSeries([good, bad], options)
  t.equal(await eventsOf([good, bad], options), '+bad -bad')
  t.equal(await eventsOf([good], { ...options, afresh: true }), '+good -good')
  t.equal(await eventsOf([good], { ...options, digestOf: () => 'second' }), '+good -good')
})

t.test('a pass does not hide a failure on the same inputs', async t => {
  const options = optionsOf(t)
  const tableAfter = async (code: string, digest: string): Promise<string> =>
    tableOf(
      await runSeries([runOf('rare', code)], { ...options, digestOf: () => digest }),
      readKept(options.resultsFile)
    )
  await tableAfter('process.exit(1)', 'first')
  t.match(await tableAfter('0', 'first'), /^rare has passed, but has also failed/)
  t.equal(await tableAfter('0', 'second'), 'passed: 1')
})

t.test('the test whose last pass is oldest runs first, and one that has failed on these inputs last', async t => {
  const options = optionsOf(t)
  const earlier = { outcome: 'passed', digest: 'earlier', seconds: 1 } as const
  keep(options.resultsFile, 'june', { ...earlier, passedAt: '2026-06-01' })
  keep(options.resultsFile, 'may', { ...earlier, outcome: 'failed', passedAt: '2026-05-01' })
  keep(options.resultsFile, 'broken', { ...earlier, outcome: 'failed', digest: 'first' })
  const runs = ['broken', 'june', 'may', 'never'].map(title => runOf(title, '0'))
  t.equal((await eventsOf(runs, options)).replace(/ -\w+/g, ''), '+never +may +june +broken')
})

t.test('files of the nightly tier run side by side, but nothing runs beside a trial', async t => {
  const runs = [...'abcd'].map(title => ({ ...runOf(title, '0'), isAlone: title === 'c' }))
  t.match(await eventsOf(runs, optionsOf(t)), /^\+a \+b -[ab] -[ab] \+c -c \+d -d$/)
})

t.test('a series ends in its time, and the next one does not begin what has proved too long for it', async t => {
  const options = { ...optionsOf(t), msMax: 100 }
  const runs = [runOf('long', wait)]
  const results = await runSeries(runs, options)
  t.same(outcomesOf(results), ['stopped'])
  t.equal(exitCodeOf(results), 3)
  t.same(await runSeries(runs, options), [{ title: 'long', outcome: 'not run', reason: 'it takes at least 1 min' }])
})

t.test('without any time, a series only says what has not passed', async t => {
  const options = optionsOf(t)
  await runSeries([good, bad], options)
  const runs = [good, bad, runOf('new', '0')]
  t.same(outcomesOf(await runSeries(runs, { ...options, msMax: 0 })), ['passed', 'failed', 'not run'])
  const changed = await runSeries([good], { ...options, msMax: 0, digestOf: () => 'second' })
  t.match(tableOf(changed, readKept(options.resultsFile)), /^good +\d{4}-\d\d-\d\d +not run/m)
})

t.test('a trial that lacks something names it, and does not pass', async t => {
  const results = await runSeries([{ ...good, needs: ['Java', 'QEMU', 'root'] }], optionsOf(t))
  t.match(tableOf(results, {}), /^good .* lacks QEMU, root$/m)
  t.equal(exitCodeOf(results), 3)
})

t.test('a trial fails at its limit', async t => {
  const [result] = await runSeries([{ ...runOf('hangs', wait), msMax: 100 }], optionsOf(t))
  t.has(result, { outcome: 'failed', reason: 'it reached its limit of 0.1 s' })
})

t.test('a process that a trial leaves behind is ended', async t => {
  const code = 'console.log(String(child_process.spawn("sleep", ["600"]).pid)); process.exit()'
  const [result] = await runSeries([runOf('leaves', code)], optionsOf(t))
  await t.resolves(until(() => hasEnded(readFileSync(result!.log!, 'utf8').trim())))
})

t.test('a stop also ends other process groups of the trial, and is no pass despite an exit code of 0', async t => {
  const [options, stopping] = [optionsOf(t), new AbortController()]
  const file = join(options.logFolder, 'pid')
  const code = `process.on('SIGTERM', () => process.exit(0))
    fs.writeFileSync(${JSON.stringify(file)}, String(child_process.spawn('sleep', ['600'], { detached: true }).pid))`
  const running = runSeries([good, runOf('waits', code), bad], { ...options, stop: stopping.signal })
  await until(() => existsSync(file) && readFileSync(file).length > 0)
  t.strictSame(outcomesOf(Object.values(readKept(options.resultsFile))), ['passed'], 'a result is saved as it comes')
  stopping.abort()
  t.strictSame(outcomesOf(await running), ['passed', 'stopped', 'not run'])
  t.equal(exitCodeOf(await running), 3)
  await t.resolves(until(() => hasEnded(readFileSync(file, 'utf8'))))
})

t.test("a short round's flags come last, and so replace those of the release", async t => {
  const [full, short] = [runsOf('cluster', 'full')[0]!.args, runsOf('cluster', 'short')[0]!.args]
  t.strictSame(short.slice(0, full.length + 2), [...full, '--minutes', '0'])
  t.notOk(releaseTrials.includes('all'), 'the runner does not run itself')
})
