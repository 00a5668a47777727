/** Calls to a real broker through a network that is late, forgets connections or loses responses. */
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { RingMQ, type RingMQOptions } from '../../../src/index.ts'
import { type JobQueue, Task } from '../../../src/jobs/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { openSecuredBroker, securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { serve } from '../kit.ts'
import { openProxiedBroker } from '../outage-kit.ts'

t.jobs = 12

function open (t: Test, options: RingMQOptions): RingMQ {
  const client = new RingMQ(options)
  t.teardown(async () => await client.close({ timeout: 0 }))
  return client
}

const patientMs = 120_000

/** Returns a queue whose connections are all open. */
async function start (t: Test, timeout = patientMs) {
  const { proxy } = await openProxiedBroker(t)
  // The first put creates the queue, which is slow while the brokers of all other tests start too.
  if (timeout < patientMs) await open(t, { brokers: proxy.address, timeout: patientMs }).jobs().put('first', '')
  const client = open(t, { brokers: proxy.address, timeout })
  const queue = client.jobs()
  await queue.put('warm', '')
  await queue.delete((await queue.reserve('warm'))!)
  await queue.stats('warm')
  return { proxy, client, queue }
}

const names = Array.from({ length: 20 }, (_, index) => `n${index}`)
const bodiesOf = async (queue: JobQueue, topic: string): Promise<string[]> =>
  (await queue.peekBatch(topic, 'ready', 1000)).map(({ body }) => String(body))

t.test('a claim that another worker joins still gets its late response', async t => {
  const { proxy, queue } = await start(t)
  const ids = await queue.putBatch(['1', '2', '3'].map(body => ({ topic: 'a', body })))
  proxy.delay('responses', 3500)
  const first = queue.reserve('a')
  await sleep(500)
  proxy.recover()
  t.same((await Promise.all([first, queue.reserve('a')])).map(job => job!.id), ids.slice(0, 2))
})

t.test('the jobs of a claim that ends in an outage are given back', async t => {
  const { proxy, queue } = await start(t, 5000)
  const ids = await queue.putBatch(['a', 'b'].map(topic => ({ topic, body: '', ttr: '1h' })))
  proxy.dropResponses()
  await Promise.all([
    t.rejects(queue.reserve('a', { signal: AbortSignal.timeout(500) }), { name: 'TimeoutError' }),
    t.rejects(queue.reserve('b', { timeout: 0 }), { code: 'UNAVAILABLE' }),
    sleep(500).then(() => proxy.goAway())
  ])
  proxy.recover()
  for (const id of ids) {
    await until(async () => (await queue.peek(id))!.state === 'ready')
    t.match(await queue.peek(id), { attempts: 0, crashes: 0 })
  }
})

t.test('jobs are renewed, completed and deleted while a quota holds back sends and later puts', async t => {
  const folder = await securityFolder(t)
  const options = { brokers: (await openSecuredBroker(t, folder)).address, ...folder.login(), timeout: 120_000 }
  const client = open(t, { ...options, clientId: 'slow' })
  const queue = client.jobs()
  await client.admin().createTopic({ name: 'rows' })
  const [, , other] = await queue.putBatch(['0', '1', '2'].map(body => ({ topic: 'a', body })))
  const [job, running] = await queue.reserveBatch('a', 2)
  await client.admin().setQuotas({ clientId: 'slow' }, { producer_byte_rate: 20_000 })
  await client.producer().send({ topic: 'rows', value: Buffer.alloc(600_000) })
  const endings = [queue.delete(job!), queue.delete(other!)]
  const put = queue.put('a', '3').then(() => 'put', () => 'failed')
  const work = Promise.all([...endings, queue.touch(running!)])
  t.equal(await Promise.race([put, work.then(() => 'work')]), 'work')
})

for (const how of ['drop', 'reset'] as const) {
  t.test(`each kind of call succeeds after a gateway has forgotten all connections: ${how}`, async t => {
    const { proxy, client, queue } = await start(t, 10_000)
    const send = () => client.producer().send({ topic: 'orders', value: 'lamp' })
    await send()
    await queue.put('held', '')
    const job = (await queue.reserve('held'))!
    proxy.forget(how)
    const outcomes = await Promise.allSettled([
      queue.put('a', 'plain'),
      queue.putFlow({ topic: 'b', body: '', children: [{ topic: 'a', body: 'child' }] }),
      queue.delete(job),
      queue.pause('c', { force: true }),
      send(),
      client.admin().createTopic({ name: 'bills' })
    ])
    t.same(outcomes.filter(({ status }) => status === 'rejected'), [])
    t.same(await bodiesOf(queue, 'a'), ['plain', 'child'])
  })
}

t.test('many small puts get through a link that takes longer for all than a broker may be silent', async t => {
  const { proxy, queue } = await start(t)
  const { accepted } = proxy
  proxy.uploadBytesPerMs = 80
  await Promise.all(Array.from({ length: 240 }, () => queue.put('a', Buffer.alloc(4000))))
  t.equal(proxy.accepted, accepted)
})

