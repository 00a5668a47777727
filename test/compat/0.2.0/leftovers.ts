/**
 * What the release left in a database that it shared with a later program. It changed jobs without knowing of their
 * debounce ids, stack traces and `keepFailed`, and today's storage must repair that.
 */
import type { Test } from 'tap'
import * as today from '../../../src/jobs/index.ts'
import { deleted, end, type FullStorage, kicked, take } from '../../jobs/features/kit.ts'
import { newJob } from '../../jobs/kit.ts'
import { until } from '../../support/until.ts'
import { importBridge, importPackage } from '../kit/installation.ts'
import { openRelease, withoutRelease } from './release.ts'

/** @param leftovers  counts the records under a prefix that the release does not know; only the servers have such */
export async function checkLeftovers (
  t: Test,
  storageOf: (library: typeof today, prefix: string) => today.JobStorage,
  leftovers?: (prefix: string) => Promise<number>
): Promise<void> {
  let count = 0
  async function check (title: string, run: (t: Test, shared: Awaited<ReturnType<typeof share>>) => Promise<void>): Promise<void> {
    await t.test(title, { skip: withoutRelease }, async t => await run(t, await share(t, `shared${count++}`)))
  }
  async function share (t: Test, prefix: string) {
    const open = async (library: typeof today): Promise<FullStorage> => {
      const storage = storageOf(library, prefix)
      t.teardown(async () => await storage.close())
      await storage.open()
      return storage as FullStorage
    }
    const older = await open((await importPackage(openRelease().root)).library)
    // The topic never becomes empty, which would make its cleanup trivial.
    await older.put([newJob('a', { delayMs: 3_600_000 })])
    const later = await open((await importBridge()).library)
    const put = async (more: object): Promise<number> => (await later.put([newJob('a', more)]))[0]!
    return { prefix, older, later, put, upgrade: async () => await open(today) }
  }
  const debounced = { debounceId: 'd' }

  // In SQLite, a stack trace stays with its job until a later program replaces it.
  if (leftovers !== undefined) {
    await check('a stack trace is hidden once the release has stored another error', async (t, { older, later, put, upgrade }) => {
      const id = await put({ trace: 'context' })
      await end(later, (await take(later, 'a'))[0], { to: 'ready', delayMs: 0, error: 'first', stack: 'at first' })
      await end(older, (await take(older, 'a'))[0], { to: 'ready', delayMs: 0, error: 'second' })
      const { lastError, stack, trace } = (await (await upgrade()).find(id))!
      t.strictSame([lastError, stack, trace], ['second', undefined, 'context'])
    })
  }

  for (const outcome of [deleted, kicked, { to: 'buried' } as const]) {
    await check(`a sweep unblocks the successor of a job that was left ${outcome.to}`, async (t, { older, later, put, upgrade }) => {
      await put(debounced)
      const [running] = await take(older, 'a')
      const id = await put(debounced)
      // It would repair this itself.
      await later.close()
      await end(older, running, outcome)
      t.match((await older.counts()).get('a'), { blocked: 1 })
      const storage = await upgrade()
      await storage.sweep(['a'])
      t.same((await take(storage, 'a', 9)).map(job => job.id), [id])
    })
  }

  await check('a successor that the release has deleted gives way to the next', async (t, { older, later, put, upgrade }) => {
    await put(debounced)
    const [running] = await take(older, 'a')
    const successor = await put(debounced)
    await later.close()
    t.equal(await older.finish({ id: successor, topic: 'a' }, undefined, deleted), true)
    const storage = await upgrade()
    const ids = await storage.put([newJob('a', debounced)])
    await end(storage, running, deleted)
    t.same((await take(storage, 'a', 9)).map(job => job.id), ids)
  })

  await check('a job that the release has buried expires, and nothing stays behind', async (t, { prefix, older, later, put, upgrade }) => {
    const id = await put({ ...debounced, keepFailedMs: 1 })
    await later.close()
    await end(older, (await take(older, 'a'))[0], { to: 'buried' })
    const storage = await upgrade()
    await until(async () => {
      await storage.sweep(['a'])
      return await storage.find(id) === undefined && (await leftovers?.(prefix) ?? 0) === 0
    })
    t.same((await storage.counts()).get('a'), { delayed: 1, ready: 0, reserved: 0, buried: 0 })
  })
}
