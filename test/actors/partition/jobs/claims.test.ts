/** What a claim gets and when, also if bodies cannot be read or the leader cannot write. */
import t, { type Test } from 'tap'
import { readLimits } from '../../../../src/actors/partition/jobs/queue/claims.ts'
import { unlimitedMemory } from '../../../../src/actors/common/state-memory.ts'
import { JobBodies } from '../../../../src/actors/partition/jobs/queue/job-bodies.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { bodyHeadBytes } from '../../../../src/storage/pending/body.ts'
import { override } from '../../../support/override.ts'
import { finishRequest, jobOf, type Jobs, limitsRequest, open, textsOf } from './kit.ts'
import { waitRequest } from './results-kit.ts'

const idsOf = (claimed: ReadonlyArray<{ id: number }>): number[] => claimed.map(({ id }) => id)

/** Returns a leader with job 1, whose body is on a disk that fails to read. */
async function withUnreadableJob (t: Test): Promise<Jobs> {
  const jobs = await open(t)
  await jobs.put('x')
  await jobs.restart()
  jobs.leader.disk.fault = operation => operation === 'read' ? 'EIO' : undefined
  return jobs
}

t.test('a claim ends in time although the job that it picked at once cannot be read', async t => {
  const jobs = await withUnreadableJob(t)
  const claimed = jobs.send(jobs.claimRequest({ waitMs: 500 }))
  await jobs.cluster.run(490)
  t.equal(claimed(), undefined)
  await jobs.cluster.run(30)
  t.match(claimed(), { errorCode: ErrorCode.NONE, jobs: { length: 0 } })
})

t.test('an unreadable job makes way for others, and returns after a second', async t => {
  const jobs = await withUnreadableJob(t)
  await jobs.call(limitsRequest({ concurrency: 2 }))
  await jobs.put('y')
  t.same(idsOf(await jobs.claim({ waitMs: 500 })), [2])
  jobs.leader.disk.fault = undefined
  t.same(await jobs.claim({ waitMs: 500 }), [])
  t.match(await jobs.claim({ waitMs: 600 }), [{ text: 'x', attempts: 1 }])
})

t.test('an unreadable job can be reserved by its id or deleted before it returns', async t => {
  for (const request of [{ kind: 'claim-job', id: 1, token: 9 }, finishRequest({ id: 1 })]) {
    const jobs = await withUnreadableJob(t)
    t.same(await jobs.claim(), [])
    jobs.leader.disk.fault = undefined
    t.match(await jobs.call(request), 'to' in request ? { isDone: true } : { jobs: [{ id: 1 }] })
    t.same(await jobs.claim({ waitMs: 1500 }), [])
  }
})

t.test('a retry that replaces the claim of an unreadable job leaves no empty tube behind', async t => {
  const jobs = await withUnreadableJob(t)
  for (const other of ['old', 'new']) jobs.send(jobs.claimRequest({ tubes: ['default', other], waitMs: 50, token: 1 }))
  await jobs.cluster.run(100)
  t.same((await jobs.tubes()).map(({ name }) => name), ['default'])
})

t.test('a claim that arrives during a hand-over gets the ready job if the hand-over fails', async t => {
  const jobs = await open(t, {}, { initial: [1, 2, 3] })
  const { cluster, leader } = jobs
  await jobs.put('x')
  await cluster.even()
  cluster.links.lose = ({ kind }) => kind === 'timeout-now'
  leader.tell({ kind: 'transfer-leader', to: cluster.followers[0]!.member })
  await cluster.run(10)
  t.same(idsOf(await jobs.claim({ waitMs: 5000 })), [1])
})

t.test('a claim gets at most 1 MiB of stored bodies, but at least one job', async t => {
  const jobs = await open(t)
  const half = 2 ** 19 - bodyHeadBytes
  for (const bytes of [half, half, 0, 2 ** 20, 1, 1, 1]) await jobs.put('', { body: Buffer.alloc(bytes) })
  const listed = await jobs.call({
    kind: 'find-job',
    id: 0,
    tube: 'default',
    state: 'ready',
    limit: 9,
    withBody: false
  })
  t.same(idsOf(listed.jobs), [1, 2], 'and so does a list')
  const search = { text: '', inAnyState: true, cursor: '' }
  const searched = await jobs.call({ kind: 'find-job', id: 0, tube: 'default', state: 'ready', limit: 1, search })
  t.same(idsOf(searched.jobs), [1, 2], 'and a search')
  const claimed: number[][] = []
  for (const limit of [9, 9, 9, 2]) claimed.push(idsOf(await jobs.claim({ limit })))
  t.same(claimed, [[1, 2], [3], [4], [5, 6]])
})

t.test('one turn serves all waiting claims, in the order of their arrival', async t => {
  const jobs = await open(t)
  const claims = [1, 2, 3].map(() => jobs.send(jobs.claimRequest({ waitMs: 100 })))
  await jobs.call({ kind: 'put-jobs', jobs: [jobOf('a'), jobOf('b')] })
  t.same(claims.map(claim => claim() && idsOf(claim().jobs)), [[1], [2], undefined])
})

