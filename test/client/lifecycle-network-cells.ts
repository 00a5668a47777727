/** The columns of lifecycle-network.integration.test.ts: each kind of worker and call. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import type { GroupOptions, RingMQ } from '../../src/index.ts'
import { type Job, type JobQueue, Task } from '../../src/jobs/index.ts'
import { type RelatedCalls, relatedCalls } from '../trials/late-network/related-calls.ts'
import { until } from '../support/until.ts'
import { allWays, Scene, type WayName } from './lifecycle-kit.ts'
import { createCompacted, loaded } from './table/kit.ts'
import { valuesIn } from './transaction-kit.ts'

export interface Stage<Client = RingMQ> {
  readonly t: Test
  /** The client's id, and the name of the cell's topic, group or tube. */
  readonly name: string
  readonly address: string
  /** The client that meets the trouble. */
  readonly client: Client
  readonly observer: Client
  /** Whether the call under test should be the client's first. */
  readonly isCold: boolean
  readonly isFrozen: boolean
}

/** A cell prepares itself on a sound network. It does its `work` in the trouble, and `read`s the outcome afterwards. */
export type Cell<Client = RingMQ> = (stage: Stage<Client>) => Promise<Prepared>
export interface Prepared {
  readonly work: () => Promise<unknown>
  readonly read: () => unknown
  readonly expected: unknown
}
type Call<Client> = (client: Client, name: string, value: string) => Promise<unknown>

const abc = ['a', 'b', 'c']
const rarely = { every: '300d' } as const
const ttr = '1h'
const listener = { executeLocalTransaction: () => 'commit' as const, checkLocalTransaction: () => 'commit' as const }
/** The client for a cell's preparation, which opens the connections that the trouble then strikes. */
const preparer = <C>({ isCold, observer, client }: Stage<C>): C => isCold ? observer : client

/** Hundreds of cells wait at once, so they ask the broker rarely. */
const untilBroker = async (holds: () => Promise<boolean>): Promise<void> =>
  await until(async () => await holds() || await sleep(300, false), String(holds))

/** The handler of `b` is running when the trouble begins, and `d` arrives during it. */
const consuming = (way: WayName, options: Partial<GroupOptions> = {}): Cell => async stage => {
  const { t, address, name, client, isFrozen } = stage
  const scene = new Scene(t, address, name, way)
  if (isFrozen && options.groupProtocol === 'consumer') {
    await scene.observer.admin().alterGroup(name, { 'consumer.session.timeout.ms': '6000' })
  }
  const { ended } = await scene.held(client, { ...options, ...isFrozen && { sessionTimeout: 6000 } })
  const work = async (): Promise<void> => {
    scene.release()
    await scene.fill(['d'])
    await until(() => scene.done.includes('d'))
    if (way !== 'reader') await untilBroker(async () => await scene.committed() === 4)
  }
  return {
    work: async () => await Promise.race([ended, work()]),
    read: async () => {
      const sent = await valuesIn(address, `${name}-out`)
      // A member that has lost its session gets its message again.
      return isFrozen && way !== 'transactional' ? [...new Set(sent)] : sent
    },
    expected: [...abc, 'd']
  }
}

/** Makes a call with `a` before the trouble, and with `b` and `c` in it. */
const storing = <C>(call: Call<C>, read: (stage: Stage<C>) => Promise<string[]>): Cell<C> => async stage => {
  const { name, client } = stage
  await call(preparer(stage), name, 'a')
  return {
    work: async () => {
      for (const value of ['b', 'c']) await call(client, name, value)
    },
    read: async () => {
      await untilBroker(async () => (await read(stage)).includes('c'))
      return await read(stage)
    },
    expected: abc
  }
}
const sending = (call: Call<RingMQ>): Cell => storing(call, async ({ address, name }) => await valuesIn(address, name))

/** Makes one call in the trouble, and compares its result. */
function asking<C, T> (
  prepare: (client: C, name: string) => Promise<T>,
  ask: (stage: Stage<C>, prepared: T) => Promise<unknown>,
  expected: unknown
): Cell<C> {
  return async stage => {
    const prepared = await prepare(preparer(stage), stage.name)
    let result: unknown
    return { work: async () => (result = await ask(stage, prepared)), read: () => result, expected }
  }
}

