/** Parents wait for their children. flows.deep.test.ts compares random flows with a model, through failovers. */
import t, { type Test } from 'tap'
import { type Jobs, setUp } from './kit.ts'
import {
  bury,
  childrenOf,
  complete,
  countsOf,
  flowRequest,
  hourMs,
  leaves,
  putTree,
  statuses,
  take,
  type Tree,
  waitRequest,
  wordsOf
} from './results-kit.ts'

async function open (t: Test, initial = [1]): Promise<Jobs> {
  const jobs = await setUp({ initial })
  t.teardown(async () => await jobs.done())
  return jobs
}

const tree: Tree = {
  name: 'root',
  keepMs: hourMs,
  children: [{ name: 'middle', children: leaves('a', 'b') }, { name: 'c' }]
}

t.test('a parent is blocked until its children are done, and their results stay until it is', async t => {
  const jobs = await open(t)
  const { root, middle, a } = await putTree(jobs, tree)
  t.match(countsOf(jobs), { ready: 3, blocked: 2 })
  t.match(await jobs.find(middle), { state: 'blocked', parent: root, children: 2, unfinishedChildren: 2 })
  for (const to of ['ready', 'buried']) t.equal(await jobs.finish(root, 0, to), false)
  t.match(await jobs.call({ kind: 'kick-jobs', tube: 'root', limit: 10 }), { count: 0 })
  t.same((await jobs.call({ kind: 'claim-job', id: root, token: 500 })).jobs, [])
  const claim = jobs.send(jobs.claimRequest({ tubes: ['middle'], waitMs: 50_000, token: 501 }))
  const held = [await take(jobs, 'a'), await take(jobs, 'b')]
  t.equal(claim(), undefined)
  await Promise.all(
    held.map(async ({ id, token, text }) => await jobs.finish(id, token, 'deleted', { result: Buffer.from(text) }))
  )
  await jobs.cluster.run(500)
  t.match(claim().jobs, [{ id: middle }], 'two children that finish in one batch wake the waiting claim')
  t.same(await childrenOf(jobs, middle), ['completed a', 'completed b'])
  await jobs.finish(middle, 501, 'deleted')
  t.same(await statuses(jobs, a, root), ['unknown', 'blocked'])
  await complete(jobs, 'c')
  await complete(jobs, 'root')
  await jobs.cluster.run(300)
  t.match(countsOf(jobs), { ready: 0, blocked: 0, done: 1, resultBytes: 5 })
})

t.test('a buried child fails its ancestors until it is kicked', async t => {
  const jobs = await open(t)
  const { root, middle, a, b } = await putTree(jobs, tree)
  const waiting = jobs.send(waitRequest(1, [root]))
  await bury(jobs, 'b', 'first')
  t.same(waiting().jobs.map(wordsOf), ['failed (first)'])
  await bury(jobs, 'a', 'second')
  t.match(countsOf(jobs), { failed: 2, blocked: 0, buried: 2 })
  const failed = await jobs.call({ kind: 'find-job', id: 0, tube: 'root', state: 'failed', limit: 5, withBody: false })
  t.match(failed.jobs, [{ id: root, state: 'failed' }])
  await jobs.finish(a, 0, 'ready')
  t.same(await statuses(jobs, root, middle), ['failed (first)', 'failed (first)'])
  await jobs.finish(b, 0, 'ready')
  t.same(await statuses(jobs, root, middle), ['blocked', 'blocked'])
})

t.test('under the policy run, a child that is buried, exhausted or cancelled has finished for good', async t => {
  const jobs = await open(t)
  const limits = { concurrency: 0, keyConcurrency: 0, rate: 0, perMs: 0, burst: 0, attemptsMax: 1 }
  await jobs.call({ kind: 'set-limits', tube: 'b', limits })
  const { root, a, c } = await putTree(jobs, {
    name: 'root',
    children: [{ name: 'a' }, { name: 'b', ttrMs: 20 }, { name: 'c' }]
  }, 'run')
  const { token } = await bury(jobs, 'a', 'broken')
  t.equal(await jobs.finish(a, token, 'buried'), true, 'a retry is recognised')
  t.equal(await jobs.finish(a, 0, 'ready'), false)
  await take(jobs, 'b')
  await jobs.finish(c, 0, 'deleted')
  await jobs.cluster.run(50)
  t.match(await childrenOf(jobs, root), ['failed (broken)', /^failed .*TTR/, 'cancelled'])
  await bury(jobs, 'root', 'gave up')
  t.same(await statuses(jobs, root), ['buried (gave up)'])
})

