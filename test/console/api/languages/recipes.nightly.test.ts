/** The manual's HTTP recipes work as the usual clients of four languages write them, or the error names the field. */
import t from 'tap'
import { openBroker } from '../../../broker/kit.ts'
import { runProgram } from '../../../support/process-stats.ts'
import { lightJavaFlags } from '../../../support/programs/jvm.ts'
import { pythonEnvironment } from '../../../system/kafka-clients/python/environments.ts'
import { apiOf, okOf } from '../kit.ts'

const broker = await openBroker(t, { httpConsole: 'on' })
const ok = okOf(apiOf(broker.address))
const programs = {
  // Schemathesis is built on requests.
  python: [await pythonEnvironment('schemathesis'), 'recipes.py'],
  php: ['php', 'recipes.php'],
  go: ['go', 'run', 'recipes.go'],
  java: ['java', ...lightJavaFlags, '-Dfile.encoding=UTF-8', '-Dstdout.encoding=UTF-8', 'Recipes.java']
}
const results = ['1', 'Müller 2', '1', '1 anna@example.com']
const refusals = ['415 header.Content-Encoding', '415 header.Content-Type', '400 query.delay']

for (const [name, [command, ...args]] of Object.entries(programs)) {
  t.test(name, async t => {
    const options = { cwd: import.meta.dirname, env: { CGO_ENABLED: '0', PYTHONUTF8: '1' }, withinMs: 300_000 }
    const { stdout } = await runProgram(command!, [...args, `http://${broker.address}/api/v1`], options)
    t.strictSame(stdout.trim().split('\n'), [...results, ...refusals])
    t.match(await ok(`GET /tubes/${name}?emptied`), { put: 1, completed: 1 })
    const [{ value }] = (await ok(`GET /topics/${name}/delayed?content`)).items
    t.equal(value.text, 'check payment')
  })
}
