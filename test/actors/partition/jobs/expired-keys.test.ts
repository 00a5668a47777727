/** The idempotency keys of failed jobs while deletions wait, as they do after a downtime or a jump of the date. */
import t from 'tap'
import { deliveryWaitMs } from '../../../../src/base/timing/dates.ts'
import { type Jobs, setUp } from './kit.ts'
import { bury, complete, countsOf, flowRequest, hourMs, leaves, statuses, type Tree } from './results-kit.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'

const keyed = (name: string): Tree => ({ name, ownId: 'key' })
const dayMs = 24 * hourMs

async function put (jobs: Jobs, trees: Tree[], keepFailedMs = hourMs): Promise<{ ids: number[], known: number[] }> {
  const request = flowRequest(trees)
  return await jobs.call({ ...request, jobs: request.jobs.map(job => ({ ...job, keepFailedMs })) })
}

async function skipDay ({ cluster }: Jobs): Promise<void> {
  cluster.aheadMs = dayMs
  await cluster.run(2 * deliveryWaitMs)
}

t.test('a put takes the keys of the jobs whose keepFailedMs has passed, and cancels no other job', async t => {
  const jobs = await setUp({ initial: [1], guardsClock: true })
  const { ids } = await put(jobs, ['a', 'b', 'unasked'].map(keyed))
  await put(jobs, [keyed('lasting')], 2 * dayMs)
  for (const name of ['a', 'b', 'unasked', 'lasting']) await bury(jobs, name, 'offline')
  await skipDay(jobs)
  t.same((await put(jobs, ['lasting', 'a', 'b'].map(keyed))).known, [0], 'only the lasting job has a duplicate')
  t.same(await statuses(jobs, ...ids), ['unknown', 'unknown', 'buried (offline)'])

  await put(jobs, [keyed('later')], 1000)
  await bury(jobs, 'later', 'offline')
  await jobs.cluster.run(2000)
  t.same((await put(jobs, [keyed('later')])).known, [], 'a job that fails during the wait frees its key too')
  await jobs.done()
})

t.test("a put takes the key of a flow whose descendant's keepFailedMs has passed", async t => {
  const jobs = await setUp({ initial: [1], guardsClock: true })
  const flow = { ...keyed('root'), keepMs: hourMs, children: [{ name: 'middle', children: leaves('a', 'b') }] }
  const root = (await put(jobs, [flow])).ids.at(-1)!
  await bury(jobs, 'a', 'offline')
  await skipDay(jobs)
  t.same((await put(jobs, [flow])).known, [])
  t.same(await statuses(jobs, root), ['cancelled'])
  t.equal(countsOf(jobs).buried, 0)
  await jobs.done()
})

for (const isRight of [true, false]) {
  t.test(`a put whose key is in doubt must be repeated until the jump proves ${isRight ? 'right' : 'wrong'}`, async t => {
    const jobs = await setUp({ initial: [1], timing: { tickMs: 500 }, guardsClock: true })
    const [done, failed] = [{ ...keyed('done'), keepMs: hourMs }, keyed('failed')]
    const certain = [{ ...keyed('lasting'), keepMs: 2 * dayMs }, { ...keyed('fresh'), keepMs: 30_000 }]
    await put(jobs, [done, failed, ...certain])
    for (const name of ['done', 'lasting']) await complete(jobs, name)
    await bury(jobs, 'failed', 'offline')
    jobs.cluster.aheadMs = dayMs
    await complete(jobs, 'fresh')
    for (const job of [done, failed]) t.match(await put(jobs, [job]), { errorCode: ErrorCode.LEADER_NOT_AVAILABLE })
    t.same((await put(jobs, certain)).known, [0, 1], 'a key that is taken by both dates does not wait')
    if (isRight) await skipDay(jobs)
    else jobs.cluster.aheadMs = 0
    t.same((await put(jobs, [done, failed])).known, isRight ? [] : [0, 1])
    await jobs.done()
  })
}
