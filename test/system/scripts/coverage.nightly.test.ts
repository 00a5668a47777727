/** Coverage follows the code into the bundles of a child process and of its worker threads. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import t from 'tap'
import { Collector } from '../../../scripts/coverage/collector.ts'
import { sourceProbes } from '../../../scripts/coverage/lines.ts'
import { startRingmq } from '../../support/programs/subjects.ts'

t.test('types, comments, imports and brackets are no lines of code', async t => {
  const other = ['/**', ' * a', ' */', 'import {', '  a', "} from './a.ts'", 'type A = number', '// b']
  const source = [...other, 'if (a) {', '  b()', '} else {', '  c()', '}']
  t.same(sourceProbes('a.ts', source.join('\n')).map(({ line }) => source[line - 1]), ['if (a) {', '  b()', '  c()'])
})

t.test('a broker process and a program that imports the sources both count', async t => {
  const collector = new Collector()
  await (await startRingmq({ flush: 'os', threads: 1, dataDir: t.testdir() })).stop()
  execFileSync(process.execPath, ['--no-warnings', '-e', "require('./src/client/warnings.ts').warn('a')"])
  const report = collector.finish()
  const percentOf = (folder: string): number =>
    Number(report.find(row => row.endsWith(`  ${folder}`))!.trim().split(/ +/)[1])
  t.ok(percentOf('src/cli') > 0, 'the main thread has run the command')
  t.ok(percentOf('src/replication') > 10, "a worker thread has run the controller's group")
  t.equal(percentOf('src/jobs'), 0, 'code that was never loaded has not run')
  const pieces = readFileSync('.tap/coverage/report.txt', 'utf8').match(/src\/client\/warnings\.ts:\d+/g)
  const warnOnceLine =
    readFileSync('src/client/warnings.ts', 'utf8').split('\n').findIndex(line => /function warnOnce/.test(line)) + 1
  t.same(pieces, [`src/client/warnings.ts:${warnOnceLine}`], 'only the function that was not called is listed')
})
