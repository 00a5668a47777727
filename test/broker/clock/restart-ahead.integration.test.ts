/** A broker starts after a run with a clock that was a day ahead. */
import t from 'tap'
import { RingMQ } from '../../../src/client/index.ts'
import { Task } from '../../../src/jobs/index.ts'
import { temporaryFolder } from '../kit.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { until } from '../../support/until.ts'

const [hourMs, dayMs] = [3_600_000, 86_400_000]
const topic = 'reminders'

/** Runs a program against a broker whose clock is `aheadMs` ahead. */
async function run<T> (
  dataDir: string,
  aheadMs: number,
  program: (client: RingMQ, address: string) => Promise<T>
): Promise<T> {
  const preload = encodeURIComponent(`const { now } = Date; Date.now = () => now() + ${aheadMs}`)
  const env = { NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --import data:text/javascript,${preload}` }
  const broker = await BrokerProcess.start({
    dataDir,
    env,
    flags: ['--threads', '1', '--jobs-port', '0', '--http-console', 'on']
  })
  const client = new RingMQ({ brokers: broker.address })
  try {
    return await program(client, broker.address)
  } finally {
    await client.close()
    await broker.signal('SIGTERM')
  }
}

t.test('stored delays and schedules, durations and timestamps go on from the last run', async t => {
  const dataDir = await temporaryFolder(t)
  const stored = await run(dataDir, dayMs, async client => {
    await client.admin().createTopic({
      name: topic,
      partitions: 1,
      config: { 'message.timestamp.type': 'LogAppendTime' }
    })
    await new Task(client.jobs(), { topic: 'reports' }).setSchedule('often', 'x', { every: '1s', overlap: 'allow' })
    return await client.delayedProducer().produceDelayedAfter({ topic, value: 'stored' }, 2000)
  })
  await run(dataDir, 0, async client => {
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

t.test('dates and schedules go by the right clock, also after another restart', async t => {
  const dataDir = await temporaryFolder(t)
  await run(dataDir, dayMs, async client => await client.admin().createTopic({ name: topic }))
  const due = new Date(Date.now() + hourMs)
  const ids = await run(dataDir, 0, async client => {
    const delayed = client.delayedProducer()
    const dated = await delayed.produceDelayedAt({ topic, value: 'dated' }, due)
    const moved = await delayed.produceDelayedAfter({ topic, value: 'moved' }, hourMs)
    await delayed.reschedule(moved.id, due)
    await new Task(client.jobs(), { topic: 'reports' }).setSchedule('hourly', 'x', { cron: '0 * * * *' })
    return [dated.id, moved.id]
  })
  await run(dataDir, 0, async (client, address) => {
    const delayed = client.delayedProducer()
    const soon = new Date(Date.now() + 1000)
    const { id } = await delayed.produceDelayedAt({ topic, value: 'soon' }, soon)
    await until(async () => (await delayed.query(id)).state === 'delivered', 'the delivery')
    t.ok(Date.now() >= soon.getTime(), 'it is not early')
    for (const id of ids) t.match(await delayed.query(id), { state: 'waiting', due })
    await fetch(`http://${address}/api/v1/topics/${topic}/delayed/${ids[0]}`, {
      method: 'PATCH',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ delay: hourMs / 2 })
    })
    const moved = await delayed.query(ids[0]!)
    t.ok(moved.due!.getTime() < due.getTime(), 'the HTTP API counts a delay from the right date')
    await new Task(client.jobs(), { topic: 'dated' }).put('x', { delay: due })
    t.match(await client.jobs().stats('dated'), { ready: 0, delayed: 1 })
    const [schedule] = await client.jobs().listSchedules()
    t.ok(schedule!.nextTickMs <= Date.now() + hourMs, 'the next run is within an hour')
  })
})
