/**
 * The examples of `broker` work as they stand, and those of `log`, which look into the folder that the first broker
 * leaves behind.
 */
import { readdirSync } from 'node:fs'
import t from 'tap'
import { examples } from '../help-examples.ts'
import { ringmq, startRingmq } from '../kit.ts'

const cwd = t.testdir({ 'broker.yaml': 'log: { flush: os }\n' })
const env = { RINGMQ_BIND_PORT: '0', RINGMQ_JOBS_PORT: '0' }

for (const line of examples(/^broker\b/)) {
  t.test(line, async t => {
    const broker = startRingmq(line.split(' '), { cwd, env })
    await broker.until(/ is ready on /)
    t.equal(await broker.end('SIGTERM'), 0)
  })
}

for (const line of examples(/^log inspect /)) {
  t.test(line, async t => {
    const { code, stdout, stderr } = await ringmq(line.split(' '), { cwd })
    t.match(
      { code, stderr, stdout: stdout.toString() },
      { code: 0, stderr: '', stdout: /\n\d+ batch(es)?, offsets 0 to \d+\n$/ }
    )
  })
}

for (const line of examples(/^log give-up /)) {
  t.test(line, async t => {
    const [folder] = readdirSync(`${cwd}/data/topics`)
    t.has(await ringmq(line.replace(/\w+-0$/, folder!).split(' '), { cwd }), { code: 0, stderr: '' })
  })
}
