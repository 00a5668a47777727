/** The schedules that release 0727fdaa and a later program have left in a database that they shared. */
import type { Test } from 'tap'
import { openRelease, withoutRelease } from '../compat/0.2.0/release.ts'
import { importBridge, importPackage } from '../compat/kit/installation.ts'
import { timingOf } from '../../src/client/schedule-timing.ts'
import * as current from '../../src/jobs/index.ts'
import { until } from '../support/until.ts'
import { bodiesOf, bodyOf, type FullStorage, hourMs, take, type Taken } from './features/kit.ts'
import { newJob } from './kit.ts'

const timing = timingOf({ every: '1s', window: '1000s', overlap: 'allow' }, 'jobs')
const job = (body: string, topic = 'a') => newJob(topic, { ...bodyOf(body), ttrMs: hourMs })
const named = (name: string): current.NewSchedule => ({ name, timing, job: job(name) })

export function releasedSchedules (t: Test, storageOf: (library: typeof current) => current.JobStorage): void {
  t.test('schedules with aliases, hidden times and a former timing go on', { skip: withoutRelease }, async t => {
    const open = async (library: typeof current): Promise<FullStorage> => {
      const storage = storageOf(library)
      t.teardown(async () => await storage.close())
      await storage.open()
      return storage as FullStorage
    }
    const old = await open((await importPackage(openRelease().root)).library)
    const later = await open((await importBridge()).library)
    t.capture(process, 'emitWarning')
    await old.setSchedule({
      ...named('refused now'),
      timing: { ...timing, everyMs: 0, cron: '* * ? * * *', timeZone: 'UTC' }
    })
    for (const name of ['plain', 'paused']) await old.setSchedule(named(name))
    await later.setSchedulePaused('paused', 'a', true)
    await later.setSchedule({ ...named('plain'), job: job('namesake', 'b') })
    await later.setSchedule({
      ...named('root'),
      flow: { descendants: [{ ...job('child'), parent: 1 }], onChildFailure: 'fail' }
    })
    for (const name of ['plain', 'paused']) await old.setSchedule(named(name))
    await later.setSchedule(named('retimed'))
    await until(async () => (await later.findSchedule('retimed'))!.nextTickMs < Date.now(), 'a tick is overdue')
    await later.setSchedule({ ...named('retimed'), timing: { ...timing, everyMs: 1000 * hourMs } })

    const jobs: Taken[] = []
    const runs = async (storage: FullStorage, bodies: string[]): Promise<void> => {
      const from = jobs.length
      await until(async () => {
        jobs.push(...await take(storage, ['a', 'b'], 99))
        return bodies.every(body => bodiesOf(jobs.slice(from)).includes(body))
      }, `${bodies} have run`)
      t.same(new Set(bodiesOf(jobs.slice(from))), new Set(bodies))
    }
    await runs(old, ['plain', 'refused now', 'retimed'])
    await Promise.all([old.close(), later.close()])
    const storage = await open(current)
    await runs(storage, ['plain', 'refused now', 'namesake', 'child'])
    const ticks = jobs.filter(({ body }) => String(body) === 'plain').map(({ schedule }) => schedule!.tickMs).sort()
    t.same(ticks, ticks.map((_, index) => ticks[0]! + 1000 * index))
    t.match(await storage.findSchedule('plain', 'a'), { droppedTicks: 0 })
    t.equal((await storage.listSchedules()).length, 6)
  })
}
