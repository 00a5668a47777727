/** The limits of a tube: concurrency, rates and attempts, also under a new leader. */
import t from 'tap'
import { jobLimitsOf } from '../../../../src/actors/partition/jobs/job-limits.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { type Jobs, limitsRequest, setUp, textsOf } from './kit.ts'
import { complete, flowRequest, leaves } from './results-kit.ts'

/** Puts a job for each letter, which is its key and its body. A dot stands for a job without a key. */
function putKeys (keys: string, more: object = {}): object {
  const job = { tube: 'default', priority: 0, delayMs: 0, ttrMs: 600_000, ownId: '', ...more }
  return {
    kind: 'put-jobs',
    jobs: Array.from(keys, key => ({ ...job, body: Buffer.from(key), ...key !== '.' && { key } }))
  }
}

const tubeOf = async (jobs: Jobs): Promise<any> =>
  (await jobs.call({ kind: 'list-tubes', tube: 'default', limit: 1 })).tubes[0]
const claimAll = async (jobs: Jobs): Promise<any[]> => await jobs.claim({ limit: 1000 })
const keysOf = (claimed: readonly any[]): string => claimed.map(({ text }) => text).join('')

/** Sends a claim that waits. @returns what gives its jobs, or undefined while it has no response */
function waitFor (jobs: Jobs): () => any[] | undefined {
  const request = jobs.claimRequest({ waitMs: 60_000 })
  const response = jobs.send(request)
  return () => response() && textsOf(response(), request.token)
}

t.test('concurrency counts claims in flight, survives a failover, and every end of a reservation frees it', async t => {
  const jobs = await setUp()
  await jobs.call(limitsRequest({ concurrency: 2 }))
  const { ids } = await jobs.call(putKeys('........', { keepMs: 60_000 }))
  const commit = await jobs.holdCommits()
  const waits = [waitFor(jobs), waitFor(jobs), waitFor(jobs)]
  await jobs.cluster.run(20)
  await commit()
  await jobs.cluster.run(50)
  t.same(waits.map(wait => wait()?.length), [1, 1, undefined])
  await jobs.failOver()
  t.same(await claimAll(jobs), [])
  t.match(await jobs.call({ kind: 'claim-job', id: ids[7], token: 1000 }), { errorCode: 0, jobs: { length: 0 } })
  t.match(await tubeOf(jobs), { heldBy: 'concurrency', reserved: 2, limits: { concurrency: 2 } })
  let [held] = waits[0]!()!
  for (const to of ['deleted', 'buried', 'ready', 'lost']) {
    const next = waitFor(jobs)
    await jobs.cluster.run(20)
    t.equal(next(), undefined)
    if (to === 'lost') await jobs.call({ kind: 'abandon-jobs', tokens: [held.token] })
    else await jobs.finish(held.id, held.token, to, { delayMs: 600_000 })
    await jobs.cluster.run(50)
    t.equal(next()?.length, 1, to)
    held = next()![0]
  }
  const last = waitFor(jobs)
  await jobs.call(limitsRequest({}))
  await jobs.cluster.run(50)
  t.equal(last()?.length, 1, 'lifting the limits wakes claims')
  t.notOk('limits' in await tubeOf(jobs))
  await jobs.done()
})

