/** The sequences of events that could break the quotas on jobs, job keys and tubes. */
import t, { type Test } from 'tap'
import { unlimitedMemory } from '../../../../src/actors/common/state-memory.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { QuotaIndex, type StoredQuota } from '../../../../src/protocol/domain/prefix-quota.ts'
import { jobOf, limitsRequest, open } from './kit.ts'

type Limits = Record<string, StoredQuota['limits']>

async function withQuotas (t: Test, first: Limits, initial = [1]) {
  let index = new QuotaIndex()
  const set = (all: Limits): void => {
    const quotas = Object.entries(all).map(([name, limits]) => ({ name, limits }))
    index = new QuotaIndex({ version: index.version + 1, quotas })
  }
  set(first)
  const jobs = await open(t, {}, { initial, jobs: { stateMemory: { ...unlimitedMemory, quotas: () => index } } as {} })
  const request = (tube: string, count = 1, job = {}, more = {}): object => (
    { kind: 'put-jobs', jobs: Array.from({ length: count }, () => jobOf('x', { tube, ...job })), ...more }
  )
  const fits = async (...put: Parameters<typeof request>): Promise<boolean> =>
    (await jobs.call(request(...put))).errorCode === ErrorCode.NONE
  const uses = async (): Promise<string[]> =>
    (await jobs.call({ kind: 'measure-quotas' })).uses.map((use: unknown[]) => use.join(' '))
  return { jobs, set, request, fits, uses }
}

t.test('every matching quota applies, and a refusal names the one that is reached', async t => {
  const { jobs, request, fits, uses } = await withQuotas(t, { 'shop-*': { jobs: 5 }, 'shop-mail': { jobs: 2 } })
  t.same([await fits('shop-mail', 2), await fits('shop-mail-2', 3), await fits('bank', 100)], [true, true, true])
  const errorCode = ErrorCode.POLICY_VIOLATION
  t.match(await jobs.call(request('shop-mail')), { errorCode, errorMessage: /"shop-mail" limits unfinished jobs to 2/ })
  t.match(await jobs.call(request('shop-sms')), { errorCode, errorMessage: /"shop-\*" limits unfinished jobs to 5/ })
  t.same(await uses(), ['shop-* jobs 5', 'shop-mail jobs 2'])
})

t.test('puts in flight count, but a tube or key that several of them add counts once', async t => {
  const { jobs, request, uses } = await withQuotas(t, { '*': { jobs: 4, tubes: 2, jobKeys: 2 } }, [1, 2, 3])
  const commit = await jobs.holdCommits()
  const puts = [['a', 'k'], ['a', 'k'], ['b', 'k'], ['c'], ['a', 'other'], ['a'], ['a']]
  const replies = puts.map(([tube, key]) => jobs.send(request(tube!, 1, { key })))
  await jobs.cluster.run(100)
  await commit()
  await jobs.cluster.run(100)
  t.same(replies.map(reply => reply().errorCode === ErrorCode.NONE), [true, true, true, false, false, true, false])
  t.same(await uses(), ['* jobs 4', '* jobKeys 2', '* tubes 2'])
})

t.test('a duplicate, a replacement, a release and a kick pass a full quota', async t => {
  const { jobs, fits, uses } = await withQuotas(t, { default: { jobs: 2 } })
  for (let round = 0; round < 2; round++) {
    t.ok(await fits('default', 2, { ownId: 'same' }))
    t.ok(await fits('default', 1, { debounceId: 'search', delayMs: 60_000 }))
  }
  for (const to of ['ready', 'buried']) {
    const [job] = await jobs.claim()
    t.ok(await jobs.finish(job.id, job.token, to))
  }
  t.match(await jobs.call({ kind: 'kick-jobs', tube: 'default', limit: 1 }), { count: 1 })
  t.same([await fits('default'), await uses()], [false, ['default jobs 2']])
})

t.test('follow-ups pass a full quota, and producers get in again below the limit', async t => {
  const { jobs, fits } = await withQuotas(t, { default: { jobs: 2 } })
  t.same([await fits('default', 2), await fits('default', 2, {}, { origin: 'worker' })], [true, true])
  t.notOk(await fits('default', 999, {}, { origin: 'worker' }), 'beyond the allowance')
  for (const { id, token } of await jobs.claim({ limit: 3 })) {
    t.notOk(await fits('default', 1, {}, { origin: 'producer' }))
    await jobs.finish(id, token, 'deleted')
  }
  t.ok(await fits('default'))
})

t.test('a quota is set below the use, which deletes nothing and lets workers go on', async t => {
  const { set, fits, uses } = await withQuotas(t, {})
  await fits('default', 1000)
  set({ 'd*': { jobs: 1 } })
  t.same([await fits('default'), await fits('default', 10, {}, { origin: 'worker' })], [false, true])
  t.same([await fits('default', 991, {}, { origin: 'worker' }), await uses()], [false, ['d* jobs 1010']])
  set({})
  t.ok(await fits('default'))
})

