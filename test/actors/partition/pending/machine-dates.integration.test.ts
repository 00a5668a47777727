/** Dates and schedules that clients give while an estimate is ahead of the machine's clock go by that clock. */
import t from 'tap'
import { type JobScheduleTiming, timingOf } from '../../../../src/client/schedule-timing.ts'
import type { UnconfirmedJump } from '../../../../src/base/timing/dates.ts'
import { batchHeaderBytes, isControl, recordCountOf } from '../../../../src/protocol/record/record-batch.ts'
import { readRecords, type RecordInput } from '../../../../src/protocol/record/records.ts'
import { Jobs, setUp as setUpJobs } from '../jobs/kit.ts'
import type { PartitionClusterOptions, Replying } from '../replicated-kit.ts'
import { hourMs } from './clock-jumps.ts'
import { ask, later, put, record, setUp, values } from './kit.ts'

const minuteMs = 60_000
const marginMs = 1500

const at = (value: string, atMs: number, { headers = [] }: RecordInput = {}): RecordInput => ({
  value,
  headers: [{ key: 'ringmq-deliver-at', value: String(atMs) }, ...headers]
})
const set = (timing: JobScheduleTiming, tube = ''): object => ({
  kind: 'set-schedule',
  name: 'sweep',
  timing: timingOf(timing, tube === '' ? 'messages' : 'jobs'),
  template: {
    key: null,
    value: Buffer.from('run'),
    headers: [],
    tube,
    priority: 0,
    ttrMs: tube === '' ? 0 : 1000,
    jobKey: '',
    keepMs: 0
  }
})
const control = (action: string): object => ({ kind: 'control-schedule', name: 'sweep', tube: '', action })
const ticksAt = (node: Replying): number[] =>
  node.batches().filter(({ bytes }) => !isControl(bytes, 0))
    .flatMap(({ bytes }) => [...readRecords(bytes.subarray(batchHeaderBytes), recordCountOf(bytes, 0))])
    .flatMap(({ headers }) => headers.filter(({ key }) => key === 'ringmq-tick'))
    .map(({ value }) => Number(String(Buffer.from(value!))))

/** Returns brokers whose date is `leadMs` ahead of their machines' clocks, at one second past a minute of those. */
async function start (leadMs: number, more: PartitionClusterOptions = {}) {
  let isEstimate = false
  let backMs = 0
  const clockJump = (now: number): UnconfirmedJump | undefined => {
    if (!isEstimate) return undefined
    const dateMs = Math.floor(cluster.scheduler.clock.wallMs()) + leadMs
    return { dateMs, latestMs: dateMs, offsetMs: dateMs - now, leftMs: Infinity, leadMs: leadMs + backMs }
  }
  const options = { initial: [1], timing: { tickMs: 200 }, partition: { clockJump }, ...more }
  const { cluster, leader } = await (more.holdsJobs === true ? setUpJobs : setUp)(options)
  const { clock } = cluster.scheduler
  const startMs = Math.ceil(clock.wallMs() / minuteMs) * minuteMs
  const runTo = async (ms: number): Promise<void> => await cluster.run(startMs + ms - clock.wallMs())
  await runTo(1000)
  cluster.aheadMs = leadMs
  /** Begins the estimate, with machines' clocks that have gone back by `ms`. */
  const begin = (ms = 0): void => {
    backMs = ms
    isEstimate = true
  }
  /** Ends the estimate with clocks that are set forward by `ms`. */
  const end = (ms = 0): void => {
    isEstimate = false
    cluster.aheadMs = ms
  }
  return { cluster, site: new Jobs(cluster, leader), startMs, runTo, begin, end }
}
type Started = Awaited<ReturnType<typeof start>>

const events: Record<string, (started: Started) => unknown> = {
  'the estimate lasts': () => {},
  'the estimate ends': ({ end }) => end(),
  'the leader fails': async ({ site }) => await site.failOver(),
  'the broker restarts twice': async ({ site }) => {
    await site.restart()
    await site.restart()
  },
  'the estimate ends while the broker is down': async ({ site, end }) => {
    await site.leader.stop()
    end()
    site.leader.start()
  }
}

for (const [title, event] of Object.entries(events)) {
  const options = { initial: title === 'the leader fails' ? [1, 2, 3] : [1] }

  t.test(`a message comes at its date: ${title}`, async t => {
    const started = await start(24 * hourMs, options)
    const { cluster, site, startMs, runTo, begin } = started
    const dueMs = startMs + minuteMs
    const [old] = await put(cluster, site.leader, later('old', hourMs))
    begin()
    const [dated, moved] = await put(
      cluster,
      site.leader,
      at('dated', dueMs),
      later('moved', 30_000),
      at('replacing', dueMs, record(null, { replace: 'key' })),
      at('past', startMs),
      at('far', startMs + 24 * hourMs + 30_000)
    )
    for (const offset of [old!, moved!]) await site.call(ask('reschedule', offset, dueMs))
    t.equal((await site.call(ask('query', dated!))).messages[0].dueMs, dueMs)
    await runTo(5000)
    t.same(values(site.leader), ['past'])
    await event(started)
    await runTo(minuteMs - 1)
    t.same(values(site.leader), ['past'])
    t.same(
      [0, 1000].map(ms =>
        cluster.partitions.get(site.leader.member)!.measures.measureOverdueMs(dueMs + cluster.aheadMs - 2000 + ms)
      ),
      [0, 0]
    )
    await runTo(minuteMs + marginMs)
    t.same(values(site.leader), ['past', 'old', 'dated', 'moved', 'replacing'])
    t.ok(cluster.lateness.slice(-4).every(ms => ms < marginMs), 'the lead does not count as lateness')
    await site.done()
  })

  for (
    const [leadMs, timing] of [[24 * hourMs + 7000, { cron: '* * * * *' }], [hourMs + 7000, { every: '1m' }]] as const
  ) {
    t.test(`the schedule ${JSON.stringify(timing)} runs by the machine's clock: ${title}`, async t => {
      const started = await start(leadMs, options)
      const { cluster, site, startMs, runTo, begin } = started
      begin()
      t.equal((await site.call(set(timing))).schedules[0].nextTicks[0].atMs, startMs + minuteMs)
      await runTo(minuteMs + marginMs)
      await event(started)
      await runTo(2 * minuteMs - 1)
      t.same(ticksAt(site.leader), [startMs + minuteMs])
      await runTo(2 * minuteMs + marginMs)
      t.same(ticksAt(site.leader), [startMs + minuteMs, startMs + 2 * minuteMs])
      t.same(cluster.scheduleWarnings, [])
      await site.done()
    })
  }
}

