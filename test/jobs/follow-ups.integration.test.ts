/** With brokers, a job's outcome follows the puts that its queue has made before. */
import t from 'tap'
import { RingMQ } from '../../src/index.ts'
import { Task } from '../../src/jobs/index.ts'
import { openProxiedBroker } from '../client/outage-kit.ts'
import { checkFollowUps } from './follow-up-kills.ts'

t.test('a worker is killed when it has completed a job', t => checkFollowUps(t, 2))

t.test('a handler leaves a put unawaited that is stuck until its client closes', async t => {
  const { proxy } = await openProxiedBroker(t)
  await using client = new RingMQ({ brokers: proxy.address, timeout: '10m' })
  const queue = client.jobs()
  const id = await queue.put('a', '0', { keep: '1h' })
  const [stuck, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  proxy.onRequest = bytes => {
    if (!bytes.includes('stuck')) return
    stuck.resolve()
    return resumed.promise
  }
  let followUp: Promise<number> | undefined
  new Task(queue, {
    topic: 'a',
    handler: () => {
      followUp = queue.put('b', 'stuck')
    }
  }).start()
  await stuck.promise
  await using other = new RingMQ({ brokers: proxy.address })
  t.has(await other.jobs().peek(id), { state: 'reserved' })
  const cut = t.rejects(followUp!, { code: 'CLOSED' }, 'the caller learns that the put may be lost')
  await client.close({ timeout: 0 })
  await cut
  t.has(await other.jobs().status(id), { state: 'pending' }, 'a stop that cuts the put off does not complete the job')
  resumed.resolve()
})