t.test('a new leader continues a cancellation, and no child of a cancelled job is handed out', async t => {
  const jobs = await open(t, [1, 2, 3])
  const { root, middle, a, b, c } = await putTree(jobs, tree)
  const held = await take(jobs, 'a')
  // The followers get the delete, but none of the cancellations that follow from it.
  await jobs.cluster.even()
  const end = jobs.leader.log.logEndOffset + 1
  jobs.cluster.links.lose = message => message.kind === 'append-entries' && message.endOffset > end
  await jobs.finish(middle, 0, 'deleted')
  t.match(countsOf(jobs), { ready: 1, blocked: 2, done: 1 })
  const { leader } = jobs
  leader.crash(false)
  jobs.cluster.links.lose = () => false
  jobs.leader = await jobs.cluster.elected()
  await jobs.cluster.run(300)
  t.same(await statuses(jobs, root, middle, a, b, c), ['cancelled', 'cancelled', 'reserved', 'unknown', 'unknown'])
  const claim = jobs.send(jobs.claimRequest({ tubes: ['a'], waitMs: 200 }))
  await jobs.finish(a, held.token, 'ready')
  await jobs.cluster.run(500)
  t.same([claim().jobs, await statuses(jobs, root, middle, a)], [[], ['cancelled', 'unknown', 'unknown']])
  t.match(countsOf(jobs), { ready: 0, blocked: 0, reserved: 0, done: 1 })
})

t.test("a worker's late delete completes its job, but cannot complete a blocked one", async t => {
  const jobs = await open(t)
  const { root, middle, c } = await putTree(jobs, tree, 'run')
  for (const id of [c, middle]) await jobs.finish(id, 0, 'deleted', { isLate: true })
  t.same(await childrenOf(jobs, root), ['blocked', 'completed'])
})

t.test('a repeated flow puts nothing, also within one request', async t => {
  const jobs = await open(t)
  const once: Tree = { name: 'root', ownId: 'once', children: leaves('a', 'b') }
  const other: Tree = { name: 'other', children: leaves('c') }
  t.match(await jobs.call(flowRequest([once, once, other])), { ids: [1, 2, 3, 0, 0, 3, 4, 5], known: [5] })
  t.match(await jobs.call(flowRequest([once])), { ids: [0, 0, 3], known: [2] })
  t.match(countsOf(jobs), { ready: 3, blocked: 2 })
})

t.test('a cancelled flow that is not kept can be put again, even while one of its jobs still runs', async t => {
  const jobs = await open(t)
  const once: Tree = { name: 'root', ownId: 'once', children: leaves('a') }
  const { root } = await putTree(jobs, once)
  await take(jobs, 'a')
  await jobs.finish(root, 0, 'deleted')
  t.match(await jobs.call(flowRequest([once])), { ids: [3, 4] })
})

t.test('children are listed in pages', async t => {
  const jobs = await open(t)
  await jobs.call(flowRequest([{ name: 'p', children: leaves('a', 'b') }, { name: 'q', children: leaves('c', 'd') }]))
  const page = async (parents: number[], after: number): Promise<unknown> => {
    const { jobs: found, counts, hasMore } = await jobs.call({ kind: 'list-children', parents, after, limit: 3 })
    return [found.map(({ tube }: any) => tube).join(''), counts, hasMore]
  }
  t.same(await page([3, 99, 6], 0), ['abc', [2, 0, 1], true])
  t.same(await page([6, 3], 4), ['dab', [1, 2], false])
})