t.test('calls succeed again if every response takes half of the timeout', async t => {
  const { proxy, queue: patient } = await start(t)
  const queue = open(t, { brokers: proxy.address, timeout: 2000 }).jobs()
  proxy.delay('responses', 1000)
  await until(() => queue.put('a', 'slow', { idempotencyKey: 'key', keep: 0 }).then(() => true, () => false))
  t.same(await bodiesOf(patient, 'a'), ['slow'])
})

t.test('the end of a handler does not overtake the calls that it has not awaited', async t => {
  const { queue } = await start(t)
  const ids = await queue.putBatch(
    ['release', 'bury', 'postpone', 'touch'].map(how => ({ topic: 'a', body: `"${how}"` }))
  )
  const calls: Array<Promise<unknown>> = []
  const task = new Task<'release' | 'bury' | 'postpone' | 'touch'>(queue, {
    topic: 'a',
    handler: (how, { job, postpone }) => {
      const touches = [queue.touch(job), queue.touch(job)]
      const last = how === 'postpone' ? postpone('1h') : queue[how](job, how === 'release' ? { delay: '1h' } : {})
      calls.push(Promise.all([...touches, last]).then(() => 'ok', error => error.code))
    }
  })
  task.start()
  await until(() => calls.length === ids.length)
  await task.close()
  t.same(await Promise.all(calls), ids.map(() => 'ok'))
  const jobs = await Promise.all(ids.map(id => queue.peek(id)))
  t.same(jobs.map(job => job?.state), ['delayed', 'buried', 'delayed', undefined])
})

t.test('a silent first address does not use up the timeout', async t => {
  const { host, port } = await serve(t, socket => socket.resume())
  const queue = open(t, { brokers: [`${host}:${port}`, (await openBroker(t)).address], timeout: '10s' }).jobs()
  t.equal(await queue.put('a', ''), 1)
})

t.test('puts whose responses are lost are stored once, in the order of their calls', async t => {
  const { proxy, queue } = await start(t)
  const puts: Array<Promise<unknown>> = []
  const bodies: string[] = []
  for (const event of ['dropResponses', 'dropResponses', 'goAway', 'recover', 'recover'] as const) {
    proxy[event]()
    for (const name of names) {
      bodies.push(`${bodies.length}`)
      const options = name === 'n7' ? { idempotencyKey: bodies.at(-1), keep: 0 } : {}
      puts.push(queue.put('a', bodies.at(-1)!, options).catch(error => error.code))
    }
    await sleep(100)
  }
  t.same(await Promise.all(puts), bodies.map((_, index) => index + 2))
  t.same(await bodiesOf(queue, 'a'), bodies)
})

t.test('related calls keep their order through an outage', async t => {
  const { proxy, queue } = await start(t)
  proxy.goAway()
  const earlier = names.flatMap(name => [
    queue.put('a', 'old', { idempotencyKey: name, keep: 0 }),
    queue.pause(name, { force: true }),
    queue.setSchedule(name, { topic: 'b', body: '' }, { every: '1d' })
  ])
  await sleep(1000)
  const later = names.flatMap(name => [
    new Task(queue, { topic: 'a' }).cancel({ idempotencyKey: name }),
    queue.put('a', name, { idempotencyKey: name, keep: 0 }),
    queue.resume(name),
    queue.deleteSchedule(name)
  ])
  proxy.recover()
  t.same((await Promise.allSettled([...earlier, ...later])).filter(({ status }) => status === 'rejected'), [])
  t.same(await bodiesOf(queue, 'a'), names)
  t.same(await Promise.all(names.map(name => queue.isPaused(name))), names.map(() => false))
  t.same(await queue.listSchedules(), [])
})

t.test('a first copy that arrives after its retry undoes no later call', async t => {
  const { proxy, queue } = await start(t)
  await queue.put('held', '')
  const job = (await queue.reserve('held'))!
  await queue.touch(job, { progress: '0' })
  await queue.pause('a', { force: true })
  proxy.delay('requests', 3000)
  const calls = Promise.all([
    queue.resume('a'),
    queue.deleteSchedule('daily'),
    queue.touch(job, { progress: '1' }),
    queue.reserve('b', { timeout: 0 })
  ])
  await sleep(500)
  proxy.goAway()
  await sleep(20)
  proxy.recover()
  await calls
  await queue.pause('a')
  await queue.setSchedule('daily', { topic: 'a', body: '' }, { every: '1d' })
  await queue.touch(job, { progress: '2' })
  await queue.put('b', 'free')
  await sleep(3000)
  t.equal(await queue.isPaused('a'), true)
  t.equal((await queue.listSchedules()).length, 1)
  t.equal(String((await queue.status(job.id)).progress), '2')
  t.same(await bodiesOf(queue, 'b'), ['free'])
})
