/** Schedules as programs use them, at a broker in virtual time. */
import t from 'tap'
import { parseAddress } from '../../../src/base/address.ts'
import { schedulesMax } from '../../../src/protocol/domain/schedules/timing.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { JobClient } from '../../../src/client/jobs/job-client.ts'
import { type JobScheduleTiming, timingOf } from '../../../src/client/schedule-timing.ts'
import { RingMQ, type ScheduleTiming } from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { runsIn } from './kit.ts'
import { runYear, zones } from './year.ts'

const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000]
const broker = await openBroker(t, { clock: 'manual' })
const client = new RingMQ({ brokers: [broker.address] })
const cluster = new Cluster({ brokers: [parseAddress(broker.address)!], timeoutMs: 60_000 })
t.teardown(async () => {
  cluster.close()
  await client.close()
})
const [delayed, admin, jobs] = [client.delayedProducer(), client.admin(), new JobClient(cluster)]

/** Moves the clock to the next midnight of UTC, and returns that moment. */
async function midnight (): Promise<number> {
  await broker.clock.advance(dayMs - broker.clock.now % dayMs)
  return broker.clock.now
}
const ticksIn = async (topic: string, fromMs: number, unitMs: number): Promise<number[]> =>
  (await runsIn(cluster, topic)).map(({ tickMs }) => (tickMs - fromMs) / unitMs)

t.test('a message comes at each tick, until its schedule is deleted', async t => {
  const startMs = await midnight()
  const message = { topic: 'reports', key: 'k', value: 'go', headers: { to: ['anna', 'ben'] } }
  const timing = { cron: '  0  9 * * sun-sat ', timeZone: 'Asia/Kolkata' }
  const tickMs = startMs + 3.5 * hourMs
  const set = await delayed.setSchedule('report', message, timing)
  t.match(set, { partition: 0, lastRun: null, timing: { cron: '0 9 * * SUN-SAT' } })
  t.same(set.nextRuns.map(({ at }) => at.getTime() - tickMs), [0, dayMs, 2 * dayMs])
  t.match(set.nextRuns[0]!.localTime, /^\d{4}-\d\d-\d\d 09:00:00\+05:30$/)

  await broker.clock.advance(3.5 * hourMs - 1)
  t.same(await runsIn(cluster, 'reports'), [])
  await broker.clock.advance(1)
  await delayed.setSchedule('report', { ...message, value: 'new' }, timing)
  await broker.clock.advance('1d')
  const runs = await runsIn(cluster, 'reports')
  t.same(runs.map(({ key, value, timestampMs }) => [key, value, timestampMs - tickMs]), [
    ['k', 'go', 0],
    ['k', 'new', dayMs]
  ])
  t.same(runs[0]!.headers, [['to', 'anna'], ['to', 'ben'], ['ringmq-schedule', 'report'], ['ringmq-tick', `${tickMs}`]])
  t.same((await delayed.listSchedules()).map(({ lastRun }) => lastRun), [{
    ...set.nextRuns[1],
    offset: runs[1]!.offset
  }])
  t.match(await delayed.stats({ topic: 'reports' }), { pending: 0, delivered: 0, nextDue: null }, 'no delayed message')

  t.equal(await delayed.deleteSchedule({ topic: 'reports', name: 'report' }), true)
  t.equal(await delayed.deleteSchedule({ topic: 'reports', name: 'report' }), false)
  await broker.clock.advance('2d')
  t.equal((await runsIn(cluster, 'reports')).length, 2)
  t.match(await delayed.stats({ topic: 'reports' }), { cancelled: 0 })
})