t.test('a token that is used again gets its own time to wait', async t => {
  const jobs = await open(t)
  jobs.send(jobs.claimRequest({ waitMs: 100, token: 1 }))
  jobs.leader.tell({ kind: 'end-claim', token: 1 })
  await jobs.cluster.run(10)
  const again = jobs.send(jobs.claimRequest({ waitMs: 300, token: 1 }))
  await jobs.cluster.run(290)
  t.equal(again(), undefined)
})

t.test('a repeated claim waits for a change to its jobs, and gets those that it still holds', async t => {
  const jobs = await open(t)
  await jobs.call({ kind: 'put-jobs', jobs: [jobOf('a'), jobOf('b')] })
  const request = jobs.claimRequest({ limit: 2 })
  const [first, second] = textsOf(await jobs.call(request), request.token)
  jobs.send(finishRequest(first, 'ready'))
  t.same(idsOf((await jobs.call(request)).jobs), [2])
  const again = jobs.send(request)
  await jobs.call(finishRequest(second, 'buried'))
  t.match(again(), { jobs: [{ id: 1, attempts: 2 }] }, 'a claim that holds nothing any more starts over')
})

t.test('a worker learns the options that concern it, and no others', async t => {
  const jobs = await open(t)
  const options = [{}, { key: 'k' }, { keepMs: 1 }, { trace: 'T' }, { parent: 5 }, {}]
  await jobs.call({ kind: 'put-jobs', jobs: options.map(more => jobOf('x', more)) })
  const claimed = (await jobs.claim({ limit: 9, token: 7 })).sort((a, b) => a.id - b.id)
  const plain = { tube: 'default', priority: 0, ttrMs: 60_000, attempts: 1, crashes: 0, text: 'x', token: 7 }
  const more = [{}, { key: 'k' }, { keepsResult: true }, { trace: 'T' }, { keepsResult: true, parent: 6 }]
  t.strictSame(
    claimed.map(({ putMs, startMs, ...job }) => job),
    more.map((fields, index) => ({ id: index + 1, ...plain, ...fields }))
  )
})

t.test('jobs return in the millisecond in which they are due, and a pause ends in its own', async t => {
  const jobs = await open(t)
  const { cluster } = jobs
  const waitedMs = async (request: object): Promise<number> => {
    const startMs = cluster.scheduler.now
    jobs.send(request)
    const claimed = jobs.send(jobs.claimRequest({ waitMs: 5000 }))
    while (claimed() === undefined) await cluster.run(1)
    return cluster.scheduler.now - startMs
  }
  await jobs.put('much later', { delayMs: 60_000 })
  const waits = [
    await waitedMs(jobs.putRequest('x', { delayMs: 30, ttrMs: 50 })),
    await waitedMs({ kind: 'find-statuses', ids: [] }),
    await waitedMs({ kind: 'pause-tube', tube: 'default', pauseMs: 80 })
  ]
  t.same(waits, [31, 51, 81], 'each commit takes a part of a millisecond')
})

t.test('claims and waits that have ended leave no timer behind', async t => {
  const jobs = await open(t)
  await jobs.call(limitsRequest({ rate: 1, perMs: 60_000 }))
  await jobs.call({ kind: 'put-jobs', jobs: [jobOf('a'), jobOf('b')] })
  await jobs.claim()
  const timers = async (): Promise<number> => {
    await jobs.cluster.run(3000)
    return jobs.leader.system.stats().timers
  }
  const before = await timers()
  for (const token of [7, 8]) jobs.send(jobs.claimRequest({ waitMs: 60_000, token }))
  await jobs.call(waitRequest(9, [2], { waitMs: 0 }))
  jobs.send(waitRequest(9, [], { isNew: false }))
  t.equal(await timers() - before, 4, 'each has one, and so has the rate')
  for (const token of [7, 8]) jobs.leader.tell({ kind: 'end-claim', token })
  jobs.leader.tell({ kind: 'end-wait', token: 9 })
  await jobs.call(limitsRequest({}))
  t.equal(await timers(), before)
})

t.test('claims take turns at the memory for bodies, and each gets its job', async t => {
  override(t, readLimits, { bytesMax: 1 })
  const jobs = await open(t)
  for (const text of 'xyz') await jobs.put(text)
  await jobs.restart()
  const reads = t.capture(JobBodies.prototype, 'read', JobBodies.prototype.read)
  const claims = [1, 2, 3].map(token => jobs.send(jobs.claimRequest({ token, limit: 1 })))
  await jobs.cluster.run(500)
  t.same(claims.map(claimed => idsOf(claimed().jobs)), [[1], [2], [3]])
  t.equal(reads().length, 3)
})

t.test('bodies are read with pauses while little memory is free', async t => {
  override(t, readLimits, { bytesMax: 1 })
  const jobs = await open(t, {}, { partition: { stateMemory: { ...unlimitedMemory, leftBytes: () => 0 } } })
  for (const text of 'xy') await jobs.put(text)
  await jobs.restart()
  const claims = [1, 2].map(token => jobs.send(jobs.claimRequest({ token, limit: 1 })))
  await jobs.cluster.run(300)
  t.same(claims.map(claimed => claimed()?.jobs.length), [1, undefined])
  await jobs.cluster.run(300)
  t.same(idsOf(claims[1]!().jobs), [2])
})
