/**
 * `npm run trial stops -- [--count 200]` interrupts each kind of worker that often in each of three ways: by a graceful
 * stop, by a `close` that times out, and by the handler's own `timeout`, which a plain consumer lacks. A handler is
 * running each time. When their `cutoff` fires, handlers take turns to return, to throw, or to ignore it.
 *
 * No message or job is lost. A graceful stop cuts no handler off, and repeats no work. A transactional consumer repeats
 * none in any case.
 */
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { RingMQ, startBroker } from '../../../src/index.ts'
import { type Kind, outputOf, type WorkerOptions, workers } from './workers.ts'

const events = ['graceful stops', 'timeouts of close', 'timeouts of the handler'] as const
const reactions = ['return', 'throw', 'ignore'] as const
/** Each round adds this many messages, and interrupts the first, second or third handler that starts. */
const messagesEach = 3
const workMs = 2
const waitMsMax = 120_000

process.removeAllListeners('warning') // a retrying consumer reports each timeout
const count = Number(parseArgs({ options: { count: { type: 'string', default: '200' } } }).values.count)
await using broker = await startBroker({ dataDir: 'memory', port: 0, loggingLevel: 'fatal' })
const connect = (): RingMQ => new RingMQ({ brokers: broker.address })
await using observer = connect()

async function becomesTrue (isMet: () => boolean | Promise<boolean>, pollMs: number): Promise<boolean> {
  const endMs = performance.now() + waitMsMax
  while (!await isMet()) if (await sleep(pollMs, performance.now()) > endMs) return false
  return true
}

async function runCell (kind: Kind, event: typeof events[number]): Promise<void> {
  const name = `${kind}-${events.indexOf(event)}`
  const isGraceful = event === 'graceful stops'
  const finished: number[] = []
  let [sent, cutOff, startsLeft, round] = [0, 0, 0, 0]

  async function send (): Promise<void> {
    const values = Array.from({ length: messagesEach }, () => String(sent++))
    await (kind === 'task'
      ? observer.jobs().putBatch(values.map(body => ({ topic: name, body })))
      : observer.producer().sendBatch(values.map(value => ({ topic: name, key: value, value }))))
  }

  let interrupted = Promise.withResolvers<void>()
  const work: WorkerOptions['work'] = async (id, cutoff) => {
    const reaction = reactions[Math.floor(round / messagesEach) % reactions.length]
    if (--startsLeft === 0) {
      if (event !== 'timeouts of the handler') interrupted.resolve()
      if (!isGraceful && !cutoff.aborted) await once(cutoff, 'abort')
      if (event === 'timeouts of the handler') interrupted.resolve()
    }
    await (cutoff.aborted && reaction !== 'ignore' ? undefined : sleep(workMs))
    if (cutoff.aborted) cutOff++
    if (reaction === 'throw') cutoff.throwIfAborted()
    if (reaction === 'return' && cutoff.aborted) return false
    finished.push(id)
    return true
  }

  const done = async (): Promise<number[]> =>
    kind === 'transactional'
      ? await Array.fromAsync(observer.reader({ topic: outputOf(name), until: 'end' }), ({ value }) => Number(value))
      : finished

  if (kind !== 'task') {
    for (const topic of [name, outputOf(name)]) {
      await observer.admin().createTopic({ name: topic })
    }
  }
  for (; round < count; round++) {
    await send()
    startsLeft = 1 + round % messagesEach
    interrupted = Promise.withResolvers()
    const client = connect()
    const ended = workers[kind](client, { name, work, timeout: event === events[2] ? '200ms' : undefined })
    const watchdog = setTimeout(interrupted.reject, waitMsMax, new Error(`${name} has stalled in round ${round}`))
    ended.catch(interrupted.reject)
    await interrupted.promise.finally(() => clearTimeout(watchdog))
    // A handler that has timed out ends before the stop, which would excuse it.
    if (event === 'timeouts of the handler') await sleep(10 * workMs)
    await Promise.all([client.close(event === 'timeouts of close' ? { timeout: 0 } : {}), ended])
  }

  await send()
  const client = connect()
  const ended = workers[kind](client, { name, work, timeout: undefined })
  await becomesTrue(async () => new Set(await done()).size === sent, 200)
  await Promise.all([client.close(), ended])
  const all = await done()
  const [lost, repeated] = [sent - new Set(all).size, all.length - new Set(all).size]
  const mayRepeat = !isGraceful && kind !== 'transactional'
  const isRight = lost === 0 && (mayRepeat || repeated === 0) && (isGraceful ? cutOff === 0 : cutOff >= count)
  if (!isRight) process.exitCode = 1
  console.log(
    `${isRight ? 'ok' : 'not ok'}: ${kind}, ${count} ${event}: ${sent} sent, ${cutOff} handlers cut off, ` +
      `${lost} lost, ${repeated} repeated`
  )
}

await Promise.all((Object.keys(workers) as Kind[]).flatMap(kind => {
  const hasTimeout = kind !== 'each' && kind !== 'batches'
  return events.slice(0, hasTimeout ? 3 : 2).map(async event => await runCell(kind, event))
}))
