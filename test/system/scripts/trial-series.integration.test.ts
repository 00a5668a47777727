/** The runner of `npm run trial all`, with one-line programs as its trials. */
import { spawnSync } from 'node:child_process'
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { releaseTrials, type Run, runsOf } from '../../../scripts/trial/plan.ts'
import { exitCodeOf, readResults, type Result, tableOf } from '../../../scripts/trial/results.ts'
import { runSeries, type SeriesOptions } from '../../../scripts/trial/series.ts'
import { until } from '../../support/until.ts'

const runOf = (title: string, code: string): Run => ({ title, args: ['-e', code], needs: [], msMax: 60_000 })
const [good, bad] = [runOf('good', '0'), runOf('bad', 'console.log("out"); console.error("error"); process.exit(7)')]
const wait = 'setTimeout(() => {}, 120_000)'
const outcomesOf = (results: readonly Result[]): string[] => results.map(({ outcome }) => outcome)
/** A killed orphan stays a zombie until it is reaped. */
const hasEnded = (pid: string): boolean => /^(Z|$)/.test(String(spawnSync('ps', ['-o', 'stat=', '-p', pid]).stdout))

const optionsOf = (t: Test): SeriesOptions => ({
  folder: t.testdir(),
  commit: 'abc',
  digest: 'first',
  afresh: false,
  isLacking: need => need !== 'Java',
  stop: new AbortController().signal,
  print: () => {}
})

t.test('a failure is recorded with its log, and the next trial runs', async t => {
  const options = optionsOf(t)
  const results = await runSeries([bad, good], options)
  t.strictSame(outcomesOf(results), ['failed', 'passed'])
  t.has(results[0], { reason: 'it ended with 7', commit: 'abc', digest: 'first' })
  t.equal(readFileSync(results[0]!.log!, 'utf8'), 'out\nerror\n')
  t.strictSame(readResults(options.folder), results)
  t.equal(exitCodeOf(results), 1)
  t.equal(exitCodeOf(results.slice(1)), 0)
})

t.test('only a pass of the same command on the same files is not repeated', async t => {
  const options = optionsOf(t)
  const repeats = async (run: Run, changes: Partial<SeriesOptions> = {}): Promise<boolean> => {
    const before = readResults(options.folder).length
    await runSeries([run], { ...options, ...changes })
    return readResults(options.folder).length > before
  }
  await runSeries([good, bad], options)
  appendFileSync(join(options.folder, 'results.jsonl'), '\n{"title":"cut sh')
  t.notOk(await repeats(good), 'a pass')
  t.ok(await repeats(bad), 'a failure')
  t.ok(await repeats(runOf('good', '1')), 'a pass with other flags')
  t.ok(await repeats(good, { digest: 'second' }), 'a pass on other files')
  t.ok(await repeats(good, { afresh: true, stop: AbortSignal.abort() }), 'a pass before a fresh start')
  t.ok(await repeats(good), 'also if that start was stopped')
})

t.test('a trial that lacks something names it, and does not pass', async t => {
  const results = await runSeries([{ ...good, needs: ['Java', 'QEMU', 'root'] }], optionsOf(t))
  t.match(tableOf(results), /^good .* lacks QEMU, root$/m)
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
  const file = join(options.folder, 'pid')
  const code = `process.on('SIGTERM', () => process.exit(0))
    fs.writeFileSync(${JSON.stringify(file)}, String(child_process.spawn('sleep', ['600'], { detached: true }).pid))`
  const running = runSeries([good, runOf('waits', code), bad], { ...options, stop: stopping.signal })
  await until(() => existsSync(file) && readFileSync(file).length > 0)
  t.strictSame(outcomesOf(readResults(options.folder)), ['passed'], 'a result is saved as it comes')
  stopping.abort()
  t.strictSame(outcomesOf(await running), ['passed', 'stopped', 'not run'])
  t.equal(exitCodeOf(await running), 1)
  await t.resolves(until(() => hasEnded(readFileSync(file, 'utf8'))))
})

t.test("a short round's flags come last, and so replace those of the release", async t => {
  const [full, short] = [runsOf('cluster', 'full')[0]!.args, runsOf('cluster', 'short')[0]!.args]
  t.strictSame(short.slice(0, full.length + 2), [...full, '--minutes', '0'])
  t.notOk(releaseTrials.includes('all'), 'the runner does not run itself')
})
