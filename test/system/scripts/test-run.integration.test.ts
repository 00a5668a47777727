import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { mock } from 'node:test'
import t, { type Test } from 'tap'
import { costTable } from '../../../scripts/test/costs.ts'
import { failureSummary } from '../../../scripts/test/failures.ts'
import { maySkip } from '../../../scripts/test/skips.ts'
import { runTests, type RunResult } from '../../../scripts/test/run.ts'

const passes = "import t from 'tap'\nt.ok(true, 'fine')\n"
/** The line of its skipped test says that it is under way; the parser gives a line on when it sees the next one. */
const hangs = `import t from 'tap'
t.test('waits for ever', async t => {
  t.skip('under way')
  t.ok(true)
  setInterval(() => {}, 1000)
  await new Promise(() => {})
})
`
const limits = { fileMsMax: 600_000, runMsMax: 3_600_000 }

interface Run extends RunResult {
  readonly lines: readonly string[]
}

/** Runs files in their order, one after the other. @param onLine  hears each printed line, without folder and time */
async function run (
  t: Test,
  files: Readonly<Record<string, string>>,
  onLine: (line: string) => void = () => {}
): Promise<Run> {
  const folder = t.testdir(files)
  const lines: string[] = []
  const print = (text: string): void => {
    const line = text.replaceAll(folder + '/', '').replace(/ {2}[\d.]+ s/, '')
    lines.push(line)
    onLine(line)
  }
  const result = await runTests(Object.keys(files).map(name => join(folder, name)), { jobs: 1, print, ...limits })
  return { ...result, lines }
}

/** Lets so much time pass as soon as the file that hangs is under way, and again when it has said what it was doing. */
function passTime (t: Test, ms: number): (line: string) => void {
  mock.timers.enable({ apis: ['setTimeout'] })
  t.teardown(() => mock.timers.reset())
  return line => {
    if (/^skip|timeout!/.test(line)) mock.timers.tick(ms)
  }
}

t.test('counts assertions, prints each failure in full, and takes a file that proves nothing for failed', async t => {
  const { passed, failed, lines } = await run(t, {
    'inner.ts':
      "import t from 'tap'\nt.test('outer', async t => { t.test('inner', async t => { t.equal(1, 2, 'the same'); t.ok(true) }) })\n",
    'throws.ts': "import t from 'tap'\nt.test('breaks', async () => { throw new Error('broken') })\nt.skip('later')\n",
    'exits.ts': "import t from 'tap'\nt.ok(true)\nprocess.exit(3)\n",
    'empty.ts': ''
  })
  t.match({ passed, failed }, { passed: 2, failed: 4 })
  t.match(lines, [
    /^not ok {2}inner.ts > outer > inner > the same\n[^]*-2\n +\+1\n/,
    'not ok  inner.ts',
    /^not ok {2}throws.ts > breaks > broken\n/,
    /^skip {4}throws.ts > later/,
    'not ok  throws.ts',
    'not ok  exits.ts  ended with 3',
    'not ok  empty.ts  ran no test'
  ])
})

t.test("a test's folder outlives its teardowns, which may stop servers that write to it", async t => {
  const { failed, lines } = await run(t, {
    'folder.ts': `import { writeFileSync } from 'node:fs'
import t from 'tap'
t.test('writes', async t => {
  const folder = t.testdir()
  t.teardown(() => writeFileSync(folder + '/last', ''))
  t.skip(t.testdirName.split('/').at(-1))
})`
  })
  t.equal(failed, 0)
  const [, name] = /writes > (\S+)/.exec(lines[0]!)!
  t.notOk(existsSync(join('.tap/fixtures', name!)), 'it is removed after the process has ended')
})

t.test('the summary gives the reason of each kind of failure in its first lines', async t => {
  const { failures } = await run(t, {
    'teardown.ts': `${passes}t.test('a', async t => {
      t.ok(true)
      t.teardown(async () => { throw new Error('cannot close') })
    })`,
    'cause.ts': `${passes}t.test('a', async () => { throw new Error('outer', { cause: new Error('inner') }) })`,
    'timer.ts': `${passes}t.test('a', t => {
      t.ok(true)
      process.getBuiltinModule('fs').closeSync(2)
      setTimeout(() => { throw new Error('thrown on purpose') })
    })`,
    'exits.ts': `${passes}process.exit(3)`,
    'many.ts': `${passes}for (let i = 0; i < 5; i++) t.same(new Array(50).fill(i), [], 'is empty')`
  })
  const summary = failureSummary(failures).map(text => text.replace(/\S+\/(?=\w+\.ts)/g, ''))
  t.match(summary, [
    '',
    'Failures:',
    /^not ok {2}teardown.ts > a\n {4}No assertion in it has failed/,
    /^not ok {2}teardown.ts > cannot close\n {4}test: a\n {4}at .*teardown.ts:5/,
    /^not ok {2}cause.ts > a > outer\n {4}cause:\n {6}message: inner\n {4}at .*cause.ts:3/,
    /^not ok {2}timer.ts > uncaught error\n {4}Error: thrown on purpose\n +at .*timer.ts:6/,
    /^not ok {2}timer.ts > a > test unfinished/,
    'not ok  exits.ts  ended with 3',
    ...new Array<RegExp>(3).fill(/^not ok {2}many.ts > is empty\n {4}--- expected\n(.*\n){11} {4}at .*many.ts:3\S+$/),
    'and 2 more in many.ts',
    ''
  ])
  t.same(failureSummary([]), [])
})

