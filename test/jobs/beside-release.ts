/** During a deployment, a program of the last release keeps running while new ones upgrade its database. */
import type { Test } from 'tap'
import { timingOf } from '../../src/client/schedule-timing.ts'
import * as current from '../../src/jobs/index.ts'
import { openRelease, withoutRelease } from '../compat/0.7.0/release.ts'
import { importPackage } from '../compat/kit/installation.ts'
import { bodiesOf, bodyOf, deleted, end, type FullStorage, hourMs, resultOf, take } from './features/kit.ts'
import { newJob } from './kit.ts'

export function besideRelease (t: Test, storageOf: (library: typeof current) => current.JobStorage): void {
  t.test('several programs upgrade a database at once, and the last release goes on', {
    skip: withoutRelease
  }, async t => {
    const open = async (library: typeof current): Promise<FullStorage> => {
      const storage = storageOf(library)
      t.teardown(async () => await storage.close())
      await storage.open()
      return storage as FullStorage
    }
    const { library } = await importPackage(openRelease().root)
    const running = await open(library)
    await running.put(['held', 'waiting'].map(body => newJob('a', bodyOf(body))))
    const [held] = await take(running, 'a')

    const [storage] = await Promise.all([open(current), open(current), open(current)])
    await t.resolves(end(running, held, deleted), 'a reservation outlasts the upgrade')
    t.same(bodiesOf(await take(storage, 'a', 9)), ['waiting'])

    for (const [name, old] of Object.entries({ running, restarted: await open(library) })) {
      const root = await storage.putFlow(
        [{ ...newJob('child'), parent: 1 }, newJob('root', { keepMs: hourMs })],
        'fail'
      )
      await end(old, (await take(old, 'child'))[0], resultOf('part'))
      await end(storage, (await take(storage, 'root'))[0], resultOf('whole'))
      t.same(await old.status(root), { state: 'done', result: Buffer.from('whole') }, name)
    }

    for (const body of ['replaced', 'heir']) await storage.put([newJob('a', { ...bodyOf(body), debounceId: 'd' })])
    t.same(bodiesOf(await take(running, 'a', 9)), ['heir'], 'the release runs a job that has inherited a place')

    // The release ran such a schedule daily, and so stores a due time before this weekday.
    const weekday = (new Date().getUTCDay() + 3) % 7
    const timing = timingOf({ cron: `0 9 */1 * ${weekday}`, timeZone: 'UTC', overlap: 'skip' }, 'jobs')
    await running.setSchedule({ name: 'weekly', timing, job: newJob('reports') })
    const { nextTickMs, timing: { overlap } } = (await storage.findSchedule('weekly'))!
    t.same([new Date(nextTickMs).getUTCDay(), overlap], [weekday, 'skip'])
  })
}