t.test('a key at its limit is passed over, and an operator sees which', async t => {
  const jobs = await setUp()
  await jobs.call(putKeys('...'))
  await jobs.call(limitsRequest({ keyConcurrency: 2 }))
  t.equal(keysOf(await claimAll(jobs)), '..', 'jobs without a key share one')
  await jobs.call(putKeys('aaaaab'))
  const claimed = await claimAll(jobs)
  t.equal(keysOf(claimed), 'aba')
  t.equal(claimed[0].key, 'a')
  await jobs.failOver()
  t.same(await claimAll(jobs), [])
  t.match(await tubeOf(jobs), {
    heldBy: 'keyConcurrency',
    keys: 2,
    keysAtLimit: 2,
    busiestKeys: [
      { key: 'a', ready: 3, reserved: 2 },
      { key: /^$/, ready: 1, reserved: 2 },
      { key: 'b', ready: 0, reserved: 1 }
    ]
  })
  const next = waitFor(jobs)
  await jobs.finish(claimed[1].id, claimed[1].token, 'deleted')
  await jobs.cluster.run(50)
  t.equal(next(), undefined)
  await jobs.finish(claimed[0].id, claimed[0].token, 'deleted')
  await jobs.cluster.run(50)
  t.equal(keysOf(next()!), 'a')
  await jobs.call(limitsRequest({ keyConcurrency: 3 }))
  t.same([...keysOf(await claimAll(jobs))].sort(), ['.', 'a'])
  await jobs.done()
})

t.test('a rate allows one burst, which neither setting it again nor a failover repeats', async t => {
  const jobs = await setUp()
  const rate = { rate: 6, perMs: 60_000, burst: 3 }
  await jobs.call(limitsRequest(rate))
  await jobs.call(putKeys('.'.repeat(20)))
  const request = jobs.claimRequest({ limit: 2 })
  for (let i = 0; i < 2; i++) t.equal((await jobs.call(request)).jobs.length, 2, 'a repeated claim is free')
  t.equal((await claimAll(jobs)).length, 1)
  await jobs.call(limitsRequest({ ...rate, concurrency: 100 }))
  t.same(await claimAll(jobs), [])
  t.match(await tubeOf(jobs), { heldBy: 'rate' })
  await jobs.failOver()
  const waits = [waitFor(jobs), waitFor(jobs), waitFor(jobs)]
  const served = (): number => waits.filter(wait => wait() !== undefined).length
  await jobs.cluster.run(8000)
  t.equal(served(), 0)
  await jobs.cluster.run(2500)
  t.equal(served(), 1)
  await jobs.call(limitsRequest({ rate: 10, perMs: 1000 }))
  await jobs.cluster.run(300)
  t.equal(served(), 3, 'a faster rate applies to waiting claims at once')
  await jobs.done()
})

t.test('the leader buries a job whose last attempt ends without its worker', async t => {
  const jobs = await setUp({ initial: [1] })
  await jobs.call(limitsRequest({ attemptsMax: 2 }))
  const id = await jobs.put('x', { ttrMs: 200 })
  const lose = async (postpone: boolean): Promise<string> => {
    await jobs.call({ kind: 'abandon-jobs', tokens: [(await jobs.claim())[0].token], postpone })
    return await jobs.state(id)
  }
  t.same([await lose(false), await lose(true), await lose(false)], ['ready', 'ready', 'buried'])
  await jobs.call({ kind: 'kick-jobs', tube: 'default', limit: 1 })
  for (const state of ['ready', 'buried']) {
    await jobs.claim()
    await jobs.cluster.run(300)
    t.equal(await jobs.state(id), state)
  }
  t.match(await tubeOf(jobs), { exhausted: 2 })
  await jobs.done()
})

t.test('the rate of jobs that no worker has got is refunded, and the next leader knows it', async t => {
  const jobs = await setUp()
  await jobs.call(limitsRequest({ rate: 4, perMs: 86_400_000, isStrict: true }))
  await jobs.call(putKeys('........'))
  for (const wasReceived of [true, false]) {
    const [{ token }] = await jobs.claim()
    await jobs.call({ kind: 'abandon-jobs', tokens: [token], postpone: true, wasReceived })
  }
  const giveBack = ({ id, token }: any): unknown =>
    jobs.send({ kind: 'finish-job', id, token, to: 'ready', delayMs: 0, priority: -1, isUnstarted: true })
  const [first, ...others] = await claimAll(jobs)
  const waiting = jobs.send(jobs.claimRequest({ waitMs: 60_000 }))
  giveBack(first)
  await jobs.cluster.run(100)
  t.match(waiting(), { jobs: [{ id: first.id }] }, 'a worker that waits for the rate gets the place')
  for (const job of others) giveBack(job)
  await jobs.cluster.run(100)
  await jobs.failOver()
  t.equal((await claimAll(jobs)).length, 2)
  await jobs.done()
})

