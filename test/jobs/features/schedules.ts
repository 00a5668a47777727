/** The conformance tests of schedules. */
import type { Timing } from '../../../src/protocol/domain/schedules/timing.ts'
import { type JobScheduleTiming, timingOf } from '../../../src/client/schedule-timing.ts'
import type { NewSchedule, JobScheduleInfo } from '../../../src/jobs/storage/storage-features.ts'
import { until } from '../../support/until.ts'
import { newJob } from '../kit.ts'
import {
  bodiesOf,
  bodyOf,
  type Check,
  deleted,
  end,
  type FeatureSubject,
  type FullStorage,
  hourMs,
  resultOf,
  take,
  takeSoon
} from './kit.ts'

const scheduleOf = (name: string, timing: Timing, more: Partial<NewSchedule['job']> = {}): NewSchedule => ({
  name,
  timing,
  job: { topic: 'a', ...bodyOf(name), priority: 7, ttrMs: 100 * hourMs, ...more }
})

/** Ticks each hour, first in half an hour, so that a clock that runs during the test passes no tick by itself. */
async function hourly (subject: FeatureSubject, more: JobScheduleTiming = {}): Promise<Timing> {
  const offset = Math.round(await subject.wallMs() + hourMs / 2) % hourMs
  return timingOf({ every: '1h', offset, window: '1h', overlap: 'skip', ...more }, 'jobs')
}

/** Advances by whole hours, and returns the schedules when all have stepped over them. */
async function passHours (storage: FullStorage, subject: FeatureSubject, hours: number): Promise<JobScheduleInfo[]> {
  await subject.advance(hours * hourMs)
  const nowMs = await subject.wallMs()
  let schedules: JobScheduleInfo[] = []
  await until(async () => {
    await storage.sweep(['a', 'b', 'c'])
    schedules = await storage.listSchedules()
    return schedules.every(({ nextTickMs }) => nextTickMs > nowMs)
  }, 'the schedules have ticked')
  return schedules.sort((a, b) => a.name.localeCompare(b.name))
}

