/** Suspects run beside nothing else, but a handler that never ends must not stop its consumer for that. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import t from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../until.ts'
import { Stage } from './kit.ts'

t.setTimeout(600_000)
t.jobs = 2

const { address } = await openBroker(t, { logFlush: 'os', logInternalFlush: 'os' })

for (const hung of ['7', 'other']) {
  t.test(`a consumer with the suspect 7 continues although the handler of ${hung} hangs`, async t => {
    const stage = new Stage(t, address)
    await stage.client.admin().createTopic({ name: stage.name, partitions: 1 })
    await stage.lockFor(1000)
    await stage.send(['7'])
    const args = [join(import.meta.dirname, 'crashing-worker.ts'), address, stage.name]
    for (let i = 0; i < 2; i++) await once(spawn(process.execPath, args, { stdio: 'ignore' }), 'exit')
    await stage.send(['other'])
    const consumer = stage.start({ orderBy: 'none', concurrency: 4 }, async ({ value, attempt }, { signal }) => {
      if (String(value) === hung) await once(signal, 'abort')
      else if (String(value) === 'later' && attempt === 1) throw new Error('not yet')
    })
    await until(() => ['7', 'other'].every(value => stage.seen.some(call => call.startsWith(value))))
    await stage.send(['later'])
    await stage.saw('later/2')
    await consumer.close()
    t.same(await stage.deadLetters(), [])
  })
}
