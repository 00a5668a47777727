/** In memory and in SQLite, a search finds a few jobs at once beside many others, and pages through the many. */
import { join } from 'node:path'
import t from 'tap'
import { MemoryStorage } from '../../src/jobs/memory/storage.ts'
import { SQLiteStorage } from '../../src/jobs/sqlite/storage.ts'
import { passedJobsMax } from '../../src/jobs/storage/local-records.ts'
import type { JobSearch } from '../../src/jobs/storage/storage-control.ts'
import { newJob } from './kit.ts'

for (const name of ['memory', 'SQLite']) {
  t.test(name, async t => {
    const storage = name === 'memory'
      ? new MemoryStorage()
      : new SQLiteStorage({ path: join(t.testdir(), 'jobs.db'), flush: 'os' })
    await storage.open()
    t.teardown(async () => await storage.close())
    const many = await storage.put(Array.from({ length: passedJobsMax + 100 }, () => newJob('a')))
    const [keyed, delayed, other] = await storage.put([
      newJob('a', { key: 'anna' }),
      newJob('a', { delayMs: 3_600_000 }),
      newJob('b')
    ])
    const pagesOf = async (topic: string, search: JobSearch): Promise<number[][]> => {
      const { jobs, cursor } = await storage.search(topic, search)
      return [jobs.map(({ id }) => id), ...cursor === undefined ? [] : await pagesOf(topic, { ...search, cursor })]
    }
    t.strictSame(await pagesOf('a', { key: 'anna' }), [[keyed]])
    t.strictSame(await pagesOf('a', { state: 'delayed' }), [[delayed]])
    t.strictSame(await pagesOf('a', { state: 'done', withFinished: true }), [[]])
    t.strictSame(await pagesOf('b', {}), [[other]])
    t.equal((await pagesOf('a', { state: 'ready' })).flat().join(), [...many, keyed].join())
    await Promise.all(many.slice(1).map(async id => await storage.cancel(id)))
    t.strictSame(await pagesOf('a', {}), [[many[0], keyed, delayed]])
  })
}