t.test('files that share a process are reported one by one, and each has a root test of its own', async t => {
  const files = {
    'first.ts':
      "import t from 'tap'\nt.teardown(() => { globalThis.ended = true })\nt.test('a', async t => t.ok(true))\n",
    'second.ts': "import t from 'tap'\nt.ok(globalThis.ended)\nt.equal(1, 2, 'the same')\n",
    'throws.ts': "throw new Error('broken')\n",
    'empty.ts': '',
    'dies.ts': "process.kill(process.pid, 'SIGKILL')\n",
    'last.ts': passes
  }
  const folder = t.testdir(files)
  const lines: string[] = []
  const print = (text: string): number => lines.push(text.replaceAll(folder + '/', '').replace(/ {2}[\d.]+ s/, ''))
  const paths = Object.keys(files).map(name => join(folder, name))
  const units = [paths.slice(0, 4), paths.slice(4)]
  const passedFiles: string[] = []
  const { passed, failed, cpuSeconds } = await runTests(units, {
    ...limits,
    jobs: 1,
    print,
    onEnd: ended => passedFiles.push(...ended.files.filter(file => ended.hasPassed(file)))
  })
  t.same(passedFiles, [join(folder, 'first.ts')], 'a file that never ran has not passed')
  t.match({ passed, failed }, { passed: 2, failed: 4 })
  t.match(lines, [
    'ok      first.ts',
    /^not ok {2}second.ts > the same\n/,
    'not ok  second.ts',
    /^not ok {2}throws.ts > broken\n/,
    'not ok  throws.ts',
    'not ok  empty.ts  ran no test',
    'not ok  dies.ts  ended with SIGKILL',
    'not finished  last.ts'
  ])
  t.ok(cpuSeconds.get(paths[0]!)! > 0)
})

t.test('a file that reaches its limit is cut, with the test under way, and the next one runs', async t => {
  const { passed, failed, lines } = await run(t, { 'hangs.ts': hangs, 'a.ts': passes }, passTime(t, limits.fileMsMax))
  t.match({ passed, failed }, { passed: 2, failed: 1 })
  t.match(lines.slice(1), [
    /^not ok {2}hangs.ts > waits for ever > timeout!/,
    'not ok  hangs.ts  cut: it reached the limit of 10 minutes for one file',
    'ok      a.ts'
  ])
})

t.test('a run that reaches its limit says what was cut, as one failure', async t => {
  const { passed, failed, lines } = await run(
    t,
    { 'hangs.ts': hangs, 'a.ts': passes, 'b.ts': passes },
    passTime(t, limits.runMsMax)
  )
  t.match({ passed, failed }, { passed: 0, failed: 1 })
  t.match(lines.slice(1), [
    'stopped hangs.ts',
    'CUT: the run reached its limit of 60 minutes; stopped: hangs.ts; not run: 2 of 3 files'
  ])
})

t.test('CI fails on an unlisted skip and on uncaught errors, and counts the CPU time of children', async t => {
  const spin = 'while (process.cpuUsage().user < 300000);'
  const later = (code: string): string =>
    `${passes}t.test('a', t => { setTimeout(() => { ${code} }); setTimeout(() => t.end(), 50) })`
  const files = {
    'unlisted.ts': `${passes}t.test('old data', { skip: 'the clone is shallow' }, () => {})`,
    'throws.ts': later("process.getBuiltinModule('fs').closeSync(2); throw new Error('thrown on purpose')"),
    'rejects.ts': later("Promise.reject(new Error('rejected on purpose'))"),
    'listed.ts': `${passes}t.test('a full disk', { skip: 'no mount namespaces' }, () => {})
      process.getBuiltinModule('child_process').execFileSync(process.execPath, ['-e', '${spin}'])`
  }
  const folder = t.testdir(files)
  const paths = Object.keys(files).map(name => join(folder, name))
  const lines: string[] = []
  const result = await runTests(paths, {
    ...limits,
    jobs: 1,
    print: line => lines.push(line),
    maySkip: reason => maySkip(reason, { CI: 'true' })
  })
  t.same(paths.map(path => lines.some(line => line.startsWith(`ok      ${path}`))), [false, false, false, true])
  t.match(lines[0], 'does not list the reason "the clone is shallow"')
  t.ok(maySkip('the clone is shallow', {}), 'outside CI any skip is allowed')
  t.ok(result.cpuSeconds.get(paths[3]!)! >= 0.3)
  t.match(costTable(result).slice(-2), [/\d {2}fast: 4 files$/, /\d {2}all files$/])
})
