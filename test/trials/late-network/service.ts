/** A process of the trial. With one client, it puts and runs jobs, and sends and consumes messages. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import type { ConsumedMessage } from '../../../src/index.ts'
import type { Job } from '../../../src/jobs/index.ts'
import { machineMs, type Note } from './ledger.ts'
import { relatedCalls } from './related-calls.ts'

export interface ServiceOptions {
  readonly root: string
  readonly brokers: string
  /** Its client id, and the start of its tubes' names. */
  readonly name: string
  readonly group: 'classic' | 'consumer' | 'share'
}

/** Each order but `freeze` is answered by the note `settled`, once all its calls have ended. */
export type Order = 'freeze' | 'step' | 'close'

export const topic = 'events'
const putsInStep = 2
const sendsInStep = 20
const keyCount = 5
const handlerMsMax = 200
/** The time between two related calls, which is long enough for their retries to fall out of step. */
const gapMsMax = 300

async function serve ({ root, brokers, name, group }: ServiceOptions): Promise<void> {
  const built = async (file: string): Promise<unknown> => await import(pathToFileURL(join(root, 'dist', file)).href)
  const { RingMQ } = await built('index.js') as typeof import('../../../src/index.ts')
  const { Task } = await built('jobs/index.js') as typeof import('../../../src/jobs/index.ts')
  const client = new RingMQ({ brokers, clientId: name })
  const queue = client.jobs()
  const notes: Note[] = []
  const note = (one: Note): void => {
    if (notes.push(one) === 1) setTimeout(() => process.send!(notes.splice(0)), 50)
  }
  const failed = (call: string) => (error: unknown): void => note({ kind: 'failed', call, error: String(error) })
  const onError = (error: unknown): void => note({ kind: 'reported', error: String(error) })

  const run = async ({ id, attempts, body }: Job): Promise<void> => {
    note({ kind: 'started', job: JSON.parse(String(body)) as string, id, attempts, atMs: machineMs() })
    await sleep(id * 37 % handlerMsMax)
  }
  for (const tube of ['steady', 'brief']) {
    new Task(queue, {
      topic: `${name}-${tube}`,
      concurrency: 10,
      crashRetries: 1000,
      onError,
      handler: async (_value, { job }) => await run(job)
    }).start()
  }
  const options = { group, topics: [topic], onError }
  const consume = ({ value }: ConsumedMessage): void => note({ kind: 'consumed', group, message: String(value).trim() })
  const consuming = group === 'share'
    ? client.shareConsumer(options).run(consume, { concurrency: 100 })
    : client.consumer({ ...options, ...group === 'consumer' && { groupProtocol: group } }).forEach(consume)
  consuming.catch(failed('consume'))

  let [puts, sends, pairs] = [0, 0, 0]
  const put = async (job = `${name} ${puts++}`): Promise<void> =>
    note({ kind: 'put', job, id: await queue.put(`${name}-steady`, JSON.stringify(job), { ttr: '1h' }) })
  const send = async (): Promise<void> => {
    const key = `${name}-${sends % keyCount}`
    const message = `${key} ${sends++}`
    await client.producer().send({ topic, key, value: message.padEnd(100) })
    note({ kind: 'sent', message })
  }
  const callPair = async (): Promise<void> => {
    const all = Object.entries(relatedCalls)
    const [pair, { first, second }] = all[pairs % all.length]!
    const tube = `${name}-pair-${pairs++}`
    await Promise.all([first(queue, tube), sleep(pairs * 71 % gapMsMax).then(async () => await second(queue, tube))])
      .then(() => note({ kind: 'related', pair, tube }), failed(pair))
  }
  // A worker that comes and goes interrupts the claim that it shares with the task.
  const reserve = async (): Promise<void> => {
    const job = await queue.reserve(`${name}-steady`, { timeout: '100ms' })
    if (job !== undefined) await run(job).then(async () => await queue.delete(job))
  }
  const step = async (): Promise<unknown> =>
    await Promise.all([
      ...Array.from({ length: putsInStep }, async () => await put().catch(failed('put'))),
      ...Array.from({ length: sendsInStep }, async () => await send().catch(failed('send'))),
      reserve().catch(failed('reserve')),
      callPair()
    ])

  process.on('disconnect', () => process.exit()).on('message', async (order: Order) => {
    // A signal from outside could fall between the call of a handler and its look at the clock.
    if (order === 'freeze') return process.kill(process.pid, 'SIGSTOP')
    await (order === 'step' ? step() : client.close({ timeout: '30s' }))
    return note({ kind: 'settled' })
  })
  await queue.isPaused(name)
  note({ kind: 'settled' })
}

if (import.meta.main) await serve(JSON.parse(process.argv[2]!) as ServiceOptions)