t.test('a claim keeps its order if only some bodies are cached, and records a slow rate once', async t => {
  const jobs = await setUp()
  await jobs.put('old')
  await jobs.failOver()
  await jobs.put('new')
  t.same((await claimAll(jobs)).map(job => job.text), ['old', 'new'])
  await jobs.call(limitsRequest({ rate: 4, perMs: 86_400_000 }))
  await jobs.call(putKeys('...'))
  const before = jobs.leader.log.logEndOffset
  t.same([(await claimAll(jobs)).length, jobs.leader.log.logEndOffset - before], [3, 1])
  await jobs.done()
})

t.test('a repeated flow is recognised when there is no room for the keys of its finished jobs', async t => {
  const jobs = await setUp({ initial: [1], jobs: { jobLimits: { ...jobLimitsOf(), keysMax: 1 } } })
  const flow = flowRequest([{ name: 'root', ownId: 'once', children: leaves('child') }])
  flow.jobs[0].key = 'a'
  await jobs.call(flow)
  await complete(jobs, 'child')
  await jobs.call(putKeys('b'))
  t.match(await jobs.call(flow), { errorCode: ErrorCode.NONE, known: [1] })
  await jobs.done()
})

t.test('what exceeds a bound is refused with its cause', async t => {
  const jobLimits = { ...jobLimitsOf(), limitedTubesMax: 1, keysMax: 2 }
  const jobs = await setUp({ initial: [1], jobs: { jobLimits } })
  const refused = (errorCode: number, errorMessage: RegExp): object => ({ errorCode, errorMessage })
  t.match(await jobs.call(limitsRequest({ rate: 1 })), refused(ErrorCode.INVALID_REQUEST, /period/))
  t.match(
    await jobs.call(limitsRequest({ rate: 1, perMs: 86_400_001 })),
    refused(ErrorCode.INVALID_REQUEST, /up to 86400000/)
  )
  t.match(await jobs.call(limitsRequest({ burst: 1 })), refused(ErrorCode.INVALID_REQUEST, /needs a rate/))
  const requests = [
    limitsRequest({ concurrency: 1 }),
    limitsRequest({ concurrency: 2 }),
    limitsRequest({ concurrency: 1 }, 'other')
  ]
  const responses = [...requests, ...['aba', 'c'].map(keys => putKeys(keys))].map(request => jobs.send(request))
  await jobs.cluster.run(100)
  t.match(responses.map(response => response()), [
    { isDone: true },
    { isDone: true },
    refused(ErrorCode.POLICY_VIOLATION, /at most 1 tubes/),
    { ids: [1, 2, 3] },
    refused(ErrorCode.POLICY_VIOLATION, /at most 2 keys/)
  ])
  t.match(await tubeOf(jobs), { limits: { concurrency: 2 } })
  await jobs.finish(2, 0, 'deleted')
  t.match(await jobs.call(putKeys('ac')), { errorCode: ErrorCode.NONE })
  await jobs.done()
})

t.test('a job that was claimed before its tube had a rate is neither counted nor refunded', async t => {
  for (const isStrict of [false, true]) {
    const jobs = await setUp()
    await jobs.call(limitsRequest({ concurrency: 100 }))
    await jobs.call(putKeys('........'))
    const [{ id, token }] = await jobs.claim()
    await jobs.call(limitsRequest({ rate: 2, perMs: 86_400_000, isStrict }))
    t.equal((await claimAll(jobs)).length, 2)
    await jobs.call({ kind: 'finish-job', id, token, to: 'ready', delayMs: 0, priority: -1, isUnstarted: true })
    t.same(await claimAll(jobs), [])
    await jobs.done()
  }
})
