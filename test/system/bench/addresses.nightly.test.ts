/** The bench `addresses` with tiny values, on a machine that seems to have no client but those of Node.js. */
import { join } from 'node:path'
import t from 'tap'
import { runProgram } from '../../support/process-stats.ts'

t.test('it measures the clients that are installed and names the others', async t => {
  const args = [join('bench', 'addresses.ts'), '--smoke', '--rows', 'java,librdkafka,franz-go,kafkajs']
  const { stdout } = await runProgram(process.execPath, args, { withinMs: 240_000, env: { PATH: t.testdir() } })
  t.same(stdout.match(/^\S+(?= is left out: )/gm), ['java', 'librdkafka', 'franz-go'])
  t.match(
    stdout,
    '| kafkajs | KiB per request | 100 | 100 | 50 | 0.5 | 0.5 |',
    'with addresses, a call becomes one request for each thread'
  )
  t.match(stdout, /^\| kafkajs \| messages between threads per request \| 0 (\| [^|]+){4}\|$/m)
})
