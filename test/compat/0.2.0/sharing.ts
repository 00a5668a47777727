/** The release's own storage and today's on one database server, as during a rolling deployment. */
import { join } from 'node:path'
import type { Test } from 'tap'
import * as today from '../../../src/jobs/index.ts'
import { deleted, end, type FullStorage, kicked, take } from '../../jobs/features/kit.ts'
import { newJob } from '../../jobs/kit.ts'
import { until } from '../../support/until.ts'
import { openRelease } from './release.ts'

/** @param leftovers  counts the records with the prefix `shared` that only today's version knows */
export async function checkSharing (
  t: Test, name: 'MySQLStorage' | 'RedisStorage', url: string, leftovers: () => Promise<number>
): Promise<void> {
  const release = await import(join(openRelease().root, 'src/jobs/index.ts')) as typeof today
  const open = async (module: typeof today): Promise<FullStorage> => {
    const storage: today.JobStorage = new module[name]({ url, prefix: 'shared' })
    t.teardown(async () => await storage.close())
    await storage.open()
    return storage as FullStorage
  }
  const older = await open(release)
  // The topic never becomes empty, which would make its cleanup trivial.
  await older.put([newJob('a', { delayMs: 3_600_000 })])
  const storage = await open(today)
  const put = async (more: object): Promise<number> => (await storage.put([newJob('a', more)]))[0]!
  const debounced = { debounceId: 'd' }

  await t.test('the release processes a job with trace context and a stack trace', async t => {
    const id = await put({ trace: 'context' })
    await end(storage, (await take(storage, 'a'))[0], { to: 'ready', delayMs: 0, error: 'first', stack: 'at first' })
    const [job] = await take(older, 'a')
    t.equal(String(job!.body), 'of a')
    await end(older, job, { to: 'ready', delayMs: 0, error: 'second' })
    const { lastError, stack, trace } = (await storage.find(id))!
    t.strictSame([lastError, stack, trace], ['second', undefined, 'context'])
    await end(older, (await take(older, 'a'))[0], deleted)
  })

  for (const outcome of [deleted, kicked, { to: 'buried' } as const]) {
    await t.test(`a sweep unblocks the successor of a job that the release has left ${outcome.to}`, async t => {
      await put(debounced)
      const [running] = await take(older, 'a')
      const id = await put(debounced)
      t.same([await take(older, 'a'), await older.finish({ id, topic: 'a' }, undefined, kicked)], [[], false])
      t.match((await older.counts()).get('a'), { reserved: 1, blocked: 1 })
      await end(older, running, outcome)
      await storage.sweep(['a'])
      const jobs = await take(older, 'a', 9)
      t.same(jobs.map(job => job.id), [id])
      await end(older, jobs[0], deleted)
    })
  }

  await t.test('the release deletes a successor, and the producer alone unblocks the next', async t => {
    await put(debounced)
    const [running] = await take(older, 'a')
    t.equal(await older.finish({ id: await put(debounced), topic: 'a' }, undefined, deleted), true)
    const id = await put(debounced)
    await end(older, running, deleted)
    await until(async () => (await older.find(id))?.state === 'ready')
    await end(older, (await take(older, 'a'))[0], deleted)
  })

  await t.test('a cancellation ends the reservation of the release, which still starts', async t => {
    await storage.setPaused('b', true)
    const late = await open(release)
    const root = await late.putFlow([{ ...newJob('a'), parent: 1 }, newJob('a')], 'fail')
    const [child] = await take(late, 'a')
    t.same([await storage.cancel(root), await late.finish(child!, child!.token, deleted)], ['cancelled', false])
  })

  await t.test('a job that the release has buried expires, and nothing stays behind', async t => {
    const id = await put({ keepFailedMs: 1 })
    await end(older, (await take(older, 'a'))[0], { to: 'buried' })
    const next = await open(today)
    await until(async () => {
      await next.sweep(['a'])
      return await next.find(id) === undefined && await leftovers() === 0
    })
    t.same((await next.counts()).get('a'), { delayed: 1, ready: 0, reserved: 0, buried: 1 })
  })
}