t.test('after an outage, the ticks in the window run, and older ones merge or are dropped', async t => {
  const startMs = await midnight()
  await delayed.setSchedule('a', { topic: 'once', value: null }, { cron: '* * * * *', window: '3m' })
  await delayed.setSchedule('a', { topic: 'skip', value: null }, { every: '1m', window: '3m', missed: 'skip' })
  await broker.clock.advance('10m')
  t.same(await ticksIn('once', startMs, minuteMs), [7, 8, 9, 10])
  t.same(await ticksIn('skip', startMs, minuteMs), [8, 9, 10])
  t.same((await delayed.listSchedules()).map(({ topic, droppedTicks }) => [topic, droppedTicks]), [
    ['once', 6],
    ['skip', 7]
  ])
  for (const topic of ['once', 'skip']) await admin.deleteTopic(topic)
  await admin.createTopic({ name: 'once' })
  t.same(await delayed.listSchedules(), [], 'schedules end with their topics')
})

t.test('added partitions and deduplication change nothing', async t => {
  const startMs = await midnight()
  await admin.createTopic({ name: 'beats', config: { 'ringmq.dedup': 'content' } })
  const message = { topic: 'beats', key: 'd', value: 'same' }
  await delayed.setSchedule('beat', message, { every: '20s' })
  await admin.addPartitions('beats', 4, { force: true })
  await delayed.setSchedule('beat', message, { every: '20s' })
  await delayed.setSchedule('other', { ...message, partition: 3 }, { cron: '@daily' })
  t.same((await delayed.listSchedules()).map(({ name, partition }) => [name, partition]), [['beat', 0], ['other', 3]])
  await broker.clock.advance('40s')
  t.same(await ticksIn('beats', startMs, 1000), [20, 40])
  t.equal(await delayed.deleteSchedule({ topic: 'beats', name: 'other', partition: 0 }), false)
  t.equal(await delayed.deleteSchedule({ topic: 'beats', name: 'other' }), true, 'all partitions are searched')
  await admin.deleteTopic('beats')
})

t.test('a schedule that cannot work is refused with its cause, and nothing is stored', async t => {
  await admin.createTopic({ name: 'table', config: { 'cleanup.policy': 'compact' } })
  const message = { topic: 'reports', value: 'go' }
  const refuses = async (timing: ScheduleTiming, code: string, text: RegExp, more = {}): Promise<void> => {
    await t.rejects(delayed.setSchedule('bad', { ...message, ...more }, timing), { code, message: text })
  }
  await refuses({ cron: '0 25 * * *' }, 'INVALID_REQUEST', /hour: 25/)
  await refuses({ cron: '@daily', timeZone: 'Europe/Berln' }, 'INVALID_REQUEST', /did you mean Europe\/Berlin/)
  await refuses({ every: 5 }, 'INVALID_REQUEST', /interval from 1s/)
  await refuses({ cron: '@daily', timezone: 'UTC' } as ScheduleTiming, 'INVALID_ARGUMENT', /did you mean timeZone/)
  await refuses({ every: '1m' }, 'INVALID_ARGUMENT', /0 to 0/, { partition: 1 })
  await refuses({ every: '1m' }, 'POLICY_VIOLATION', /cleanup.policy=compact/, { topic: 'table', key: 'k' })
  await refuses({ every: '1m' }, 'INVALID_RECORD', /ringmq-delay-ms/, { headers: { 'ringmq-delay-ms': '5' } })
  await admin.alterTopic('reports', { 'max.message.bytes': '1024' })
  await refuses({ every: '1m' }, 'MESSAGE_TOO_LARGE', /limit for this topic is 1024/, { value: 'x'.repeat(1000) })
  t.same(await delayed.listSchedules(), [])
})

const job = { tube: 'cleanup', body: Buffer.from('sweep'), priority: 7, ttrMs: 5000 }
const ofJobs = (timing: JobScheduleTiming): ReturnType<typeof timingOf> => timingOf(timing, 'jobs')

