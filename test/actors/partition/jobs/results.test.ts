/** Results, progress, waits and last errors of single jobs. */
import t, { type Test } from 'tap'
import { stallErrors } from '../../../../src/protocol/domain/job-stalls.ts'
import { type JobLimits, jobLimitsOf } from '../../../../src/actors/partition/jobs/job-limits.ts'
import type { JobSettings } from '../../../../src/actors/partition/jobs/leader-queue.ts'
import { idleWaitMsMax } from '../../../../src/actors/partition/jobs/messages.ts'
import { spaceLimits } from '../../../../src/actors/partition/pending/disk-space.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { deletionWaitMs } from '../../../broker/clock/kit.ts'
import { type Jobs, setUp } from './kit.ts'
import {
  bury,
  childrenOf,
  complete,
  countsOf,
  flipResult,
  hourMs,
  leaves,
  putTree,
  statuses,
  take,
  waitRequest,
  wordsOf
} from './results-kit.ts'

async function open (t: Test, settings: JobSettings = {}, initial = [1]): Promise<Jobs> {
  const jobs = await setUp({ jobs: settings, initial })
  t.teardown(async () => await jobs.done())
  return jobs
}
const limited = (limits: Partial<JobLimits>): JobSettings => ({ jobLimits: { ...jobLimitsOf(), ...limits } })
const kept = async (jobs: Jobs, name: string, keepMs = hourMs): Promise<number> =>
  (await putTree(jobs, { name, keepMs }))[name]
const reported = (reply: any): string[] | undefined => reply?.jobs.map(wordsOf)

t.test('a result, its key, its token and last errors outlive the leader; progress and waits do not', async t => {
  const jobs = await open(t, {}, [1, 2, 3])
  const { a } = await putTree(jobs, { name: 'a', keepMs: hourMs, ownId: 'once' })
  const [b, c] = [await kept(jobs, 'b'), await kept(jobs, 'c')]
  const { token, keepsResult } = await complete(jobs, 'a', '42')
  t.equal(keepsResult, true)
  await bury(jobs, 'b', 'no space')
  const held = await take(jobs, 'c')
  await jobs.call({ kind: 'extend-job', id: c, token: held.token, progress: Buffer.from('half') })
  t.same(await statuses(jobs, a, b, c, 99), ['completed 42', 'buried (no space)', 'reserved half', 'unknown'])
  await jobs.call(waitRequest(1, [c], { waitMs: 0 }))
  await jobs.failOver()
  t.same(await statuses(jobs, a, b, c), ['completed 42', 'buried (no space)', 'reserved'])
  t.match(await jobs.call(waitRequest(1, [], { isNew: false })), { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND })
  const again = { kind: 'finish-job', id: a, token, to: 'deleted', delayMs: 0, priority: -1, result: Buffer.from('43') }
  t.match(await jobs.call(again), { isDone: true, isRepeated: true })
  t.same(await putTree(jobs, { name: 'a', ownId: 'once' }), { a })
  for (const to of ['deleted', 'ready', 'buried']) t.equal(await jobs.finish(a, 0, to), false)
  t.same((await jobs.call({ kind: 'claim-job', id: a, token: 500 })).jobs, [])
  t.equal(await jobs.finish(b, 0, 'ready'), true)
  t.same(await statuses(jobs, a, b), ['completed 42', 'ready (no space)'])
  t.match(await jobs.find(a), { state: 'done', outcome: 'completed', keepMs: hourMs, body: Buffer.from('42') })
  t.match((await jobs.call({ kind: 'list-tubes', tube: 'a', limit: 1 })).tubes, [{ done: 1, ready: 0 }])

  const waiting = jobs.send(waitRequest(2, [c, 99]))
  jobs.cluster.links.apart.add(jobs.leader.member)
  await jobs.cluster.until(() => waiting() !== undefined, 'a response')
  t.match(
    waiting(),
    { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER },
    'a leader without a majority calls no job unknown'
  )
})

