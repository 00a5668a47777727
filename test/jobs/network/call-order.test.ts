/** Which calls wait for which, and for how long. */
import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { RingMQError } from '../../../src/client/errors/error.ts'
import { JobQueue } from '../../../src/jobs/job-queue.ts'
import { CallOrder } from '../../../src/jobs/queue/call-order.ts'
import { changes, reads } from '../../../src/jobs/queue/relations.ts'
import { StorageCalls } from '../../../src/jobs/queue/storage-calls.ts'

t.test('a call waits for related earlier calls, and for no others', async t => {
  const order = new CallOrder()
  const [first, last] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const started: string[] = []
  order.run(changes.job(1), () => first.promise).catch(() => {})
  order.run(changes.job(1), async () => started.push('same'))
  order.run(reads.all, async () => started.push('view'))
  order.run(changes.job(2), async () => started.push('other'))
  order.run(changes.job(3), () => last.promise)
  await turn()
  t.same(started, ['other'])
  first.reject(new RingMQError('NOT_FOUND', 'no job'))
  await turn()
  t.same(started, ['other', 'same', 'view'])
  last.resolve()
  await turn()
  t.equal(order.endOf(reads.all), undefined)
})

t.test('in an outage, the timeouts of related calls do not add up', async t => {
  const order = new CallOrder()
  let sent = 0
  const fail = async (): Promise<never> => {
    sent++
    await new Promise(resolve => setTimeout(resolve, 100))
    throw new RingMQError('UNAVAILABLE', 'no response')
  }
  await Promise.all(Array.from({ length: 20 }, () => t.rejects(order.run(changes.job(1), fail), /no response/)))
  t.ok(sent < 5)
  t.equal(await order.run(changes.job(1), async () => 'sent'), 'sent')
})

t.test('a full backlog of puts leaves room for renewals and completions', async t => {
  const calls = new StorageCalls()
  calls.run(() => new Promise(() => {}), 256 * 2 ** 20)
  await t.rejects(calls.run(async () => 'put', 1), { code: 'TOO_MANY_WAITING' })
  t.equal(await calls.run(async () => 'renewed', 0), 'renewed')
})

t.test('calls that take several steps keep their order too', async t => {
  await using queue = await new JobQueue().start()
  const key = { idempotencyKey: 'key', keep: 0 }
  const results = await Promise.all([
    queue.put('a', '', key),
    queue.cancel({ topic: 'a', idempotencyKey: 'key' }),
    queue.put('a', '', key),
    queue.put('a', ''),
    queue.findId('a', 'key')
  ])
  t.same(results, [1, true, 2, 3, 2])
  t.same(await Promise.all([queue.delete(2), queue.peek(2), queue.put('a', '', key)]), [undefined, undefined, 4])
})
