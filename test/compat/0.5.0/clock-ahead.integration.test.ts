/**
 * A program written against b8a61d40, whose broker starts after a run with a clock that was a day ahead. It passes with
 * the release's sources, and must go on compiling and passing as it stands: do not adapt it to a change.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { RingMQ } from '../../../src/client/index.ts'
import { Task } from '../../../src/jobs/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { BrokerProcess } from '../../support/broker-process.ts'

const [hourMs, dayMs] = [3_600_000, 86_400_000]
const topic = 'reminders'

const dataDir = await temporaryFolder(t)

/** Runs a program against a broker whose clock is `aheadMs` ahead. */
async function run<T> (aheadMs: number, program: (client: RingMQ, address: string) => Promise<T>): Promise<T> {
  const preload = encodeURIComponent(`const { now } = Date; Date.now = () => now() + ${aheadMs}`)
  const env = { NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --import data:text/javascript,${preload}` }
  const broker = await BrokerProcess.start({ dataDir, env, flags: ['--threads', '1', '--jobs-port', '0', '--http-console', 'on'] })
  const client = new RingMQ({ brokers: broker.address })
  try {
    return await program(client, broker.address)
  } finally {
    await client.close()
    await broker.signal('SIGTERM')
  }
}

t.test('dates and schedules go by the right clock, also after another restart', async t => {
  await run(dayMs, async client => await client.admin().createTopic({ name: topic }))
  const due = new Date(Date.now() + hourMs)
  const ids = await run(0, async client => {
    const delayed = client.delayedProducer()
    const dated = await delayed.produceDelayedAt({ topic, value: 'dated' }, due)
    const moved = await delayed.produceDelayedAfter({ topic, value: 'moved' }, hourMs)
    await delayed.reschedule(moved.id, due)
    await new Task(client.jobs(), { topic: 'reports' }).setSchedule('hourly', 'x', { cron: '0 * * * *' })
    return [dated.id, moved.id]
  })
  await run(0, async (client, address) => {
    const delayed = client.delayedProducer()
    const soon = new Date(Date.now() + 1000)
    const { id } = await delayed.produceDelayedAt({ topic, value: 'soon' }, soon)
    while ((await delayed.query(id)).state !== 'delivered') await sleep(20)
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
