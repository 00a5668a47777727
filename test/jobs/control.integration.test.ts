/** A web process controls the jobs that a worker runs, in each storage. */
import { once } from 'node:events'
import t from 'tap'
import { JobQueue, Task, type JobContext } from '../../src/jobs/index.ts'
import { until } from '../support/until.ts'
import { storageKinds } from './matrix-places.ts'

await t.test('control of jobs', async t => {
  for (const { name, skip, open } of await storageKinds(t)) {
    await t.test(name, { skip: skip ?? false }, async t => {
      const place = await open(t)
      const storage = place.storage(60_000)
      await using worker = await new JobQueue({ storage }).start()
      await using web = name === 'memory' ? worker : await new JobQueue({ storage: place.storage(60_000) }).start()
      const errors: unknown[] = []
      const onError = (error: unknown): number => errors.push(error)
      const runs: JobContext[] = []
      let parents = 0
      const endless = async (_: void, run: JobContext): Promise<string> => {
        runs.push(run)
        await once(run.cutoff, 'abort')
        return 'too late'
      }
      new Task(worker, { topic: 'endless', concurrency: 2, onError, handler: endless }).start()
      new Task(worker, { topic: 'parent', onError, handler: () => parents++ }).start()
      const task = new Task<void, string>(web, { topic: 'endless' })
      // No touch falls due, so only the polls can tell a handler.
      const ttr = '1h'
      const running = async (count: number): Promise<JobContext[]> => {
        await until(() => runs.length === count, 'the handlers run')
        return runs.splice(0)
      }
      const isCancelled = ({ cutoff }: JobContext): boolean => cutoff.reason?.code === 'CANCELLED'

      await task.put(undefined, { ttr, idempotencyKey: 'u', keep: 0 })
      const [plain] = await running(1)
      t.equal(await task.cancel({ idempotencyKey: 'u' }), true)
      await until(() => isCancelled(plain!), 'a job without keep is cancelled')
      await t.rejects(task.cancel({ idempotencyKey: 'u' }), { code: 'NOT_FOUND', message: /idempotency key "u"/ })
      await t.rejects(task.cancel(plain!.job.id), { code: 'NOT_FOUND' })
      await t.rejects(plain!.children(), { code: 'NOT_RESERVED' }, 'it does not seem to have no children')

      for (const [queue, method] of [[web, 'cancel'], [web, 'delete'], [worker, 'delete']] as const) {
        const child = task.child(undefined, { ttr })
        const root = await web.putFlow({ topic: 'parent', body: '', keep: '1h', children: [child, child] })
        const children = await running(2)
        await queue[method](children[0]!.job.id)
        await until(() => children.every(isCancelled), 'both children are cancelled')
        t.strictSame(await web.waitFor(root), { state: 'cancelled' }, method)
        t.equal(await web.cancel(root), false)
      }

      const own = new Task<void>(worker, { topic: 'own', onError, handler: (_, { job }) => worker.delete(job.id) })
      await own.put()
      const waiting = web.waitFor(await own.put(undefined, { keep: '1h' }))
      own.start()
      t.strictSame(await waiting, { state: 'done' }, 'a handler completes by id')
      new Task<void>(worker, { topic: 'other', onError, handler: (_, { job }) => web.delete(job.id) }).start()
      const id = await web.put('other', '', { keep: '1h' })
      t.strictSame(await web.waitFor(id), { state: 'done' }, 'also through another queue')

      storage.status = async () => ({ state: 'done', error: 'changed' })
      t.match(await worker.waitFor(id, { onProgress: () => {} }), { error: 'changed' }, 'a subclass sees every poll')
      t.strictSame([parents, runs, errors, await web.allStats()], [0, [], [], new Map()])
    })
  }
})
