// own process: it watches all timers
/** Sockets and timers keep the async context in which they began, so that context must not hold a finished attempt. */
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { Task } from '../../../src/jobs/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { Leftovers } from './leftovers.ts'

t.test('a handler whose postponement opens a connection does not stay in memory', async t => {
  await using client = new RingMQ({ brokers: (await openBroker(t)).address })
  const leftovers = new Leftovers()
  const ended = Promise.withResolvers<void>()
  const task = new Task<string>(client.jobs(), {
    topic: 'slow',
    handler: async (name, { cutoff, postpone }) => {
      const end = leftovers.listen(name, cutoff)
      await postpone('1h')
      end()
      ended.resolve()
    }
  })
  await task.put('postpones')
  task.start()
  await ended.promise
  t.strictSame(await leftovers.keptHandlers(''), [])
})