t.test('a duration, and what was stored before the start, go by the estimate', async t => {
  const { cluster, site, startMs, runTo, begin } = await start(hourMs)
  const dueMs = startMs + hourMs + minuteMs
  await put(cluster, site.leader, at('old', dueMs))
  await site.call(set({ every: '1m' }))
  begin()
  await site.call(set({ every: '1m' }))
  await put(cluster, site.leader, later('duration', 30_000))
  await runTo(30_000)
  t.same(values(site.leader), [])
  await runTo(minuteMs + marginMs)
  t.same(values(site.leader).toSorted(), ['duration', 'old', 'run'])
  t.same(ticksAt(site.leader), [dueMs])
  await site.done()
})

t.test("an old schedule gets a new timing, a pause and a manual run: all go by the machine's clock", async t => {
  const { site, startMs, runTo, begin } = await start(hourMs)
  await site.call(set({ every: '1h' }))
  begin()
  await site.call(set({ every: '1m' }))
  t.match((await site.call(control('pause'))).schedules, [{ droppedTicks: 0 }])
  await runTo(minuteMs + marginMs)
  t.equal((await site.call(control('resume'))).schedules[0].nextTicks[0].atMs, startMs + 2 * minuteMs)
  await site.call(control('trigger'))
  await runTo(2 * minuteMs + marginMs)
  t.same(ticksAt(site.leader).map(ms => Math.floor((ms - startMs) / minuteMs)), [1, 2])
  await site.done()
})

t.test('a schedule of jobs waits for its unfinished run, and drops no tick because of the lead', async t => {
  const { site, startMs, runTo, begin } = await start(hourMs, { holdsJobs: true })
  begin()
  await site.call(set({ every: '1m', overlap: 'wait' }, 'reports'))
  await runTo(2 * minuteMs + marginMs)
  const { schedules } = await site.call({ kind: 'list-schedules', after: '', tube: '' })
  t.match(schedules, [{ lastTick: { atMs: startMs + minuteMs }, droppedTicks: 0 }])
  await site.done()
})

t.test('the clock was behind, and is set: a message comes at its date, and a schedule has missed no run', async t => {
  const behindMs = 26 * hourMs
  const { cluster, site, startMs, runTo, begin, end } = await start(24 * hourMs)
  begin()
  await put(cluster, site.leader, at('dated', startMs + behindMs + 30_000))
  await site.call(set({ every: '1m' }))
  await runTo(5000)
  end(behindMs)
  await runTo(30_000 - 1)
  t.same(values(site.leader), [])
  await runTo(minuteMs + marginMs)
  t.same(values(site.leader), ['dated', 'run'])
  t.same(ticksAt(site.leader), [startMs + behindMs + minuteMs])
  t.same(cluster.scheduleWarnings, [])
  await site.done()
})

t.test('a machine without a battery boots with an earlier date: its schedule goes on, and has missed no run', async t => {
  const { site, startMs, runTo, begin } = await start(24 * hourMs)
  begin()
  await site.call(set({ every: '1m' }))
  await runTo(minuteMs + marginMs)
  await site.leader.stop()
  begin(hourMs)
  site.leader.start()
  await runTo(2 * minuteMs + marginMs)
  t.same(ticksAt(site.leader), [startMs + minuteMs, startMs + 24 * hourMs + 2 * minuteMs])
  await site.done()
})

t.test('the due time of a duration can be given back as a date', async t => {
  const { cluster, site, runTo, begin } = await start(24 * hourMs)
  begin()
  const [offset] = await put(cluster, site.leader, later('snoozed', 10_000))
  const { dueMs } = (await site.call(ask('query', offset!))).messages[0]
  const range = { fromMs: dueMs, afterOffset: -1, untilMs: dueMs + 1, limit: 9 }
  t.match(await site.call({ kind: 'pending-list', ...range }), { messages: [{ dueMs }], nextDueMs: dueMs })
  await site.call(ask('reschedule', offset!, dueMs + 10_000))
  await runTo(20_000)
  t.same(values(site.leader), [])
  await runTo(21_000 + marginMs)
  t.same(values(site.leader), ['snoozed'])
  await site.done()
})
