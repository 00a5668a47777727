/** Reservations that share a commit: with the outcome of the worker's last job, or with the put of a new job. */
import t, { type Test } from 'tap'
import { spaceLimits } from '../../../../src/actors/partition/pending/disk-space.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { finishRequest, jobOf, type Jobs, limitsRequest, open, textsOf } from './kit.ts'

const replicated = async (t: Test): Promise<Jobs> => await open(t, {}, { initial: [1, 2, 3] })
const texts = (reply: any): string[] => textsOf(reply, 0).map(({ text }) => text)

/** Sends a job's outcome and a claim in one turn, as a gateway does. */
function finishAndClaim (jobs: Jobs, last: any, { to = 'deleted', ...more }: Record<string, unknown> = {}) {
  const next = { afterId: last.id, mustFollow: false, claims: 1, ...more }
  const request = { ...jobs.claimRequest({ limit: next.claims as number }), next }
  const [finished, claimed] = [jobs.send(finishRequest(last, to as string)), jobs.send(request)]
  const settled = async (): Promise<any> => {
    await jobs.cluster.until(() => finished() !== undefined && claimed() !== undefined, 'both responses', 5000)
    return claimed()
  }
  return { request, finished, claimed, settled }
}

async function running (jobs: Jobs, ...bodies: string[]): Promise<any> {
  for (const body of bodies) await jobs.put(body)
  return (await jobs.claim())[0]
}

t.test('the next job is reserved before the outcome is committed, even if its body must be read', async t => {
  const jobs = await replicated(t)
  const first = await running(jobs, 'a', 'b')
  await jobs.failOver()
  const commit = await jobs.holdCommits()
  const { claimed, settled } = finishAndClaim(jobs, first)
  await jobs.cluster.run(20)
  const end = jobs.leader.log.logEndOffset
  t.equal(claimed(), undefined, 'no job is returned before its commit')
  await commit()
  t.same(texts(await settled()), ['b'])
  t.equal(jobs.leader.log.logEndOffset, end, 'nothing was appended after the commit')
})

t.test('the response is lost and the leader changes: the retry gets the same answers', async t => {
  const jobs = await replicated(t)
  const first = await running(jobs, 'a', 'b', 'c')
  const { request, settled } = finishAndClaim(jobs, first)
  await settled()
  await jobs.failOver()
  t.ok(await jobs.finish(first.id, first.token, 'deleted'))
  t.match(textsOf(await jobs.call({ ...request, failures: 1 }), 0), [{ text: 'b', attempts: 1 }])
  t.match(await jobs.call(request), { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }, 'a late copy gets nothing')
})

t.test('the tube has a concurrency of 1: the claim looks after the commit of the outcome', async t => {
  const jobs = await open(t)
  await jobs.call(limitsRequest({ concurrency: 1 }))
  const first = await running(jobs, 'a', 'b', 'c')
  t.same(texts(await finishAndClaim(jobs, first, { claims: 2 }).settled()), ['b'])
})

t.test('a finished job does not count against its fairness key', async t => {
  const jobs = await open(t)
  for (const text of ['slow', 'fast', 'slow', 'fast']) await jobs.put(text, { key: text })
  const [, fast] = await jobs.claim({ limit: 2 })
  t.same(texts(await finishAndClaim(jobs, fast).settled()), ['fast'])
})

t.test('a claim that must follow a release gets the released job', async t => {
  const jobs = await open(t)
  const first = await running(jobs, 'a', 'b')
  t.same(texts(await finishAndClaim(jobs, first, { to: 'ready', mustFollow: true }).settled()), ['a'])
})

t.test('the worker leaves while its claim follows the outcome: no job is reserved', async t => {
  const jobs = await replicated(t)
  const first = await running(jobs, 'a', 'b')
  const commit = await jobs.holdCommits()
  const { request, settled } = finishAndClaim(jobs, first, { mustFollow: true })
  jobs.send({ kind: 'abandon-jobs', tokens: [request.token], postpone: true })
  await commit()
  t.same(texts(await settled()), [])
  t.match(await jobs.claim(), [{ text: 'b', attempts: 1 }])
})

t.test('the claims of one request share the size of a response', async t => {
  const jobs = await open(t)
  const first = await running(jobs, 'a', 'b'.repeat(300_000))
  t.same(texts(await finishAndClaim(jobs, first, { claims: 4 }).settled()), [])
  t.equal((await jobs.claim()).length, 1, 'an ordinary claim gets the large job')
})

t.test('too many jobs are reserved: the outcome is stored, and the claim is empty', async t => {
  const jobs = await open(t, { reservationsMax: 1 })
  const { finished, settled } = finishAndClaim(jobs, await running(jobs, 'a', 'b'))
  t.same(texts(await settled()), [])
  t.ok(finished().isDone)
})

