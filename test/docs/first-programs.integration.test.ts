/** The first programs of the guides that create a topic also work at their second start. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import t from 'tap'
import { openBroker } from '../broker/kit.ts'
import { withSources } from '../examples/sources.ts'
import { blocksOf } from './pages.ts'

t.setTimeout(600_000)

const { address } = await openBroker(t)
const opening = "import { RingMQ } from 'ringmq'\nconst client = new RingMQ({ brokers: '127.0.0.1:9092' })\n"

for (const [guide, expected] of Object.entries({ sdk: /^a lamp\n/, tables: /20/ })) {
  t.test(guide, async t => {
    const { code } = blocksOf(`docs/guides/${guide}.md`, 'js')[0]!
    const program = withSources(code.includes('new RingMQ') ? code : opening + code).replace('127.0.0.1:9092', address)
    for (const start of ['first', 'second']) {
      const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
        env: { ...process.env, NODE_OPTIONS: '' },
        stdio: ['ignore', 'pipe', 'inherit']
      })
      const closed = once(child, 'close')
      const [output] = await Promise.race([once(child.stdout, 'data'), closed])
      child.kill()
      await closed
      t.match(String(output), expected, `the ${start} start`)
    }
  })
}
