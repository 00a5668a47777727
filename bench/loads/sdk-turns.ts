/**
 * The SDK of one checkout in a process of its own, for `bench/compare-sdk.ts`: each request of the parent is one turn
 * of work.
 */
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { RingMQ } from '../../src/index.ts'
import type { Task } from '../../src/jobs/index.ts'

export interface SdkTurns {
  readonly root: string
  readonly broker: string
  readonly work: keyof typeof works
  readonly topic: string
  readonly messages: number
  readonly valueBytes: number
}

/** µs a message, of CPU unless stated otherwise. */
export interface TurnCost {
  readonly inTurn: number
  /** With the pause before the turn, in which a process still reads what it has fetched ahead and collects garbage. */
  readonly withPause: number
  /** The turn's time on the clock, which is the inverse of its rate. */
  readonly elapsed: number
}

type Turn = () => Promise<unknown>

const callMessages = 100
const callers = 4
const concurrency = 50

function sending ({ messages, valueBytes }: SdkTurns, call: (values: readonly Buffer[]) => Promise<unknown>): Turn {
  const values = Array<Buffer>(callMessages).fill(Buffer.alloc(valueBytes, 'ringmq '))
  return async () =>
    await Promise.all(Array.from({ length: callers }, async () => {
      for (let sent = 0; sent < messages / callers; sent += callMessages) await call(values)
    }))
}

/**
 * @param consume  passes the number of messages to `took`, and awaits the result, which is a promise between two turns
 */
function reading (
  { messages }: SdkTurns,
  consume: (took: (count: number) => Promise<void> | undefined) => Promise<void>
): Turn {
  let [left, turn, pause] = [0, Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  consume(count => {
    if ((left -= count) > 0) return undefined
    turn.resolve()
    return pause.promise
  }).catch((error: unknown) => turn.reject(error))
  return async () => {
    left += messages
    pause.resolve()
    ;[turn, pause] = [Promise.withResolvers(), Promise.withResolvers()]
    await turn.promise
  }
}

function putting (client: RingMQ, { topic, messages, valueBytes }: SdkTurns, inFlight: number): Turn {
  const [queue, body] = [client.jobs(), Buffer.alloc(valueBytes, 'ringmq ')]
  return async () =>
    await Promise.all(Array.from({ length: inFlight }, async () => {
      for (let put = 0; put < messages; put += inFlight) await queue.put(topic, body)
    }))
}

/** A turn puts its jobs, and ends when a task has completed them. */
async function working (client: RingMQ, { root, topic, messages, valueBytes }: SdkTurns): Promise<Turn> {
  const jobs = await import(pathToFileURL(join(root, 'dist/jobs/index.js')).href) as { Task: typeof Task }
  const task = new jobs.Task<string>(client.jobs(), { topic: `${topic}-${process.pid}`, concurrency, handler () {} })
  const value = 'x'.repeat(valueBytes)
  let [left, turn] = [0, Promise.withResolvers<void>()]
  task.on('completed', () => {
    if (--left === 0) turn.resolve()
  })
  task.start()
  return async () => {
    ;[left, turn] = [messages, Promise.withResolvers()]
    await Promise.all([turn.promise, ...Array.from({ length: messages }, async () => await task.put(value))])
  }
}

const groupOf = ({ topic }: SdkTurns) => ({ group: `g${process.pid}`, topics: [topic], start: 'earliest' as const })
const consumerOf = (client: RingMQ, load: SdkTurns) => client.consumer(groupOf(load))

const works = {
  send: (client: RingMQ, load: SdkTurns, producer = client.producer()) =>
    sending(load, async values => await Promise.all(values.map(value => producer.send({ topic: load.topic, value })))),
  sendBatch: (client: RingMQ, load: SdkTurns, producer = client.producer()) =>
    sending(load, async values => await producer.sendBatch(values.map(value => ({ topic: load.topic, value })))),
  keyed: (client: RingMQ, load: SdkTurns, producer = client.producer(), keys = 0) =>
    sending(
      load,
      async values =>
        await producer.sendBatch(values.map(value => ({ topic: load.topic, key: `user-${keys++}`, value })))
    ),
  delayed: (client: RingMQ, load: SdkTurns, producer = client.producer(), keys = 0) =>
    sending(load, async values =>
      await Promise.all(values.map((value, index) => {
        const delayName = index % 2 === 0 ? undefined : `${process.pid}-${keys++}`
        return producer.send({ topic: `${load.topic}-${process.pid}`, value, delay: '1h', delayName })
      }))),
  puts: (client: RingMQ, load: SdkTurns) => putting(client, load, 100),
  'single-puts': (client: RingMQ, load: SdkTurns) => putting(client, load, 1),
  run: (client: RingMQ, load: SdkTurns) =>
    reading(load, async took => await consumerOf(client, load).run(messages => took(messages.length))),
  forEach: (client: RingMQ, load: SdkTurns) =>
    reading(load, async took => await consumerOf(client, load).forEach(() => took(1))),
  share: (client: RingMQ, load: SdkTurns) =>
    reading(load, async took => await client.shareConsumer(groupOf(load)).run(() => took(1), { concurrency })),
  retrying: (client: RingMQ, load: SdkTurns) =>
    reading(load, async took => await client.retryingConsumer(groupOf(load)).forEach(() => took(1))),
  tasks: working,
  loop: (client: RingMQ, load: SdkTurns) => reading(load, async took => {
    for await (const { value } of consumerOf(client, load)) {
      const pause = took(value === null ? 0 : 1)
      if (pause !== undefined) await pause
    }
  })
}

if (import.meta.main) {
  const load = JSON.parse(process.argv[2]!) as SdkTurns
  const sdk = await import(pathToFileURL(join(load.root, 'dist/index.js')).href) as { RingMQ: typeof RingMQ }
  const turn = await works[load.work](new sdk.RingMQ({ brokers: load.broker }), load)
  const spent = ({ user, system } = process.cpuUsage()): number => (user + system) / load.messages
  let paused = spent()
  process.on('disconnect', () => process.exit(0)).on('message', async () => {
    const before = spent()
    const startedMs = performance.now()
    await turn()
    const elapsed = (performance.now() - startedMs) * 1000 / load.messages
    const after = spent()
    process.send!({ inTurn: after - before, withPause: after - paused, elapsed } satisfies TurnCost)
    paused = after
  })
  process.send!('ready')
}
