/** The conformance tests of schedules. */
import type { Timing } from '../../../src/base/timing/timing.ts'
import { type JobScheduleTiming, timingOf } from '../../../src/client/schedule-timing.ts'
import type { NewSchedule, SeenSchedule } from '../../../src/jobs/storage-features.ts'
import { until } from '../../until.ts'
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
  return timingOf({ every: '1h', offset, window: '1h', ...more }, 'jobs')
}

/** Advances by whole hours, and returns the schedules when all have stepped over them. */
async function passHours (storage: FullStorage, subject: FeatureSubject, hours: number): Promise<SeenSchedule[]> {
  await subject.advance(hours * hourMs)
  const nowMs = await subject.wallMs()
  let schedules: SeenSchedule[] = []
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
    const [{ nextTickMs }] = await storage.listSchedules() as [SeenSchedule]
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
    await next.setSchedule(scheduleOf('report', timing, { topic: 'b', ...bodyOf('changed') }))
    t.strictSame(await take(next, ['a', 'b']), [])
    t.match(await passHours(next, subject, 1), { length: 1, 0: { topic: 'b' } })
    t.strictSame(bodiesOf(await take(next, ['a', 'b'], 9)), ['changed'])

    await next.setSchedule(scheduleOf('report', timingOf({ cron: '0 9 1 1 *', timeZone: 'Asia/Tokyo' }, 'jobs')))
    const [{ nextTickMs }] = await next.listSchedules() as [SeenSchedule]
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

  check('a run that waits in the former topic of a schedule drops no tick', async (t, storage, subject) => {
    const timing = await hourly(subject)
    const passIn = async (topic: string): Promise<number> => {
      await storage.setSchedule(scheduleOf('report', timing, { topic }))
      return (await passHours(storage, subject, 1))[0]!.droppedTicks
    }
    t.strictSame([await passIn('a'), await passIn('b')], [0, 0])
    t.equal((await take(storage, 'b', 9)).length, 1)
    t.equal(await passIn('c'), 1, 'one that is reserved there does')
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