t.test('a result frees its key when it expires, and its slot soon after', async t => {
  const jobs = await open(t)
  const { a } = await putTree(jobs, { name: 'a', keepMs: 30, ownId: 'once' })
  const b = await kept(jobs, 'b', 30)
  await complete(jobs, 'a')
  const { token } = await complete(jobs, 'b')
  await jobs.cluster.run(30)
  t.same([await statuses(jobs, a, b), countsOf(jobs).done], [['unknown', 'unknown'], 2])
  t.not((await putTree(jobs, { name: 'a', ownId: 'once' })).a, a)
  await jobs.cluster.run(300)
  t.match(countsOf(jobs), { done: 0, resultBytes: 0, evictedResults: 0 })
  t.equal(await jobs.finish(b, token, 'deleted'), true, "the worker's retry is still recognised")
  const c = await kept(jobs, 'c')
  await jobs.finish(c, 0, 'deleted')
  t.same(await statuses(jobs, c), ['cancelled'], 'a delete without a reservation cancels a job outside flows too')
})

t.test('a clock that is briefly ahead removes no result, and prolongs none', async t => {
  const jobs = await setUp({ initial: [1], guardsClock: true })
  const { cluster } = jobs
  const ids = [await kept(jobs, 'before'), await kept(jobs, 'during', 5000)]
  await complete(jobs, 'before')
  cluster.aheadMs = 24 * hourMs
  await complete(jobs, 'during')
  await cluster.run(2000)
  t.same(await statuses(jobs, ...ids), ['completed before!', 'completed during!'])
  cluster.aheadMs = 0
  await cluster.run(4000)
  t.same(await statuses(jobs, ...ids), ['completed before!', 'unknown'])
  cluster.aheadMs = 24 * hourMs
  await cluster.run(120_000)
  t.equal(countsOf(jobs).done, 1, 'results wait longer than deliveries')
  t.same(await statuses(jobs, ids[0]!), ['completed before!'])
  const put = async (): Promise<number> => (await putTree(jobs, { name: 'new', keepMs: 2000, ownId: 'key' })).new
  const first = await put()
  await complete(jobs, 'new')
  await cluster.run(3000)
  t.same(await statuses(jobs, first), ['unknown'], 'a result from after the jump does not wait')
  t.not(await put(), first, 'and its key is free')
  await cluster.run(deletionWaitMs)
  t.equal(countsOf(jobs).done, 0, 'a jump that lasts counts')
  await jobs.done()
})

