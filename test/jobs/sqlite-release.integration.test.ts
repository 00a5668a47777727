/** During a deployment, workers of release 0727fdaa share a SQLite file with this version. */
import { join } from 'node:path'
import t from 'tap'
import { checkOut } from '../support/earlier-commit.ts'
import { SQLiteStorage } from '../../src/jobs/index.ts'
import { until } from '../support/until.ts'
import { bodiesOf, bodyOf, deleted, end, kicked, take } from './features/kit.ts'
import { newJob } from './kit.ts'
import { VirtualClock } from './virtual-clock.ts'
import { releasedSchedules } from './released-schedules.ts'

const released = await import(join(checkOut('0727fdaa'), 'src/jobs/index.ts'))

t.test('they process the new kinds of jobs, and this version repairs what they leave', async t => {
  const clock = new VirtualClock()
  const options = { path: join(t.testdir(), 'jobs.db'), flush: 'os', clock } as const
  const [old, storage] = [new released.SQLiteStorage(options) as SQLiteStorage, new SQLiteStorage(options)]
  t.teardown(async () => await Promise.all([old.close(), storage.close()]))
  await old.open()
  await old.setLimits('rated', { rate: 2, perMs: 1000, burst: 2 })
  await storage.open()
  t.strictSame(await storage.limits('rated'), { rate: 2, perMs: 1000, burst: 2 }, 'a stored rate keeps its burst')
  await storage.setLimits('rated', { rate: 3, perMs: 1000, burst: 3, isStrict: true })
  t.strictSame(await old.limits('rated'), { rate: 3, perMs: 1000, burst: 3 })

  for (const outcome of [deleted, kicked]) {
    await storage.put([newJob('a', { ...bodyOf('first'), debounceId: 'd', trace: 'context' })])
    const first = await take(old, 'a')
    await storage.put([newJob('a', { ...bodyOf('last'), debounceId: 'd' })])
    await end(old, first[0], outcome)
    const last = await take(storage, 'a', 2)
    t.strictSame(bodiesOf([...first, ...last]), ['first', 'last'])
    await storage.cancel(last[0]!.id)
  }

  await storage.put([newJob('a', { debounceId: 'd' })])
  const [running] = await take(old, 'a')
  const [successor] = await storage.put([newJob('a', { debounceId: 'd' })])
  await end(old, running, deleted)
  await until(async () => (await old.find(successor!))?.state === 'ready', 'the producer alone unblocks a successor')
  await storage.cancel(successor!)

  await storage.put([newJob('a', { keepFailedMs: 1000 })])
  await end(old, (await take(old, 'a'))[0], { to: 'buried' })
  t.equal(await storage.sweep(['a']), 1000)
  clock.advance(1000)
  await storage.sweep(['a'])
  t.strictSame(await storage.counts(), new Map())
})

t.test('schedules', async t => {
  const path = join(t.testdir(), 'jobs.db')
  releasedSchedules(t, library => new library.SQLiteStorage({ path, flush: 'os' }))
})
