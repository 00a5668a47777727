/** After a burst, the store moves the remaining slots to its front, and every index of the leader must follow. */
import t from 'tap'
import { shrinkLimits } from '../../../../src/storage/pending/slots.ts'
import { jobOf, limitsRequest, open } from './kit.ts'
import { bury, childrenOf, complete, flowRequest, hourMs, leaves, statuses, take } from './results-kit.ts'

t.test('jobs in every state, flows, keys, limits and receipts follow their slots', async t => {
  const jobs = await open(t)
  // These jobs replace each other, so their slots are free right after the slots behind them were given out.
  jobs.send({ kind: 'put-jobs', jobs: Array(shrinkLimits.keptSizeMax).fill(jobOf('', { debounceId: 'd' })) })
  const flow = flowRequest([{ name: 'root', children: [{ name: 'middle', children: leaves('a', 'b', 'c') }] }])
  const singles = [
    ...Array.from('kkll', key => jobOf(key, { tube: 'keys', key, priority: 1024 })),
    jobOf('', { tube: 'kept', keepMs: 62_000 }),
    jobOf('', { tube: 'failing', keepFailedMs: 62_000 }),
    jobOf('', { tube: 'later', delayMs: 62_000 }),
    jobOf('', { tube: 'running', ttrMs: hourMs })
  ]
  const put = {
    ...flow,
    jobs: [...flow.jobs, ...singles],
    retry: { sender: 's', sequence: 1, ageMs: 0, timeoutMs: hourMs }
  }
  jobs.send(limitsRequest({ keyConcurrency: 1 }, 'keys'))
  const { ids } = await jobs.call(put)
  await complete(jobs, 'a')
  await bury(jobs, 'b', 'oops')
  await complete(jobs, 'kept')
  await bury(jobs, 'failing', 'oops')
  const running = await take(jobs, 'running')
  const search = {
    kind: 'find-job',
    id: 0,
    tube: 'keys',
    state: 'ready',
    search: { text: '', inAnyState: true, cursor: '' }
  }
  const keyed = ids.slice(5, 9).map((id: number) => ({ id }))
  t.match((await jobs.call(search)).jobs, keyed)
  const before = await statuses(jobs, ...ids)
  await jobs.cluster.run(61_000)
  t.match((await jobs.call(search)).jobs, keyed)
  t.same(await statuses(jobs, ...ids), before)
  t.same(await childrenOf(jobs, ids[3]), ['completed a!', 'buried (oops)', 'ready'])
  t.same((await jobs.call(put)).ids, ids)
  t.same((await jobs.claim({ tubes: ['keys'], limit: 9 })).map(({ text }) => text), ['k', 'l'])
  t.equal(await jobs.finish(running.id, running.token, 'deleted'), true)
  await jobs.cluster.run(1500)
  t.same(await statuses(jobs, ...ids.slice(-4)), ['unknown', 'unknown', 'ready', 'unknown'])
})