/** Triggers a schedule in the trouble, and counts its runs. */
function triggering<C> (set: Call<C>, trigger: Call<C>, runs: (stage: Stage<C>) => Promise<unknown[]>): Cell<C> {
  return async stage => {
    await set(preparer(stage), stage.name, 'a')
    return {
      work: () => trigger(stage.client, stage.name, 'a'),
      read: async () => (await runs(stage)).length,
      expected: 1
    }
  }
}

const withMessage = (client: RingMQ, topic: string) => client.producer().send({ topic, value: 'a' })
const withJob = (queue: JobQueue, tube: string) => queue.put(tube, 'a', { ttr, keep: ttr })

export const messageCells: Readonly<Record<string, Cell>> = {
  ...Object.fromEntries(allWays.map(way => [way, consuming(way)])),
  'transactional with KIP-848': consuming('transactional', { groupProtocol: 'consumer' }),
  'a consumer that stops': async ({ t, address, name, client }) => {
    const scene = new Scene(t, address, name, 'forEach')
    const { close } = await scene.held(client, {}, false)
    return {
      work: () => Promise.all([close(), scene.release()]),
      read: async () => [await scene.committed(), await scene.members()],
      expected: [2, 0]
    }
  },
  'a consumer that waits to join': async ({ t, address, name, client }) => {
    const scene = new Scene(t, address, name, 'forEach')
    const { close } = await scene.held(scene.observer, {}, false)
    scene.start(client, { rebalanceTimeout: '10m' }, false)
    await untilBroker(async () => await scene.members() === 2)
    return {
      work: () => Promise.all([close(), scene.release(), until(() => scene.done.includes('c'))]),
      read: () => scene.done,
      expected: abc
    }
  },
  table: async ({ name, client, observer }) => {
    await createCompacted(observer, name)
    const { table } = await loaded(client, name)
    await table.set('key', 'a')
    return { work: () => table.set('key', 'b'), read: () => table.get('key'), expected: 'b' }
  },

  send: sending((client, topic, value) => client.producer().send({ topic, value })),
  'ordered send': sending((client, topic, value) => client.orderedProducer().send({ topic, value, messageGroup: 'g' })),
  'delayed send': sending((client, topic, value) => client.producer().send({ topic, value, delay: 0 })),
  transaction: sending((client, topic, value) => client.producer().transaction(tx => tx.send({ topic, value }))),
  'half message': sending((client, topic, value) =>
    client.halfMessageProducer({ group: topic, topics: [topic], listener, onError: () => {} })
      .sendTransactional({ topic, value })
  ),
  'cancel of a delayed message': asking(
    (client, topic) => client.producer().send({ topic, value: 'a', delay: '1h' }),
    async ({ client }, { id }) => (await client.delayedProducer().cancel(id!)).state,
    'cancelled'
  ),
  'trigger of a scheduled message': triggering(
    (client, topic) => client.delayedProducer().setSchedule(topic, { topic, value: 'a' }, rarely),
    (client, topic) => client.delayedProducer().triggerSchedule({ topic, name: topic }),
    ({ address, name }) => valuesIn(address, name)
  ),
  fetch: asking(
    withMessage,
    async ({ client, name }) => (await client.reader({ topic: name }).fetch({ partition: 0, offset: 0 })).nextOffset,
    1
  ),
  getTopicInfo: asking(withMessage, async ({ client, name }) => (await client.admin().getTopicInfo(name)).replicas, 1),
  ensureTopic: asking(withMessage, ({ client, name }) => client.admin().ensureTopic({ name }), false),
  getGroupConfig: asking(withMessage, ({ client, name }) => client.admin().getGroupConfig(name), {})
}

