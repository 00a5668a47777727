/** The log level of running brokers through the command line. */
import t from 'tap'
import { exitCode } from '../../../src/cli/failure.ts'
import { Brokers } from '../../support/brokers.ts'
import { until } from '../../support/until.ts'
import { runHere } from '../in-process.ts'

t.test('the level changes on the chosen brokers only, and an unset variable changes none', async t => {
  const brokers = await Brokers.three(t, { runsHere: true })
  const { address } = brokers.running.get(0)!
  const run = async (...words: string[]) => await runHere(t, ['cluster', 'log-level', ...words, '--broker', address])
  const levels = async () => JSON.parse((await run('--json')).stdout).map(({ level }: { level: string }) => level)
  t.match(await run('ERROR', '--only', '2'), { code: 0, stdout: 'broker 2 logs at the level error until it restarts' })
  t.match(await run('error', '--only', ''), { code: exitCode.usage, stderr: /numeric id/ })
  t.match(await run('error', '--only', '9'), { code: exitCode.notFound, stderr: /no running broker 9, only 1, 2, 3/ })
  t.match(await run(''), { code: exitCode.usage, stderr: /allowed: trace, debug/ })
  t.strictSame(await levels(), ['fatal', 'error', 'fatal'])
  t.match(await run('fatal'), { stdout: /^(broker \d logs at the level fatal until it restarts\n){3}$/, stderr: /^$/ })
  t.strictSame(await levels(), ['fatal', 'fatal', 'fatal'])

  await brokers.stop(2)
  await until(async () => /broker \d is down, and was skipped/.test((await run()).stderr), 'a down broker is named')
})