export function schedules (check: Check): void {
  check('each tick puts one job, however many connections sweep', async (t, storage, subject) => {
    const connections = [storage, await subject.connect(), await subject.connect()]
    const timing = await hourly(subject, { overlap: 'allow' })
    await storage.setSchedule(scheduleOf('report', timing, { keepMs: hourMs }))
    const [{ nextTickMs }] = await storage.listSchedules() as [JobScheduleInfo]
    t.strictSame(await storage.listSchedules(), [{ name: 'report', topic: 'a', timing, nextTickMs, droppedTicks: 0 }])
    t.strictSame([await take(storage, 'a'), await storage.counts()], [[], new Map()])
    t.ok(storage.canWait || await storage.sweep(['a']) <= hourMs, 'the sweep says when')
    await subject.advance(hourMs)
    await Promise.all([...connections, ...connections].map(async other => await other.sweep(['a'])))
    const [job] = await takeSoon(storage, 'a')
    t.match(job, { ...bodyOf('report'), priority: 7, ttrMs: 100 * hourMs, keepsResult: true })
    t.strictSame(job!.schedule, { name: 'report', tickMs: nextTickMs })
    t.strictSame(await take(storage, 'a'), [])
    t.strictSame(await storage.put([newJob('a', { uniqueId: `report@${nextTickMs}` })]), [job!.id])

    await storage.put([
      newJob('a', { ...bodyOf('by hand'), ttrMs: 100 * hourMs, uniqueId: `report@${nextTickMs + hourMs}` })
    ])
    await passHours(storage, subject, 1)
    const taken = await take(storage, 'a', 9)
    t.strictSame(bodiesOf(taken), ['by hand'], 'a tick whose unique id is taken puts nothing')
    t.equal(taken[0]!.schedule, undefined)
    await passHours(storage, subject, 1)
    t.strictSame([await storage.deleteSchedule('report'), await storage.deleteSchedule('report')], [true, false])
    t.strictSame(await passHours(storage, subject, 1), [])
    t.equal((await take(storage, 'a', 9)).length, 1, 'the last run stays, and no other follows')
  })

  check('setting a schedule again neither drops nor doubles a tick', async (t, storage, subject) => {
    const timing = await hourly(subject, { overlap: 'allow' })
    await storage.setSchedule(scheduleOf('report', timing))
    if (subject.isPersistent) await storage.close()
    const next = await subject.connect() as FullStorage
    await subject.advance(hourMs)
    await next.setSchedule(scheduleOf('report', timing))
    await takeSoon(next, 'a')
    await next.setSchedule(scheduleOf('report', timing, bodyOf('changed')))
    t.strictSame(await take(next, ['a', 'b']), [])
    t.match(await passHours(next, subject, 1), { length: 1, 0: { topic: 'a' } })
    t.strictSame(bodiesOf(await take(next, ['a', 'b'], 9)), ['changed'])

    await next.setSchedule(scheduleOf('report', timingOf({ cron: '0 9 1 1 *', timeZone: 'Asia/Tokyo' }, 'jobs')))
    const [{ nextTickMs }] = await next.listSchedules() as [JobScheduleInfo]
    t.match(new Date(nextTickMs).toISOString(), /-01-01T00:00:00.000Z$/)
  })

  check('a tick is dropped while the last run goes on, but not after its burial', async (t, storage, subject) => {
    await storage.setSchedule(scheduleOf('report', await hourly(subject)))
    await passHours(storage, subject, 1)
    t.match(await passHours(storage, subject, 1), [{ droppedTicks: 1 }], 'it is ready')
    const jobs = await take(storage, 'a', 9)
    t.equal(jobs.length, 1)
    t.match(await passHours(storage, subject, 1), [{ droppedTicks: 2 }], 'it is reserved')
    await end(storage, jobs[0], { to: 'buried' })
    await passHours(storage, subject, 1)
    await end(storage, (await take(storage, 'a'))[0], deleted)
    t.match(await passHours(storage, subject, 1), [{ droppedTicks: 2 }])
    t.equal((await take(storage, 'a', 9)).length, 1)
  })

  check('a name belongs to its topic', async (t, storage, subject) => {
    const [name, timing] = [`daily|${crypto.randomUUID()}`, await hourly(subject, { overlap: 'allow' })]
    for (const topic of ['a', 'b', 'c', 'b']) {
      await storage.setSchedule(scheduleOf(name, timing, { topic, ...bodyOf(topic) }))
    }
    const ambiguous = { code: 'INVALID_ARGUMENT', message: /the option topic/ }
    await t.rejects(storage.deleteSchedule(name), ambiguous)
    await t.rejects(storage.findSchedule(name), ambiguous)
    await t.rejects(storage.setSchedulePaused(name, undefined, true), ambiguous)
    await t.rejects(storage.triggerSchedule(name), ambiguous)
    t.equal((await passHours(storage, subject, 1)).length, 3)
    const runs = await take(storage, ['a', 'b', 'c'], 9)
    t.strictSame(runs.map(job => `${job.topic}${job.body} ${job.schedule!.name}`).sort(), [
      `aa ${name}`,
      `bb ${name}`,
      `cc ${name}`
    ])
    for (const [topic, wasThere] of [['a', true], ['a', false], ['c', true]] as const) {
      t.equal(await storage.deleteSchedule(name, topic), wasThere)
    }
    await storage.setSchedule(scheduleOf(name, timing, { topic: 'b' }))
    t.match(await storage.listSchedules(), { length: 1, 0: { name, topic: 'b', lastRun: { jobId: Number } } })
    t.strictSame([await storage.deleteSchedule(name), await storage.listSchedules()], [true, []])
  })

  check(
    'the ticks of an outage run in turn, and one that falls due meanwhile is dropped',
    async (t, storage, subject) => {
      const schedule = scheduleOf('report', await hourly(subject, { window: '2h' }))
      await storage.setSchedule(schedule)
      const { nextTickMs } = (await storage.findSchedule('report'))!
      await subject.advance(5 * hourMs)
      for (const hours of [2, 3, 4]) {
        const [job] = await takeSoon(storage, 'a')
        t.equal(job!.schedule!.tickMs, nextTickMs + hours * hourMs)
        if (hours === 2) await subject.advance(hourMs)
        await storage.setSchedule(schedule)
        t.strictSame(await take(storage, 'a'), [])
        await end(storage, job, deleted)
      }
      t.strictSame(await take(storage, 'a'), [])
      t.match(await storage.listSchedules(), [{ droppedTicks: 3, nextTickMs: nextTickMs + 6 * hourMs }])
    }
  )

  check('the ticks of an outage wait for the run that it has interrupted', async (t, storage, subject) => {
    await storage.setSchedule(scheduleOf('report', await hourly(subject)))
    const [{ nextTickMs }] = await passHours(storage, subject, 1) as [JobScheduleInfo]
    await subject.advance(5 * hourMs)
    await until(async () => {
      await storage.sweep(['a'])
      return (await storage.findSchedule('report'))!.droppedTicks === 3
    }, 'the late ticks are dropped')
    for (const hours of [-1, 3, 4]) {
      const [job] = await takeSoon(storage, 'a')
      t.strictSame([job!.schedule!.tickMs, await take(storage, 'a')], [nextTickMs + hours * hourMs, []])
      await end(storage, job, deleted)
    }
  })

  check('schedules that wait their turn hold up no others', async (t, storage, subject) => {
    const timing = await hourly(subject)
    await Promise.all(
      Array.from({ length: 40 }, async (_, index) => await storage.setSchedule(scheduleOf(`waits ${index}`, timing)))
    )
    await subject.advance(2 * hourMs)
    await takeSoon(storage, 'a', 40)
    await storage.setSchedule(scheduleOf('other', { ...timing, offsetMs: (timing.offsetMs + 0.75 * hourMs) % hourMs }))
    await subject.advance(hourMs / 3)
    t.strictSame(bodiesOf(await takeSoon(storage, 'a')), ['other'])
  })

  check('an overdue tick runs although the timing changes', async (t, storage, subject) => {
    for (const timing of [{ every: '3650d' }, { cron: '0 9 29 2 *', timeZone: 'Asia/Tokyo' }] as const) {
      await storage.setSchedule(scheduleOf('report', await hourly(subject)))
      const { nextTickMs } = (await storage.findSchedule('report'))!
      await subject.advance(hourMs)
      await storage.setSchedule(scheduleOf('report', timingOf(timing, 'jobs')))
      const [job] = await takeSoon(storage, 'a')
      t.equal(job!.schedule!.tickMs, nextTickMs)
      await end(storage, job, deleted)
      t.match(await passHours(storage, subject, 1), [{ droppedTicks: 0, lastRun: { jobId: job!.id } }])
    }
  })

  check('each tick runs while programs keep setting the schedule', async (t, storage, subject) => {
    const [timing, other] = [await hourly(subject, { overlap: 'allow' }), await subject.connect()]
    await storage.setSchedule(scheduleOf('report', timing))
    const ticked = new AbortController()
    const setters = [1, 2, 3].map(async priority => {
      while (!ticked.signal.aborted) {
        await other.setSchedule!(scheduleOf('report', timing, { priority }))
        await new Promise(setImmediate)
      }
    })
    try {
      await subject.advance(2 * hourMs)
      t.equal(new Set((await takeSoon(storage, 'a', 2)).map(job => job.schedule!.tickMs)).size, 2)
    } finally {
      ticked.abort()
      await Promise.all(setters)
    }
  })

  check(
    'a paused schedule runs only when it is triggered, and stays paused when it is set',
    async (t, storage, subject) => {
      t.equal(await storage.setSchedulePaused('report', undefined, true), false)
      t.strictSame(
        [await storage.findSchedule('report'), await storage.triggerSchedule('report')],
        [undefined, undefined]
      )
      await storage.setSchedule(scheduleOf('report', timingOf({ every: '3650d' }, 'jobs')))
      t.equal(await storage.setSchedulePaused('report', undefined, true), true)
      const schedule = scheduleOf('report', await hourly(subject), bodyOf('{"id": 1541815603606036481}'))
      await storage.setSchedule(schedule)
      const [paused] = await passHours(storage, subject, 3)
      t.match([paused, await take(storage, 'a')], [{ isPaused: true, droppedTicks: 0 }, { length: 0 }])
      t.strictSame(await storage.findSchedule('report', 'a'), { ...paused, job: schedule.job })
      const ids = await Promise.all([1, 2, 3].map(async () => await storage.triggerSchedule('report')))
      const runs = await takeSoon(storage, 'a', 3)
      t.strictSame(new Set(runs.map(({ id }) => id)), new Set(ids))
      await storage.setSchedulePaused('report', 'a', false)
      const { isPaused: _, ...resumed } = paused!
      t.strictSame(await storage.listSchedules(), [{
        ...resumed,
        lastRun: { jobId: runs[2]!.id, tickMs: runs[2]!.schedule!.tickMs }
      }])
      await subject.advance(hourMs)
      t.strictSame(await take(storage, 'a'), [], 'a triggered job is the last run')
    }
  )

  check('a schedule puts a flow, which counts as running until it has failed', async (t, storage, subject) => {
    const child = { topic: 'a', ...bodyOf('part'), priority: 1, delayMs: 0, ttrMs: 100 * hourMs, parent: 1 }
    const flow = { descendants: [child], onChildFailure: 'fail' } as const
    const schedule = { ...scheduleOf('report', await hourly(subject)), flow }
    await storage.setSchedule(schedule)
    t.strictSame(await storage.findSchedule('report'), { ...(await storage.listSchedules())[0], ...schedule })
    await passHours(storage, subject, 1)
    t.match(await passHours(storage, subject, 1), [{ droppedTicks: 1 }])
    const jobs = await take(storage, 'a', 9)
    t.strictSame(bodiesOf(jobs), ['part'])
    await end(storage, jobs[0], { to: 'buried' })
    const [{ lastRun }] = await passHours(storage, subject, 1) as [JobScheduleInfo]
    await end(storage, (await take(storage, 'a'))[0], resultOf('done'))
    t.match(await takeSoon(storage, 'a'), [{
      id: lastRun!.jobId,
      schedule: { name: 'report', tickMs: lastRun!.tickMs }
    }])
    t.match(await storage.children(lastRun!.jobId), [{ result: Buffer.from('done') }])
  })

  check('all jobs of a run know it, and it lasts while any of them can run', async (t, storage, subject) => {
    const descendants = [2, 2, 4, 4].map(parent => ({ ...newJob('a', { ttrMs: 100 * hourMs }), parent }))
    const flow = { descendants, onChildFailure: 'fail' } as const
    await storage.setSchedule({ ...scheduleOf('report', await hourly(subject)), flow })
    const [{ lastRun }] = await passHours(storage, subject, 1) as [JobScheduleInfo]
    const [broken, grandchild, child] = await takeSoon(storage, 'a', 3)
    for (const job of [broken, grandchild, child, await storage.find(broken!.id)]) {
      t.strictSame(job!.schedule, { name: 'report', tickMs: lastRun!.tickMs })
    }
    t.match(child!.trace, /^{"traceparent":"00-[\da-f]{32}-[\da-f]{16}-01"}$/)
    t.equal(grandchild!.trace, child!.trace)

    await end(storage, broken, { to: 'buried' })
    for (const job of [child, grandchild]) {
      t.match(await passHours(storage, subject, 1), [{ lastRun }])
      await end(storage, job, deleted)
    }
    const [second] = await passHours(storage, subject, 1) as [JobScheduleInfo]
    const next = await takeSoon(storage, 'a', 3)
    t.not(next[0]!.trace, child!.trace)

    await storage.finish({ id: second.lastRun!.jobId, topic: 'a' }, undefined, deleted)
    t.match(await passHours(storage, subject, 1), [{ droppedTicks: 3 }], 'the children of a deleted root still run')
    for (const job of next) await end(storage, job, deleted)
    t.match(await passHours(storage, subject, 1), [{ droppedTicks: 3 }])
  })

  check('runs that wait take place in order, however long the earlier ones take', async (t, storage, subject) => {
    const timing = await hourly(subject, { window: '1d', overlap: 'wait' })
    await storage.setSchedule(scheduleOf('report', timing))
    const { nextTickMs } = (await storage.findSchedule('report'))!
    for (const [run, hours] of [3, 2, 0, 0, 0].entries()) {
      for (let hour = 0; hour < hours; hour++) {
        await subject.advance(hourMs)
        await storage.sweep(['a'])
        await storage.setSchedule(scheduleOf('report', timing))
      }
      const [job] = await takeSoon(storage, 'a')
      t.strictSame([job!.schedule!.tickMs, await take(storage, 'a')], [nextTickMs + run * hourMs, []])
      await end(storage, job, deleted)
    }
    t.match(await storage.listSchedules(), [{ timing, droppedTicks: 0, nextTickMs: nextTickMs + 5 * hourMs }])
  })

  check('by default, runs behind an unfinished one merge, and a pause drops its runs', async (t, storage, subject) => {
    const timing = await hourly(subject, { window: undefined, overlap: undefined })
    await storage.setSchedule(scheduleOf('report', timing))
    const [{ nextTickMs }] = await passHours(storage, subject, 1) as [JobScheduleInfo]
    for (let hour = 0; hour < 3; hour++) {
      await subject.advance(hourMs)
      await storage.sweep(['a'])
    }
    for (const hours of [-1, 2]) {
      const [job] = await takeSoon(storage, 'a')
      t.equal(job!.schedule!.tickMs, nextTickMs + hours * hourMs)
      await end(storage, job, deleted)
    }
    await storage.setSchedulePaused('report', undefined, true)
    await subject.advance(2 * hourMs)
    await storage.setSchedulePaused('report', undefined, false)
    t.strictSame(await take(storage, 'a'), [])
    t.match(await storage.listSchedules(), [{ timing: { overlap: 'wait' }, nextTickMs: nextTickMs + 5 * hourMs }])
  })

  check('a pause keeps the runs that wait, and those that fall into it', async (t, storage, subject) => {
    const timing = await hourly(subject, { window: '1d', overlap: 'wait' })
    await storage.setSchedule(scheduleOf('report', timing))
    const { nextTickMs } = (await storage.findSchedule('report'))!
    for (const isPaused of [true, false]) {
      await subject.advance(2 * hourMs)
      await storage.sweep(['a'])
      await storage.setSchedule(scheduleOf('report', timing))
      await storage.setSchedulePaused('report', undefined, isPaused)
    }
    for (let run = 0; run < 4; run++) {
      const [job] = await takeSoon(storage, 'a')
      t.equal(job!.schedule!.tickMs, nextTickMs + run * hourMs)
      await end(storage, job, deleted)
    }
  })

  check('a buried run expires, whichever program has put it', async (t, storage, subject) => {
    const other = await subject.connect()
    await other.setSchedule!(scheduleOf('report', timingOf({ every: '3650d' }, 'jobs'), { keepFailedMs: hourMs }))
    const id = (await storage.triggerSchedule('report'))!
    await end(storage, (await takeSoon(storage, 'a'))[0], { to: 'buried' })
    t.match(await storage.find(id), { state: 'buried' })
    await subject.advance(2 * hourMs)
    await until(
      async () => (await take(storage, 'a')).length === 0 && await storage.find(id) === undefined,
      'it is gone'
    )
  })

  check(
    'after an outage, ticks in the window run, and older ones merge or are dropped',
    async (t, storage, subject) => {
      const set = async (topic: string, more: JobScheduleTiming): Promise<void> =>
        await storage.setSchedule(scheduleOf(topic, await hourly(subject, { overlap: 'allow', ...more }), { topic }))
      await set('a', { window: '2h' })
      await set('b', { window: '2h', missed: 'skip' })
      await set('c', { window: '1m', missed: 'skip' })
      t.strictSame((await passHours(storage, subject, 10)).map(schedule => schedule.droppedTicks), [7, 8, 10])
      t.strictSame(bodiesOf(await take(storage, ['a', 'b', 'c'], 99)).sort(), ['a', 'a', 'a', 'b', 'b'])
    }
  )
}
