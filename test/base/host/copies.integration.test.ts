/** Two copies of the library in one process, as Next.js makes them. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import t from 'tap'
import { libraryVersion } from '../../../src/base/host/copies.ts'
import { version } from '../../../src/base/package-version.ts'
import * as own from '../../../src/jobs/index.ts'

const folder = t.testdir()
const outfile = join(folder, 'copy.mjs')
const entryPoints = [resolve(import.meta.dirname, '../../../src/jobs/index.ts')]
await build({ entryPoints, outfile, bundle: true, minify: true, platform: 'node', format: 'esm', packages: 'external' })
const other = await import(pathToFileURL(outfile).href) as typeof own

t.test('the version by which copies find each other is that of the package', async t => {
  t.equal(libraryVersion, version, 'update src/base/host/copies.ts')
})

t.test('instanceof accepts the other copy, and still tells classes apart', async t => {
  class Declined extends own.PermanentError {}
  t.ok(new other.RingMQError('CLOSED', '') instanceof own.RingMQError)
  t.ok(new Declined() instanceof other.PermanentError)
  t.ok(new Declined() instanceof Declined)
  t.notOk(new own.PermanentError() instanceof Declined)
  for (const value of [new Declined(), null, 'text'] as unknown[]) t.notOk(value instanceof own.RingMQError)
})

t.test('tasks, queues, storages and errors of both copies work together', async t => {
  const storage = new other.MemoryStorage()
  await using queue = await new own.JobQueue({ storage }).start()
  await t.rejects(new other.JobQueue({ storage }).start(), /another queue uses this storage/)
  const child = new own.Task(queue, { topic: 'child', handler: () => 'result' })
  const runs: unknown[] = []
  const parent = new other.Task(queue, {
    topic: 'parent',
    onError: () => {},
    handler: async (_, { results }) => {
      runs.push(await results(child))
      throw new own.PermanentError('declined')
    }
  })
  child.start()
  parent.start()
  await parent.waitFor(await parent.putFlow(1, { keep: '1h', children: [child.child(1)] }))
  t.same(runs, [['result']])
})

t.test("a handler can close the other copy's queue", async t => {
  const queue = await new own.JobQueue().start()
  const { promise: wasAborted, resolve } = Promise.withResolvers<boolean>()
  const task = new other.Task(queue, {
    topic: 'last',
    handler: (_, { cutoff }) => queue.close().then(() => resolve(cutoff.aborted))
  })
  await task.put(1)
  task.start()
  t.equal(await wasAborted, false)
})

t.test("another version's queue is refused with the cause", async t => {
  const file = join(folder, 'other-version.mjs')
  writeFileSync(file, readFileSync(outfile, 'utf8').replaceAll(libraryVersion, '0.0.1'))
  const { JobQueue } = await import(pathToFileURL(file).href) as typeof own
  t.throws(() => new own.Task(new JobQueue(), { topic: 'a' }), /another version of ringmq/)
})