t.test('the disk is too full for claims: the outcome is stored, and only a retried claim has jobs', async t => {
  const jobs = await open(t)
  const { request, settled } = finishAndClaim(jobs, await running(jobs, 'a', 'b', 'c'))
  await settled()
  const { disk } = jobs.leader
  disk.capacity = disk.usedBytes + spaceLimits.floorBytesMin / 16
  await jobs.cluster.run(2000)
  const retried = await jobs.call({ ...request, failures: 1 })
  t.same(texts(retried), ['b'])
  const last = finishAndClaim(jobs, { id: retried.jobs[0].id, token: request.token })
  t.match(await last.settled(), { errorCode: ErrorCode.NONE, jobs: [] }, 'an error would hold up the outcome')
  t.ok(last.finished().isDone)
})

t.test('another worker waits: it gets the job that the outcome frees', async t => {
  for (const to of ['deleted', 'ready']) {
    const jobs = await open(t)
    await jobs.call(limitsRequest({ concurrency: 1 }))
    const first = await running(jobs, 'a', 'b')
    const waiting = jobs.send(jobs.claimRequest({ waitMs: 2000 }))
    t.same(texts(await finishAndClaim(jobs, first, { to, mustFollow: to === 'ready' }).settled()), [])
    await jobs.cluster.run(2500)
    t.same(texts(waiting()), [to === 'ready' ? 'a' : 'b'])
  }
})

/** A claim waits, and the followers then receive none of these requests until `commit` is called. */
async function putBeforeWaitingClaim (jobs: Jobs, ...requests: object[]) {
  const request = jobs.claimRequest({ waitMs: 2000, limit: 1 })
  const claimed = jobs.send(request)
  const commit = await jobs.holdCommits()
  for (const request of requests) jobs.send(request)
  await jobs.cluster.run(20)
  return { request, claimed, commit }
}

t.test('a put for a waiting claim is stored as reserved', async t => {
  const jobs = await replicated(t)
  const { request, claimed, commit } = await putBeforeWaitingClaim(jobs, jobs.putRequest('a'))
  const end = jobs.leader.log.logEndOffset
  t.equal(claimed(), undefined, 'no job is returned before its commit')
  await commit()
  t.match(textsOf(claimed(), 0), [{ text: 'a', attempts: 1, putMs: Number, startMs: Number }])
  t.equal(jobs.leader.log.logEndOffset, end, 'nothing was appended after the commit')
  t.match(await jobs.tubes(), [{ reserved: 1, ready: 0 }])

  await jobs.failOver()
  t.same(await jobs.claim(), [], 'the next leader knows the reservation')
  t.match(textsOf(await jobs.call({ ...request, failures: 1 }), 0), [{ text: 'a', attempts: 1 }])
})

t.test('the worker leaves before the commit of the put: the job is given back without an attempt', async t => {
  const jobs = await replicated(t)
  const { request, commit } = await putBeforeWaitingClaim(jobs, jobs.putRequest('a'))
  jobs.send({ kind: 'abandon-jobs', tokens: [request.token], postpone: true })
  await commit()
  t.match(await jobs.claim({ waitMs: 1000 }), [{ text: 'a', attempts: 1, crashes: 0 }])
})

t.test('a new job overtakes neither an uncommitted earlier one nor a better one of its request', async t => {
  const batch = (...priorities: number[]): object => ({
    kind: 'put-jobs',
    jobs: priorities.map((priority, index) => jobOf(`job ${index}`, { priority }))
  })
  const jobs = await replicated(t)
  const { claimed, commit } = await putBeforeWaitingClaim(jobs, batch(5, 1), jobs.putRequest('later', { priority: 1 }))
  await commit()
  await jobs.cluster.run(100)
  t.same(texts(claimed()), ['job 1'])
})

t.test('a new job waits if it is delayed, or its tube is paused or at its limit', async t => {
  const pause = { kind: 'pause-tube', tube: 'default', pauseMs: 60_000, isEndless: true }
  const cases: Record<string, (jobs: Jobs) => Promise<object[]>> = {
    delayed: async jobs => [jobs.putRequest('a', { delayMs: 60_000 })],
    'a pause in flight': async jobs => [pause, jobs.putRequest('a')],
    paused: async jobs => [await jobs.call(pause) && jobs.putRequest('a')],
    limited: async jobs => {
      await jobs.call(limitsRequest({ concurrency: 1 }))
      await running(jobs, 'first')
      return [jobs.putRequest('a')]
    }
  }
  for (const [name, requestsOf] of Object.entries(cases)) {
    const jobs = await replicated(t)
    const { claimed, commit } = await putBeforeWaitingClaim(jobs, ...await requestsOf(jobs))
    await commit()
    await jobs.cluster.run(2500)
    t.same(texts(claimed()), [], name)
  }
})
