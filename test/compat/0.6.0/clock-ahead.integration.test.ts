/**
 * A program written against 97297724, whose broker starts after a run with a clock that was a day ahead. It passes with
 * the release's sources, and must go on compiling and passing as it stands: do not adapt it to a change.
 */
import t from 'tap'
import { RingMQ } from '../../../src/client/index.ts'
import { Task } from '../../../src/jobs/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { until } from '../../support/until.ts'

const [hourMs, dayMs] = [3_600_000, 86_400_000]
const topic = 'reminders'

const dataDir = await temporaryFolder(t)

/** Runs a program against a broker whose clock is `aheadMs` ahead. */
async function run<T> (aheadMs: number, program: (client: RingMQ) => Promise<T>): Promise<T> {
  const preload = encodeURIComponent(`const { now } = Date; Date.now = () => now() + ${aheadMs}`)
  const env = { NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --import data:text/javascript,${preload}` }
  const broker = await BrokerProcess.start({ dataDir, env, flags: ['--threads', '1', '--jobs-port', '0'] })
  const client = new RingMQ({ brokers: broker.address })
  try {
    return await program(client)
  } finally {
    await client.close()
    await broker.signal('SIGTERM')
  }
}

t.test('stored delays and schedules, durations and timestamps go on from the last run', async t => {
  const stored = await run(dayMs, async client => {
    await client.admin().createTopic({ name: topic, partitions: 1, config: { 'message.timestamp.type': 'LogAppendTime' } })
    await new Task(client.jobs(), { topic: 'reports' }).setSchedule('often', 'x', { every: '1s', overlap: 'allow' })
    return await client.delayedProducer().produceDelayedAfter({ topic, value: 'stored' }, 2000)
  })
  await run(0, async client => {
    const [delayed, jobs] = [client.delayedProducer(), client.jobs()]
    const nextTickMs = async (): Promise<number> => (await jobs.listSchedules())[0]!.nextTickMs
    const firstMs = await nextTickMs()
    const fresh = await delayed.produceDelayedAfter({ topic, value: 'fresh' }, 1000)
    for (const { id } of [stored, fresh]) {
      await until(async () => (await delayed.query(id)).state === 'delivered', 'the delivery')
    }
    await new Task(jobs, { topic: 'reports' }).setSchedule('often', 'x', { every: '1s', overlap: 'allow' })
    await until(async () => await nextTickMs() > firstMs, 'a tick')
    const { messages } = await client.reader({ topic }).fetch({ partition: 0, offset: 0 })
    t.ok(messages.at(-1)!.timestamp > Date.now() + dayMs - hourMs, 'timestamps do not go back')
  })
})