t.test('a tick puts no job while the last one is unfinished, unless it is buried or may overlap', async t => {
  await midnight()
  await jobs.schedules.set('sweep', { ...job, key: 'anna' }, ofJobs({ every: '1m', overlap: 'skip' }))
  const afterTick = async (): Promise<number[]> => {
    await broker.clock.advance('1m')
    return [(await jobs.tubes('cleanup'))[0]!.ready, (await jobs.schedules.list())[0]!.droppedTicks]
  }
  t.same([await afterTick(), await afterTick()], [[1, 0], [1, 1]])
  const [run] = await jobs.reserve(['cleanup'], { token: 1 })
  t.match(run, { ...job, key: 'anna' })
  t.equal((await jobs.schedules.list())[0]!.lastRun!.jobId, run!.id)
  t.same(await afterTick(), [0, 2], 'reserved')
  await jobs.finish([{ id: run!.id, token: 1, to: 'buried' }])
  t.same(await afterTick(), [1, 2], 'buried')
  await jobs.schedules.set('sweep', job, ofJobs({ every: '1m', overlap: 'allow' }))
  t.same(await afterTick(), [2, 2], 'allowed')
  await jobs.put([{ ...job, delayMs: 0, uniqueId: `sweep@${broker.clock.now + minuteMs}` }])
  t.same(await afterTick(), [3, 3], "the run's idempotency key is taken")

  t.equal(await jobs.schedules.delete('sweep', 'other'), false)
  t.equal(await jobs.schedules.delete('sweep'), true)
  await broker.clock.advance('1m')
  t.equal((await jobs.tubes('cleanup'))[0]!.ready, 3)
})

t.test('a list has each of many tubes that share a name', async t => {
  const tubes = Array.from({ length: 250 }, (_, number) => `tenant-${1000 + number}`)
  await Promise.all(
    tubes.map(async tube => await jobs.schedules.set('daily', { ...job, tube }, ofJobs({ every: '1d' })))
  )
  t.same((await jobs.schedules.list()).map(({ tube }) => tube), tubes)
  await Promise.all(tubes.map(async tube => await jobs.schedules.delete('daily', tube)))
})

t.test('a schedule of messages is paused, triggered and resumed', async t => {
  const [startMs, name] = [await midnight(), { topic: 'pauses', name: 'beat' }]
  await delayed.setSchedule('beat', { topic: 'pauses', value: 'go' }, { every: '1m', window: '1h' })
  await delayed.pauseSchedule(name)
  await broker.clock.advance('150s')
  const [sent] = await delayed.triggerSchedule(name)
  t.match(await delayed.getSchedule(name), {
    isPaused: true,
    value: Buffer.from('go'),
    lastRun: { offset: sent!.offset }
  })
  await delayed.resumeSchedule(name)
  await broker.clock.advance('1m')
  t.same(await ticksIn('pauses', startMs, minuteMs), [2.5, 3])
  t.equal((await runsIn(cluster, 'pauses'))[0]!.offset, sent!.offset)
  await delayed.deleteSchedule(name)
  await t.rejects(delayed.pauseSchedule(name), { code: 'NOT_FOUND' })
})

t.test('the number of schedules is limited, and a list has all its pages', async t => {
  const set = async (name: string): Promise<unknown> =>
    await jobs.schedules.set(name, { ...job, tube: name.at(-1)! }, ofJobs({ every: '1d' }))
  const names = Array.from({ length: schedulesMax }, (_, number) => `s${schedulesMax + number}`)
  await Promise.all(names.map(set))
  await t.rejects(set('more'), { code: 'POLICY_VIOLATION', message: /at most 10000 schedules/ })
  await t.resolves(set(names[0]!), 'an existing one can still be set')
  const listed = await jobs.schedules.list('7')
  t.equal(listed.map(({ name }) => name).join(), names.filter(name => name.endsWith('7')).join())
})

t.test('cron runs as calculated through the clock changes of spring; `npm run trial cron` runs a year', async t => {
  const { ticks, problems } = await runYear({ zones: zones.slice(0, 3), from: [3, 24], days: 15, stepMs: 43_200_000 })
  t.same(problems, [])
  t.ok(ticks > 1000)
})