t.test('a leader that cannot read a result hands over to a replica that can', async t => {
  const jobs = await open(t, {}, [1, 2, 3])
  const id = await kept(jobs, 'a')
  await complete(jobs, 'a', 'precious')
  // The next leader has no result in its cache.
  await jobs.failOver()
  const { cluster, leader } = jobs
  flipResult(leader)
  for (let i = 0; i < 2; i++) {
    t.match(await jobs.call(waitRequest(1, [id])), { errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
  }
  await cluster.run(500)
  jobs.leader = await cluster.elected()
  t.same(await statuses(jobs, id), ['completed precious'])
})

t.test('beyond their budget, the oldest results go, but not those that a parent needs', async t => {
  const jobs = await open(t, limited({ resultsMax: 2, resultsBytesMax: 10 }))
  const ids = [await kept(jobs, 'a', 3 * hourMs), await kept(jobs, 'b', 2 * hourMs), await kept(jobs, 'c')]
  for (const name of 'abc') {
    await complete(jobs, name)
    await jobs.cluster.run(10)
  }
  t.same(await statuses(jobs, ...ids), ['unknown', 'completed b!', 'completed c!'])
  const { root } = await putTree(jobs, { name: 'root', children: leaves('x', 'y') })
  await complete(jobs, 'x', '1234567')
  t.same(await statuses(jobs, ...ids), ['unknown', 'completed dropped', 'completed c!'])
  await complete(jobs, 'y', '1234')
  t.same(await childrenOf(jobs, root), ['completed 1234567', 'completed dropped'])
  t.match(countsOf(jobs), { resultBytes: 9, evictedResults: 2, droppedResults: 1, ready: 1 })
})

t.test('on a nearly full disk, a job completes without its result', async t => {
  const jobs = await open(t)
  const { disk } = jobs.leader
  disk.capacity = disk.usedBytes + 2 * spaceLimits.floorBytesMin
  const id = await kept(jobs, 'a')
  const { token } = await take(jobs, 'a')
  disk.capacity = disk.usedBytes + spaceLimits.floorBytesMin / 16
  await jobs.cluster.run(31_000)
  t.equal(await jobs.finish(id, token, 'deleted', { result: Buffer.from('42') }), true)
  t.same(await statuses(jobs, id), ['completed dropped'])
})

t.test('results and progress are limited in size, and progress in total', async t => {
  const jobs = await open(t, limited({ progressBytesMax: 500 }))
  const held: any[] = []
  for (const name of 'abc') {
    await kept(jobs, name)
    held.push(await take(jobs, name))
    await jobs.call({ ...held.at(-1), kind: 'extend-job', progress: Buffer.from(name) })
  }
  t.same(await statuses(jobs, 1, 2, 3), ['reserved', 'reserved b', 'reserved c'])
  const { id, token } = held[2]
  const tooLarge = { errorCode: ErrorCode.MESSAGE_TOO_LARGE, errorMessage: /the limit is/ }
  t.match(await jobs.call({ kind: 'extend-job', id, token, progress: Buffer.alloc(1025) }), tooLarge)
  t.match(await jobs.call({ kind: 'finish-job', id, token, to: 'deleted', result: Buffer.alloc(65_537) }), tooLarge)
  await jobs.finish(id, token, 'ready')
  const again = await take(jobs, 'c')
  t.same(await statuses(jobs, id), ['reserved'], 'progress ends with its reservation')
  await jobs.finish(id, again.token, 'deleted', { resultDropped: true })
  t.same(await statuses(jobs, id), ['completed dropped'])
})

t.test('a wait reports each job once, whether it settles before, during or between requests', async t => {
  const jobs = await open(t)
  const [early, during, between, kicked] = [
    await kept(jobs, 'a'),
    await kept(jobs, 'b'),
    await kept(jobs, 'c', 1),
    await kept(jobs, 'd')
  ]
  const [plain, deleted] = [await jobs.put('', { tube: 'e' }), await jobs.put('', { tube: 'f' })]
  const next = (more: object = {}): object => waitRequest(1, [], { isNew: false, ...more })
  await complete(jobs, 'a')
  t.same(reported(await jobs.call(waitRequest(1, [early, during, between, kicked, plain, deleted]))), ['completed a!'])
  const waiting = jobs.send(next())
  await complete(jobs, 'b')
  t.same(reported(waiting()), ['completed b!'])
  await complete(jobs, 'c')
  await complete(jobs, 'e')
  await jobs.finish(deleted, 0, 'deleted')
  await bury(jobs, 'd', 'oops')
  await jobs.finish(kicked, 0, 'ready')
  await jobs.cluster.run(300)
  t.same(reported(await jobs.call(next())), ['completed dropped', 'completed', 'cancelled'])
  t.same(reported(await jobs.call(next({ add: [99] }))), ['unknown'])
  t.same(reported(await jobs.call(next({ waitMs: 50 }))), [])
  const replaced = jobs.send(next())
  const last = jobs.send(next())
  await bury(jobs, 'd', 'again')
  t.same([reported(replaced()), reported(last()), countsOf(jobs).awaited], [[], ['buried (again)'], 0])
})

t.test('waits are limited, and forgotten when they end or stay idle', async t => {
  const jobs = await open(t, limited({ waitsMax: 2, awaitedJobsMax: 3 }))
  const ids = [await kept(jobs, 'a'), await kept(jobs, 'b')]
  const throttled = { errorCode: ErrorCode.THROTTLING_QUOTA_EXCEEDED }
  const first = jobs.send(waitRequest(1, ids))
  t.match(await jobs.call(waitRequest(2, ids)), throttled)
  await jobs.call(waitRequest(3, ids.slice(1), { waitMs: 0 }))
  t.match(await jobs.call(waitRequest(4, [])), throttled)
  jobs.leader.tell({ kind: 'end-wait', token: 1 })
  await jobs.cluster.run(10)
  t.same([reported(first()), countsOf(jobs).awaited], [[], 1])
  await jobs.cluster.run(idleWaitMsMax)
  t.equal(countsOf(jobs).awaited, 0)
})

t.test('results, errors and waits are hidden from a client that may not read the tube', async t => {
  const shows = ({ principal }: any, _operation: unknown, tube: string): boolean =>
    principal === 'alice' || tube === 'root'
  const allows = (caller: any, _api: string, operation: unknown, tube: string): boolean =>
    shows(caller, operation, tube)
  const jobs = await open(t, { tubeRights: { canDecide: () => true, allows, shows } })
  const [alice, eve] = ['alice', 'eve'].map(principal => ({ caller: { principal, host: '', listener: '' } }))
  const { root, a, b, c } = await putTree(jobs, { name: 'root', children: leaves('a', 'b', 'c') })
  await complete(jobs, 'a')
  await bury(jobs, 'b', 'secret')
  const find = { kind: 'find-statuses', ids: [root, a] }
  t.same(reported(await jobs.call({ ...find, ...alice })), ['failed (secret)', 'completed a!'])
  t.same(reported(await jobs.call({ ...find, ...eve })), ['failed', 'unknown'])
  const children = { kind: 'list-children', parents: [root], after: 0, limit: 10, ...eve }
  t.same(reported(await jobs.call(children)), ['unknown', 'unknown', 'unknown'])
  t.same(reported(await jobs.call(waitRequest(1, [a, b, c], eve))), ['unknown', 'unknown', 'unknown'])
  const waiting = jobs.send(waitRequest(2, [c], alice))
  t.match(await jobs.call(waitRequest(2, [], eve)), { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND })
  jobs.leader.tell({ kind: 'end-wait', token: 2, ...eve })
  await complete(jobs, 'c')
  t.same(reported(waiting()), ['completed c!'])
})

t.test('an expired TTR and a lost worker are last errors, and postponing without an error keeps the last one', async t => {
  const jobs = await open(t)
  const { a } = await putTree(jobs, { name: 'a', ttrMs: 100 })
  await take(jobs, 'a')
  await jobs.cluster.run(200)
  t.same(await statuses(jobs, a), [`ready (${stallErrors.expired})`])
  await jobs.call({ kind: 'abandon-jobs', tokens: [(await take(jobs, 'a')).token] })
  await jobs.call({ kind: 'abandon-jobs', tokens: [(await take(jobs, 'a')).token], postpone: true })
  const { token } = await take(jobs, 'a')
  for (let i = 0; i < 2; i++) t.equal(await jobs.finish(a, token, 'ready', { postpone: true }), true)
  t.match(await jobs.find(a), { attempts: 2, lastError: stallErrors.lost })
})

t.test("beyond their budget, errors stay in the leader's memory", async t => {
  const jobs = await open(t, limited({ errorsBytesMax: 1 }))
  const id = await jobs.put('', { tube: 'a' })
  await jobs.finish(id, (await take(jobs, 'a')).token, 'ready', { error: 'first' })
  await bury(jobs, 'a', 'second')
  t.same(await statuses(jobs, id), ['buried (second)'])
  await jobs.restart()
  t.same(await statuses(jobs, id), ['buried'])
})

t.test('a result that was stored while the clock was ahead expires after the correction', async t => {
  for (const restarts of [false, true]) {
    const jobs = await open(t)
    const id = await kept(jobs, 'a', 10_000)
    jobs.cluster.aheadMs = 24 * hourMs
    await complete(jobs, 'a')
    jobs.cluster.aheadMs = 0
    if (restarts) await jobs.restart()
    await jobs.cluster.run(9000)
    t.same(await statuses(jobs, id), ['completed a!'])
    await jobs.cluster.run(3000)
    t.same(await statuses(jobs, id), ['unknown'])
  }
})