t.test('a quota changes while a put is in flight', async t => {
  const { jobs, set, request, fits } = await withQuotas(t, { '*': { jobs: 3 } }, [1, 2, 3])
  const commit = await jobs.holdCommits()
  jobs.send(request('a', 3))
  await jobs.cluster.run(50)
  set({ '*': { jobs: 4 } })
  t.notOk(await fits('a', 2))
  await commit()
  t.same([await fits('a'), await fits('a')], [true, false])
})

t.test('a new leader and a restart count what is stored', async t => {
  const { jobs, fits, uses } = await withQuotas(t, { '*': { jobs: 3, jobKeys: 1, tubes: 5 } }, [1, 2, 3])
  await fits('a', 3, { key: 'k', delayMs: 86_400_000 })
  await jobs.call(limitsRequest({ concurrency: 1 }, 'b'))
  for (const event of ['failOver', 'restart'] as const) {
    await jobs[event]()
    t.same([await fits('a'), await uses()], [false, ['* jobs 3', '* jobKeys 1', '* tubes 2']], event)
  }
})

t.test('limits and pauses take a tube, which is free again once they and its jobs are gone', async t => {
  const { jobs, fits } = await withQuotas(t, { '*': { tubes: 1 } })
  const pause = { kind: 'pause-tube', tube: 'b', pauseMs: 1, isEndless: true }
  t.match(await jobs.call(limitsRequest({ concurrency: 1 }, 'a')), { errorCode: ErrorCode.NONE })
  for (const request of [limitsRequest({ concurrency: 1 }, 'b'), pause]) {
    t.match(await jobs.call(request), { errorCode: ErrorCode.POLICY_VIOLATION, errorMessage: /limits tubes to 1/ })
  }
  t.same([await fits('b'), await fits('a')], [false, true])
  await jobs.call(limitsRequest({}, 'a'))
  t.notOk(await fits('b'))
  const [job] = await jobs.claim({ tubes: ['a'] })
  await jobs.finish(job.id, job.token, 'deleted')
  t.match(await jobs.call(pause), { errorCode: ErrorCode.NONE })
})

t.test('a worker that does not mark its follow-ups drains a full quota', async t => {
  const { jobs, fits, uses } = await withQuotas(t, { '*': { jobs: 2 } })
  t.same([await fits('first', 2), await fits('second')], [true, false])
  for (let round = 0; round < 2; round++) {
    const [{ id, token }] = await jobs.claim({ tubes: ['first'] })
    t.same([await fits('second'), await fits('second')], [true, false])
    await jobs.finish(id, token, 'deleted')
  }
  t.same(await uses(), ['* jobs 2'])
})

t.test('kept results are capped until they expire, while jobs without one pass', async t => {
  const { jobs, request, fits, uses } = await withQuotas(t, { '*': { results: 2 } })
  const kept = { keepMs: 5000 }
  await fits('default', 2, kept)
  for (const { id, token } of await jobs.claim({ limit: 2 })) await jobs.finish(id, token, 'deleted')
  t.match(await jobs.call(request('default', 1, kept)), { errorMessage: /kept results to 2; wait until some expire/ })
  t.same([await fits('default'), await uses()], [true, ['* results 2']])
  await jobs.cluster.run(6000)
  t.same([await uses(), await fits('default', 1, kept)], [[], true])
})

t.test('the puts of one debounce id count once, unless its job is running', async t => {
  const { jobs, request, fits } = await withQuotas(t, { '*': { jobs: 1 } })
  const job = { debounceId: 'search' }
  const replies = [request('default', 3, job), request('default', 1, job)].map(put => jobs.send(put))
  await jobs.cluster.run(100)
  t.same(replies.map(reply => reply().errorCode), [ErrorCode.NONE, ErrorCode.NONE])
  t.equal((await jobs.claim()).length, 1)
  t.notOk(await fits('default', 1, job, { origin: 'producer' }))
  t.match(await jobs.call(request('default', 5)), { errorMessage: /this request alone adds 5/ })
})

t.test('neither a new leader nor the change of another quota renews a spent allowance', async t => {
  const { jobs, set, fits } = await withQuotas(t, { '*': { jobs: 1 } }, [1, 2, 3])
  const followUps = async (count: number): Promise<boolean> => await fits('default', count, {}, { origin: 'worker' })
  t.same([await fits('default'), await followUps(1000), await followUps(1)], [true, true, false])
  set({ '*': { jobs: 1 }, other: { jobs: 5 } })
  t.notOk(await followUps(1))
  await jobs.failOver()
  t.notOk(await followUps(1))
})
