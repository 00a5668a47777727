/** One short run of `ringmq bench scaling`. The nightly tier has its examples and its failures. */
import { readdirSync } from 'node:fs'
import t from 'tap'
import { ringmq } from '../kit.ts'

t.test('it measures a broker of its own, names the limit, and leaves no file', { timeout: 300_000 }, async t => {
  const dir = t.testdir()
  const line = 'bench scaling --threads 1 --warm-up 0 --duration 1s --disk-space 64MiB --dir'
  const { code, stdout } = await ringmq([...line.split(' '), dir])
  t.equal(code, 0)
  t.match(String(stdout), /^workload {2}produce messages of .*│ 1 thread +│ \d.*^Limit "/ms)
  t.same(readdirSync(dir), [])
})
