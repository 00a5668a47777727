/** Which failures the runner excuses. Each planted file goes wrong only in its first run. */
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { excuseFlaky } from '../../../scripts/test/flaky.ts'
import { runTests } from '../../../scripts/test/run.ts'
import { projectRoot } from '../../support/folders.ts'

const limits = { jobs: 1, fileMsMax: 600_000, runMsMax: 600_000 }
const importOf = (path: string): string => `(await import(${JSON.stringify(join(projectRoot, path))}))`
const race = "t.equal('starting', 'ready', 'the state')"

/** Returns a test file that runs the code only in one of its runs, counted from 1. */
const inRun = (number: number, code: string): string => `import { appendFileSync, readFileSync } from 'node:fs'
import t from 'tap'
appendFileSync(import.meta.filename + '.runs', '.')
const run = readFileSync(import.meta.filename + '.runs').length
t.test('a step', async t => {
  t.pass()
  if (run === 1 || run === ${number}) {
    ${code}
  }
})`
const atFirst = (code: string): string => inRun(1, code)

/** Runs the files of a folder in one process, and returns the excused ones and the verdicts. */
async function judge (t: Test, files: Readonly<Record<string, string>>, place = 'test/config') {
  const folder = join(t.testdir(), place)
  const paths = Object.entries(files).map(([name, text]) => {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), text)
    return join(folder, name)
  })
  const lines: string[] = []
  const print = (text: string): number => lines.push(text.replaceAll(`${folder}/`, ''))
  const flaky = await excuseFlaky(await runTests([paths], { ...limits, print: () => {} }), { ...limits, print })
  return { flaky: flaky.map(path => path.slice(folder.length + 1)), lines }
}

t.test('a file that passes twice alone is excused, and named with its first failure', async t => {
  const { flaky, lines } = await judge(t, {
    'provokes.ts': atFirst(`t.throws(() => assert(false, 'on purpose'), /purpose/)`)
      .replace('t.test', `const { assert } = ${importOf('src/base/assert.ts')}\nt.test`),
    'race.ts': atFirst(race),
    'thrown.ts': atFirst("await t.test('a setting is given once', async () => {\nthrow new Error('no file')\n})")
  })
  t.same(flaky, ['race.ts', 'thrown.ts'])
  t.match(lines.slice(0, 1), [
    /^flaky {3}race.ts has passed twice alone.*\nnot ok {2}race.ts > a step > the state\n[^]*\+starting/
  ])
})

t.test('a file that fails in its second run alone is broken, and then no file is excused', async t => {
  const { flaky, lines } = await judge(t, { 'broken.ts': inRun(3, race), 'race.ts': atFirst(race) })
  t.same(flaky, [])
  t.match(lines, ['broken  broken.ts also fails alone', /^flaky {3}race.ts/])
})

t.test('four flaky files are too many', async t => {
  const { flaky, lines } = await judge(t, Object.fromEntries([...'abcd'].map(name => [`${name}.ts`, atFirst(race)])))
  t.same(flaky, [])
  t.equal(lines.at(-1), 'At most 3 flaky files are excused.')
})

t.test('outside the tests of settings and tools, no failure is excused', async t => {
  const names = ['sim/a.ts', 'compat/b.ts', 'client/config/c.ts', 'system/docs/guides/d.ts', 'system/crash/e.ts']
  const { lines } = await judge(t, Object.fromEntries(names.map(name => [name, atFirst(race)])), 'test')
  t.match(lines, names.map(name => `failed  ${name} passes alone, but is not excused: a message may`))
})

t.test('a crash is not excused, even if the test notices only its effect', async t => {
  const { flaky, lines } = await judge(t, {
    'assertion.ts': atFirst(`try { ${importOf('src/base/assert.ts')}.assert(false, 'planted') } catch {}\n${race}`),
    'thread.ts': atFirst(`const worker = new Promise(resolve => process.once('worker', resolve))
      const options = { dataDir: import.meta.dirname + '/data', port: 0, threads: 1, loggingLevel: 'fatal' }
      const broker = await ${importOf('src/index.ts')}.startBroker(options)
      await (await worker).terminate()
      await broker.close().catch(() => {})
      ${race}`),
    'process.ts': atFirst(`const { BrokerProcess } = ${importOf('test/support/broker-process.ts')}
      const broker = await BrokerProcess.start({ dataDir: 'memory', flags: ['--threads', '1', '--jobs-port', '0'] })
      process.kill(broker.pid, 'SIGKILL')
      await broker.exited
      ${race}`),
    'itself.ts': atFirst("process.kill(process.pid, 'SIGKILL')"),
    'unfinished.ts': atFirst('')
  })
  t.same(flaky, [])
  t.match(lines, [
    /assertion.ts .* not excused: an assertion failed: planted/,
    /thread.ts .* not excused: thread-exited/,
    /process.ts .* not excused: a broker's process ended with SIGKILL/,
    /itself.ts .* not excused: its process has died/,
    /unfinished.ts .* not excused: its process has died/
  ])
})
