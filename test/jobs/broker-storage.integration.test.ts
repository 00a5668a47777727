/** Jobs in a broker that runs in this process: so its time can be moved. */
import t, { type Test } from 'tap'
import type { HostPort } from '../../src/base/address.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { clusterAt } from '../../src/client/cluster/cluster-options.ts'
import { Cluster } from '../../src/client/cluster/cluster.ts'
import { JobClient } from '../../src/client/jobs/job-client.ts'
import type { Broker } from '../../src/index.ts'
import { BrokerStorage } from '../../src/jobs/broker/broker-storage.ts'
import { JobQueue } from '../../src/jobs/job-queue.ts'
import { Task } from '../../src/jobs/tasks/task.ts'
import { openBroker } from '../broker/kit.ts'
import { closedAddresses, serveJobs } from '../client/kit.ts'
import { until } from '../support/until.ts'
import { startBroker } from './broker-kit.ts'
import { conformance } from './conformance.ts'

conformance(t, startBroker, 8)

async function startQueues (t: Test, count: number): Promise<{ queues: JobQueue[], broker: Broker }> {
  const broker = await openBroker(t, { clock: 'manual' })
  const queues = await Promise.all(
    Array.from(
      { length: count },
      async () => await new JobQueue({ storage: new BrokerStorage({ brokers: [broker.address] }) }).start()
    )
  )
  t.teardown(async () => await Promise.all(queues.map(async queue => await queue.stop({ timeout: 0 }))))
  return { queues, broker }
}

t.test('workers of several programs wait, and each job goes to one of them', async t => {
  const { queues } = await startQueues(t, 3)
  const done: number[] = []
  const work = async (queue: JobQueue, topics: string[]): Promise<void> => {
    for (let job; (job = await queue.reserve(topics)) !== undefined;) {
      await queue.delete(job)
      done.push(job.id)
    }
  }
  const working = queues.flatMap(queue => [work(queue, ['a']), work(queue, ['a']), work(queue, ['b', 'a'])])
  const ids: number[] = []
  for (let i = 0; i < 50; i++) {
    ids.push(
      await queues[i % 3]!.put(i % 2 === 0 ? 'a' : 'b', 'x'),
      ...await queues[0]!.putBatch([{ topic: 'a', body: 'y' }, { topic: 'b', body: 'z' }])
    )
  }
  await until(() => done.length >= ids.length)
  await Promise.all(queues.map(async queue => await queue.stop()))
  await Promise.all(working)
  t.same(done.sort((a, b) => a - b), ids)
})

t.test("brokers keep the error of a task's handler, also through a kick", async t => {
  const { queues: [queue], broker } = await startQueues(t, 1)
  const cluster = new Cluster(clusterAt({ brokers: broker.address }))
  t.teardown(() => cluster.close())
  const task = new Task(queue!, {
    topic: 'images',
    retries: 0,
    handler: () => {
      throw new Error('cannot read the image', { cause: 'HEIC' })
    },
    onError: () => {}
  })
  const id = await task.put('rug.heic')
  const find = async () => await new JobClient(cluster).find(id)
  t.equal((await find())?.lastError, '')
  task.start()
  await until(async () => (await find())?.state === 'buried')
  await task.close()
  await queue!.kick(id)
  t.has(await find(), { state: 'ready', lastError: 'Error: cannot read the image; caused by HEIC' })
})

t.test('a wait ends by its signal or its time, and the next worker gets the job', async t => {
  const { queues, broker } = await startQueues(t, 2)
  const [queue, other] = queues as [JobQueue, JobQueue]
  const cancelling = new AbortController()
  const waiting = queue.reserve('a', { signal: cancelling.signal })
  const patient = queue.reserve('a')
  cancelling.abort(new Error('enough'))
  await t.rejects(waiting, { message: 'enough' })
  t.equal(await queue.reserve('a', { timeout: 5 }), undefined)
  t.equal(await queue.reserve('a', { timeout: 0 }), undefined)
  await other.put('a', 'x', { delay: '1h' })
  await broker.clock.advance('1h')
  t.match(await patient, { id: 1, attempts: 1 })
  await other.put('a', 'y')
  t.match(await queue.reserve('a', { timeout: 0 }), { id: 2 })
})

t.test('what brokers do not take is refused', async t => {
  const [queue] = (await startQueues(t, 1)).queues as [JobQueue]
  await t.rejects(queue.put('ä'.repeat(101), 'x'), {
    code: 'INVALID_ARGUMENT',
    message: /^topic: .* at most 200 bytes/
  })
  const body = Buffer.alloc(2 ** 24, 'x')
  await queue.put('a', body)
  t.ok(body.equals((await queue.reserve('a'))!.body), 'the largest job')
  t.throws(() => new BrokerStorage({ brokers: 'a b' }), { code: 'INVALID_ARGUMENT', message: /^brokers/ })
  const [{ host, port }] = await closedAddresses(1) as [HostPort]
  await t.rejects(
    new JobQueue({ storage: new BrokerStorage({ brokers: `${host}:${port}`, timeout: 100 }) }).start(),
    { code: 'UNAVAILABLE', canRetry: true, message: /ECONNREFUSED/ }
  )
})

t.test('brokers without room for new jobs refuse them', async t => {
  const { host, port } = await serveJobs(t, api => ({
    errorCode: api === 'jobPut' ? ErrorCode.POLICY_VIOLATION : ErrorCode.NONE
  }))
  await using queue = await new JobQueue({ storage: new BrokerStorage({ brokers: `${host}:${port}` }) }).start()
  await t.rejects(queue.put('a', 'x'), { code: 'QUEUE_FULL', canRetry: true })
})