/** A task runs `before` jobs when the trouble begins, and gets ten more one by one, so that its slots keep changing. */
const working = (before: number): Cell<JobQueue> => async ({ name, client, observer }) => {
  const began = Promise.withResolvers<void>()
  const attempts: number[] = []
  const put = async (): Promise<number> => await observer.put(name, '', { ttr })
  await Promise.all(Array.from({ length: before }, put))
  new Task(client, {
    topic: name,
    concurrency: 10,
    onError: () => {},
    handler: async (_value, { job }) => {
      const count = attempts.push(job.attempts)
      await began.promise
      await sleep(count % 5 * 50)
    }
  }).start()
  await client.stats(name)
  await until(() => attempts.length === before)
  return {
    work: async () => {
      began.resolve()
      for (let i = 0; i < 10; i++) await Promise.all([put(), sleep(50)])
      await until(() => attempts.length >= before + 10, 'no job is stranded')
      await untilBroker(async () => (await observer.stats(name)).reserved === 0)
    },
    read: () => attempts,
    expected: Array(before + 10).fill(1)
  }
}

const putting = (call: Call<JobQueue>): Cell<JobQueue> =>
  storing(call, async ({ observer, name }) => (await observer.peekBatch(name, 'ready', 9)).map(job => String(job.body)))

/** Makes a call about a job that the client holds. */
const holding = (call: (queue: JobQueue, job: Job) => Promise<void>, state: string): Cell<JobQueue> => async stage => {
  const { name, client, observer } = stage
  const id = await withJob(observer, name)
  const job = (await client.reserve(name))!
  await client.touch(job)
  return {
    work: async () => await call(client, job),
    read: async () => (await observer.peek(id))?.state ?? (await observer.status(id)).state,
    expected: state
  }
}

const ordering = ({ first, second, isInOrder }: RelatedCalls): Cell<JobQueue> => async stage => {
  const { name, client, observer } = stage
  await first(preparer(stage), `${name}-before`)
  return {
    work: () => Promise.all([first(client, name), sleep(300).then(() => second(client, name))]),
    read: () => isInOrder(observer, name),
    expected: true
  }
}

export const jobCells: Readonly<Record<string, Cell<JobQueue>>> = {
  'an idle task': working(0),
  'a busy task': working(5),
  'a task that stops': async ({ name, client, observer }) => {
    const task = new Task(client, { topic: name, handler: () => {}, onError: () => {} })
    task.start()
    await observer.waitFor(await task.put(1, { keep: ttr }))
    return {
      work: async () => {
        await observer.put(name, '', { ttr })
        await sleep(300)
        await task.close()
      },
      read: () => untilBroker(async () => (await observer.stats(name)).reserved === 0).then(() => 'not stranded'),
      expected: 'not stranded'
    }
  },
  put: putting((queue, tube, body) => queue.put(tube, body)),
  flow: putting((queue, topic, body) => queue.putFlow({ topic, body: 'root', children: [{ topic, body }] })),
  reserve: asking(withJob, async ({ client, name }) => (await client.reserve(name))?.attempts, 1),
  'a reserve that another one joins': asking(withJob, async ({ client, name }) => {
    const jobs = await Promise.all([client.reserve(name), sleep(300).then(() => client.reserve(name, { timeout: 0 }))])
    return jobs.map(job => job?.attempts)
  }, [1, undefined]),
  cancel: asking(withJob, ({ client }, id) => client.cancel(id), true),
  waitFor: asking(withJob, async ({ client, observer }, id) => {
    const [{ state }] = await Promise.all([client.waitFor(id), sleep(300).then(() => observer.cancel(id))])
    return state
  }, 'cancelled'),
  'trigger of a scheduled job': triggering(
    (queue, topic, body) => queue.setSchedule(topic, { topic, body }, rarely),
    (queue, name) => queue.triggerSchedule(name),
    ({ observer, name }) => observer.peekBatch(name, 'ready', 9)
  ),
  touch: holding((queue, job) => queue.touch(job), 'reserved'),
  complete: holding((queue, job) => queue.complete(job, 'result'), 'done'),
  release: holding((queue, job) => queue.release(job), 'ready'),
  'bury and kick': holding((queue, job) => queue.bury(job).then(() => queue.kick(job.id)), 'ready'),
  ...Object.fromEntries(Object.entries(relatedCalls).map(([pair, calls]) => [pair, ordering(calls)]))
}
