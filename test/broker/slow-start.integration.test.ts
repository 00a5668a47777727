/** A thread's timers run from its opening on, but its actors start only when the slowest thread is open too. */
import { join } from 'node:path'
import t from 'tap'
import { BrokerProcess } from '../support/broker-process.ts'
import { temporaryFolder } from './kit.ts'

t.test('periodic work needs no actor', async t => {
  const broker = await BrokerProcess.start({
    dataDir: await temporaryFolder(t),
    nodeFlags: ['-r', join(import.meta.dirname, 'late-thread.cjs')],
    flags: ['--threads', '1']
  })
  t.match(await broker.signal('SIGTERM'), { code: 0 })
  t.match(broker.output, /[1-9]\d* timers ran early/)
  t.notMatch(broker.errors, /"level":"error"|TypeError/)
})
