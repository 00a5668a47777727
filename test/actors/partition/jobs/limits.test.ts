/** The leader's state besides the jobs is bounded, and shrinks when jobs end. */
import t from 'tap'
import { JobHistories } from '../../../../src/actors/partition/jobs/queue/job-histories.ts'
import { type JobLimits, jobLimitsOf } from '../../../../src/actors/partition/jobs/job-limits.ts'
import type { TubeCounts } from '../../../../src/actors/partition/jobs/messages.ts'
import { ErrorCode } from '../../../../src/domain/error-code.ts'
import { type Jobs, setUp } from './kit.ts'

const limited = async (limits: Partial<JobLimits>): Promise<Jobs> =>
  await setUp({ jobs: { jobLimits: { ...jobLimitsOf(), ...limits } } })
const full = { errorCode: ErrorCode.POLICY_VIOLATION }
const throttled = { errorCode: ErrorCode.THROTTLING_QUOTA_EXCEEDED }

t.test('a put is refused that would begin one tube too many', async t => {
  const jobs = await limited({ tubesMax: 2 })
  const responses = ['a', 'b', 'c'].map(tube => jobs.send(jobs.putRequest('x', { tube })))
  await jobs.cluster.run(100)
  t.match(responses.map(response => response()), [{ ids: [1] }, { ids: [2] }, full])
  t.equal(await jobs.put('x', { tube: 'b' }), 3)
  t.same(await jobs.claim({ tubes: ['c'] }), [], 'workers have a margin')
  t.match(await jobs.call(jobs.claimRequest({ tubes: ['c', 'd'] })), throttled)
  await jobs.finish(1, 0, 'deleted')
  t.equal(await jobs.put('x', { tube: 'c' }), 4)
  await jobs.done()
})

t.test('the tubes that clients use are limited across all threads', async t => {
  const jobs = await limited({ tubesMax: 2 })
  const use = (from: number, names: string[]): void =>
    jobs.leader.tell({ kind: 'use-tubes', from, tubes: names.map(name => [name, 1, 0]) })
  const users = async (): Promise<string> => {
    const { tubes } = await jobs.call({ kind: 'list-tubes', tube: '', limit: 10 })
    return (tubes as TubeCounts[]).map(({ name, using }) => `${name}${using}`).join(' ')
  }
  use(1, ['a', 'b'])
  use(2, ['c', 'd', 'a'])
  t.equal(await users(), 'a2 b1 c1')
  use(1, [])
  use(2, ['c', 'd', 'a'])
  t.equal(await users(), 'a1 c1 d1', 'a later report adds the tube once there is room')
  await jobs.done()
})

t.test('own ids are limited in bytes', async t => {
  const jobs = await limited({ idempotencyKeysBytesMax: 10 })
  const id = await jobs.put('x', { ownId: '0123456789' })
  t.match(await jobs.call(jobs.putRequest('x', { ownId: 'a' })), full)
  t.equal(await jobs.put('x', { ownId: '0123456789' }), id)
  await jobs.put('without an own id')
  await jobs.finish(id, 0, 'deleted')
  await jobs.put('x', { ownId: 'a' })
  await jobs.done()
})

t.test('puts in flight are limited in bytes, and reservations in number', async t => {
  const jobs = await limited({ putsBytesMax: 1500, reservationsMax: 1 })
  const commit = await jobs.holdCommits()
  const put = jobs.putRequest('x'.repeat(1000), { ownId: 'a' })
  const [first, same] = [jobs.send(put), jobs.send(put)]
  t.match(await jobs.call(jobs.putRequest('y')), throttled)
  await commit()
  await jobs.put('y')
  t.same([first().ids, same().ids], [[1], [1]])
  const [{ id, token }] = await jobs.claim()
  t.match(await jobs.call(jobs.claimRequest()), throttled)
  await jobs.finish(id, token, 'deleted')
  t.equal((await jobs.claim()).length, 1)
  await jobs.done()
})

t.test('a list of some tubes has the first ones by name', async t => {
  const jobs = await setUp()
  for (const tube of 'qwertyuiopasdfghjklzxcvbnm') await jobs.put('x', { tube })
  const list = await jobs.call({ kind: 'list-tubes', tube: '', limit: 3 })
  t.match(list, { tubes: [{ name: 'a' }, { name: 'b' }, { name: 'c' }], omitted: 23 })
  await jobs.done()
})

t.test('the statistics that changed longest ago are forgotten', async t => {
  const histories = new JobHistories(10)
  for (let id = 1; id <= 100; id++) for (const changed of [id, 1]) histories.of(changed).releases++
  const kept = Array.from({ length: 100 }, (_, i) => i + 1).filter(id => histories.find(id) !== undefined)
  t.ok(kept.length >= 10 && kept.length <= 20 && kept.includes(100))
  t.equal(histories.find(1)!.releases, 101)
})

t.test('claims whose responses wait for a commit count towards the limit', async t => {
  const jobs = await limited({ claimsMax: 3 })
  await jobs.put('x')
  const commit = await jobs.holdCommits()
  const first = jobs.send(jobs.claimRequest())
  const others = [jobs.send(jobs.claimRequest()), jobs.send(jobs.claimRequest())]
  await jobs.cluster.run(100)
  t.match(await jobs.call(jobs.claimRequest()), throttled)
  await commit()
  for (const response of [first, ...others]) t.match(response(), { errorCode: ErrorCode.NONE })
  t.same(await jobs.claim(), [])
})
