/** Schedules in a database that a program of the release 0727fdaa uses too, as during a rolling deployment. */
import { join } from 'node:path'
import type { Test } from 'tap'
import { checkOut, hasCommit } from '../support/earlier-commit.ts'
import { timingOf } from '../../src/client/schedule-timing.ts'
import * as current from '../../src/jobs/index.ts'
import { until } from '../support/until.ts'
import { bodiesOf, bodyOf, type FullStorage, hourMs, take, type Taken } from './features/kit.ts'
import { newJob } from './kit.ts'

const timing = timingOf({ every: '1s', window: '1000s', overlap: 'allow' }, 'jobs')
const job = (body: string, topic = 'a') => newJob(topic, { ...bodyOf(body), ttrMs: hourMs })
const named = (name: string): current.NewSchedule => ({ name, timing, job: job(name) })

export function releasedSchedules (t: Test, storageOf: (library: typeof current) => current.JobStorage): void {
  t.test('the release ticks only the schedules that it understands', { skip: !hasCommit('0727fdaa') }, async t => {
    const released = await import(join(checkOut('0727fdaa'), 'src/jobs/index.ts'))
    const [old, storage] = [storageOf(released), storageOf(current)] as [FullStorage, FullStorage]
    for (const one of [old, storage]) {
      t.teardown(async () => await one.close())
      await one.open()
    }
    t.capture(process, 'emitWarning')
    await old.setSchedule({
      ...named('refused now'),
      timing: { ...timing, everyMs: 0, cron: '* * ? * * *', timeZone: 'UTC' }
    })
    for (const name of ['plain', 'paused']) await old.setSchedule(named(name))
    await storage.setSchedulePaused('paused', 'a', true)
    await storage.setSchedule({ ...named('plain'), job: job('namesake', 'b') })
    await storage.setSchedule({
      ...named('root'),
      flow: { descendants: [{ ...job('child'), parent: 1 }], onChildFailure: 'fail' }
    })
    for (const name of ['plain', 'paused']) await old.setSchedule(named(name))
    await storage.setSchedule(named('retimed'))
    await until(async () => (await storage.findSchedule('retimed'))!.nextTickMs < Date.now(), 'a tick is overdue')
    await storage.setSchedule({ ...named('retimed'), timing: { ...timing, everyMs: 1000 * hourMs } })

    const jobs: Taken[] = []
    const runs = async (storages: FullStorage[], bodies: string[]): Promise<void> => {
      const from = jobs.length
      await until(async () => {
        jobs.push(...(await Promise.all(storages.map(async one => await take(one, ['a', 'b'], 99)))).flat())
        return bodies.every(body => bodiesOf(jobs.slice(from)).includes(body))
      }, `${bodies} have run`)
      t.same(new Set(bodiesOf(jobs.slice(from))), new Set(bodies))
    }
    await runs([old], ['plain', 'refused now', 'retimed'])
    await runs([storage], ['plain', 'refused now', 'namesake', 'child'])
    await runs([old, storage], ['plain', 'refused now', 'namesake', 'child'])
    const ticks = jobs.filter(({ body }) => String(body) === 'plain').map(({ schedule }) => schedule!.tickMs).sort()
    t.same(ticks, ticks.map((_, index) => ticks[0]! + 1000 * index))
    t.match(await storage.findSchedule('plain', 'a'), { droppedTicks: 0 })
    t.equal((await old.listSchedules()).length, 6)
  })
}
