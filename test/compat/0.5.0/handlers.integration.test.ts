/**
 * Programs written against b8a61d40 that depend on its handlers' signals, its stop and the type of a task's options.
 * They pass with the release's sources, and must go on compiling and passing as they stand: do not adapt them.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { RingMQ, startBroker, type WorkContext } from '../../../src/index.ts'
import { Task, type TaskContext, type TaskDefinition } from '../../../src/jobs/index.ts'
import { until } from '../../support/until.ts'

const broker = await startBroker({ dataDir: 'memory', port: 0, threads: 1, loggingLevel: 'fatal' })
t.teardown(async () => await broker.close())

function connect (t: Test): RingMQ {
  const client = new RingMQ({ brokers: broker.address })
  t.teardown(async () => await client.close({ timeout: 0 }))
  return client
}

t.test('the signal of a finished handler fires at the stop, except in a share consumer and a task', async t => {
  const client = connect(t)
  await client.producer().send({ topic: 'watches', value: 'lamp' })
  await client.jobs().put('watches', 'null')
  const fired: string[] = []
  const watch = (name: string) => (_: unknown, { signal }: Pick<WorkContext, 'signal'>): void =>
    signal.addEventListener('abort', () => fired.push(name))
  const of = (group: string) => ({ group, topics: ['watches'] })
  client.consumer(of('each')).forEach(watch('each'))
  client.consumer(of('batches')).run(watch('batches'))
  client.transactionalConsumer(of('transactional')).run((all, _, context) => watch('transactional')(all, context))
  client.retryingConsumer(of('retrying')).forEach(watch('retrying'))
  client.retryingConsumer({ ...of('timed'), timeout: '1h' }).forEach(watch('timed'))
  client.shareConsumer(of('share')).run(watch('share'))
  new Task(client.jobs(), { topic: 'watches', handler: watch('task') }).start()
  const lasting = ['batches', 'each', 'retrying', 'timed', 'transactional']
  for (const group of [...lasting, 'share']) {
    await until(async () => (await client.admin().getGroupInfo(group))?.offsets.some(({ offset }) => offset === 1) === true)
  }
  await until(async () => await client.jobs().stats('watches').then(({ ready, reserved }) => ready + reserved === 0))
  t.same(fired, [])
  await client.close()
  t.same(fired.sort(), lasting)
})

t.test('close ends a job that relays a live topic', async t => {
  t.capture(process, 'emitWarning', () => {})
  const [client, producer] = [connect(t), connect(t).producer()]
  const send = async (value: unknown): Promise<unknown> => await producer.send({ topic: 'prices', value: String(value) })
  await send('lamp')
  await send('desk')
  let [relayed, hasEnded] = [0, false]
  const relay = new Task<string>(client.jobs(), {
    topic: 'relays',
    onError () {},
    async handler (topic) {
      // Each message brings another, so the loop never has to wait.
      for await (const { value } of client.reader({ topic })) await Promise.all([send(value), sleep(200, relayed++)])
      hasEnded = true
    }
  })
  relay.start()
  await relay.put('prices')
  await until(() => relayed > 0)
  await client.close()
  t.ok(hasEnded)
})

t.test("a task's options have the type that its constructor takes", async t => {
  class Registered<T> extends Task<T> {
    readonly definition: TaskDefinition<T>

    constructor (...given: ConstructorParameters<typeof Task<T>>) {
      super(...given)
      this.definition = given[1]
    }
  }
  const options: ConstructorParameters<typeof Task<string>>[1] = { topic: 'mail', handler: (to, { job }) => [to, job.id] }
  t.same(options.handler!('anna', { job: { id: 7 } } as TaskContext), ['anna', 7])
  t.equal(new Registered(connect(t).jobs(), options).definition.topic, 'mail')
})
