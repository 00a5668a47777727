/** The sequences that could reset or double a key rate whose usage is stored. */
import t, { type Test } from 'tap'
import type { JobLimits } from '../../../../src/actors/partition/jobs/job-limits.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { shrinkLimits } from '../../../../src/storage/pending/slots.ts'
import { override } from '../../../support/override.ts'
import type { PartitionClusterOptions } from '../replicated-kit.ts'
import { jobOf, type Jobs, limitsRequest, open } from './kit.ts'
import { advance } from './slow-key-rates-kit.ts'

const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000]
const hourly = { keyRate: 1, keyPerMs: hourMs }
/** More than the elections of one test take. */
const slackMs = 30_000
const three = { initial: [1, 2, 3] }

async function openHourly (t: Test, options: PartitionClusterOptions = {}, limits?: Partial<JobLimits>): Promise<Jobs> {
  const jobs = await open(t, limits, { jobs: { hasManualClock: true }, ...options })
  await jobs.call(limitsRequest(hourly))
  return jobs
}

/** Puts a job for each letter. A dash stands for a job without a key. */
const put = async (jobs: Jobs, keys: string): Promise<any> =>
  await jobs.call({ kind: 'put-jobs', jobs: Array.from(keys, key => jobOf(key, key === '-' ? {} : { key })) })

/** Runs all jobs that may start, and returns their keys. */
async function work (jobs: Jobs): Promise<string> {
  const claimed = await jobs.claim({ limit: 100 })
  for (const { id, token } of claimed) await jobs.finish(id, token, 'deleted')
  return claimed.map(({ text }) => text).sort().join('')
}

async function expectStart (t: Test, jobs: Jobs, afterMs: number, keys: string): Promise<void> {
  await advance(jobs, afterMs - slackMs)
  t.equal(await work(jobs), '', 'no key starts early')
  await advance(jobs, slackMs)
  t.equal(await work(jobs), keys, 'no key starts late')
}

t.test('keys have no jobs between their starts, while the leader fails and all brokers restart', async t => {
  const jobs = await openHourly(t, three)
  await put(jobs, 'a-')
  t.equal(await work(jobs), '-a')
  await advance(jobs, hourMs / 2)
  await jobs.failOver()
  await jobs.restart()
  await put(jobs, 'ab-')
  t.equal(await work(jobs), 'b', 'a new key does not wait')
  await expectStart(t, jobs, hourMs / 2, '-a')
})

t.test('the leader fails when a key has used a part of its burst', async t => {
  const jobs = await openHourly(t, three)
  await jobs.call(limitsRequest({ ...hourly, keyBurst: 3 }))
  await put(jobs, 'aa')
  await work(jobs)
  await jobs.failOver()
  await put(jobs, 'aaa')
  t.equal(await work(jobs), 'a')
  await expectStart(t, jobs, hourMs, 'a')
})

t.test('the leader fails just after a start, and its worker asks again much later', async t => {
  const jobs = await openHourly(t, three)
  await put(jobs, 'aa')
  const claim = jobs.claimRequest()
  await jobs.call(claim)
  await jobs.failOver()
  await advance(jobs, hourMs / 2)
  await jobs.finish((await jobs.call(claim)).jobs[0].id, claim.token, 'deleted')
  await jobs.failOver()
  await expectStart(t, jobs, hourMs, 'a')
})

t.test('a start is truncated from the log', async t => {
  const jobs = await openHourly(t, three)
  const { cluster, leader } = jobs
  await put(jobs, 'aa')
  await jobs.holdCommits()
  jobs.send(jobs.claimRequest())
  await cluster.run(10)
  leader.crash(false)
  await cluster.run(10)
  cluster.links.lose = () => false
  cluster.tellPeers(leader.member, false)
  jobs.leader = await cluster.elected()
  leader.start()
  cluster.tellPeers(leader.member, true)
  await cluster.run(500)
  await jobs.restart()
  t.equal(await work(jobs), 'a')
  await expectStart(t, jobs, hourMs, 'a')
})

t.test('the commit of a start takes long, and then the leader fails', async t => {
  const jobs = await openHourly(t, three)
  await put(jobs, 'aa')
  const commit = await jobs.holdCommits()
  const claim = jobs.claimRequest()
  const response = jobs.send(claim)
  await jobs.cluster.run(10)
  jobs.cluster.aheadMs += hourMs / 2
  await commit()
  await jobs.cluster.run(10)
  await jobs.finish(response().jobs[0].id, claim.token, 'deleted')
  await jobs.failOver()
  await expectStart(t, jobs, hourMs, 'a')
})

t.test('a job comes back unstarted before a restart', async t => {
  const jobs = await openHourly(t)
  await put(jobs, 'aa')
  const [{ id, token }] = await jobs.claim()
  await jobs.finish(id, token, 'ready', { postpone: true, isUnstarted: true })
  await jobs.cluster.run(10)
  await jobs.restart()
  t.equal(await work(jobs), 'a')
})

t.test('the segment of a start is trimmed and the table shrinks before a restart', async t => {
  override(t, shrinkLimits, { keptSizeMax: 64 })
  const jobs = await openHourly(t, { config: { segmentBytesMax: 2000, retentionBytes: 0 } })
  const { ids } = await jobs.call({ kind: 'put-jobs', jobs: Array(70).fill(jobOf('', { tube: 'other' })) })
  await put(jobs, 'a')
  await work(jobs)
  const end = jobs.leader.log.logEndOffset
  for (const id of ids) await jobs.finish(id, 0, 'deleted')
  await jobs.cluster.until(() => jobs.leader.log.firstOffset >= end, 'the trimming', 10 * minuteMs)
  await jobs.restart()
  await put(jobs, 'a')
  t.equal(await work(jobs), '')
  await advance(jobs, hourMs)
  t.equal(await work(jobs), 'a')
})

for (const keyPerMs of [dayMs, 10 * minuteMs]) {
  t.test(`the interval changes to ${keyPerMs} ms halfway, and later the broker restarts`, async t => {
    const jobs = await openHourly(t)
    await put(jobs, 'aa')
    await work(jobs)
    await advance(jobs, hourMs / 2)
    await jobs.call(limitsRequest({ keyRate: 1, keyPerMs }))
    await advance(jobs, keyPerMs / 4)
    await jobs.restart()
    await expectStart(t, jobs, keyPerMs / 4, 'a')
  })
}

t.test('the leader fails before it has converted the usage to a new rate', async t => {
  const jobs = await openHourly(t, three)
  await put(jobs, 'aa')
  await work(jobs)
  await jobs.cluster.even()
  const end = jobs.leader.log.logEndOffset + 1
  jobs.cluster.links.lose = message => message.kind === 'append-entries' && message.endOffset > end
  await jobs.call(limitsRequest({ keyRate: 1, keyPerMs: 2 * hourMs }))
  jobs.leader.crash(false)
  await jobs.cluster.run(10)
  jobs.cluster.links.lose = () => false
  jobs.cluster.tellPeers(jobs.leader.member, false)
  jobs.leader = await jobs.cluster.elected()
  await jobs.cluster.run(500)
  await expectStart(t, jobs, 2 * hourMs, 'a')
})

t.test('a fast rate becomes slow while a new leader assumes that it is used up', async t => {
  const jobs = await openHourly(t)
  await jobs.call(limitsRequest({ keyRate: 1, keyPerMs: minuteMs }))
  await put(jobs, 'a')
  await jobs.restart()
  await jobs.call(limitsRequest(hourly))
  await put(jobs, 'b')
  t.equal(await work(jobs), 'ab')
})

t.test('a fast rate becomes slow just after a start, and then the broker restarts', async t => {
  const jobs = await open(t, {}, { jobs: { hasManualClock: true } })
  await jobs.call(limitsRequest({ keyRate: 1, keyPerMs: minuteMs }))
  await put(jobs, 'aa')
  await work(jobs)
  await jobs.call(limitsRequest(hourly))
  await jobs.cluster.run(10)
  await jobs.restart()
  await expectStart(t, jobs, hourMs, 'a')
})

for (const keyRate of [0, 60]) {
  t.test(`the rate becomes ${keyRate} an hour and then slow again, and the broker restarts`, async t => {
    const jobs = await openHourly(t)
    await put(jobs, 'aab')
    await work(jobs)
    await jobs.call(limitsRequest({ keyRate, keyPerMs: keyRate && hourMs }))
    await advance(jobs, minuteMs)
    await jobs.call(limitsRequest(hourly))
    await jobs.restart()
    await put(jobs, 'b')
    t.equal(await work(jobs), 'ab')
  })
}

t.test('a key that only remembers its start counts as a key and not as a job, also after a restart', async t => {
  const jobs = await openHourly(t, { settings: { 'ringmq.pending.max': '2' } }, { keysMax: 1 })
  await put(jobs, 'a')
  await work(jobs)
  await jobs.restart()
  t.match(await put(jobs, 'b'), { errorMessage: /at most 1 keys/ })
  t.equal((await put(jobs, '-')).errorCode, ErrorCode.NONE)
  await work(jobs)
  await advance(jobs, hourMs)
  t.equal((await put(jobs, 'b')).errorCode, ErrorCode.NONE)
})

t.test('the broker restarts with a clock that is a year behind', async t => {
  const jobs = await openHourly(t)
  await put(jobs, 'aa')
  await work(jobs)
  await jobs.leader.stop()
  jobs.cluster.aheadMs -= 365 * dayMs
  jobs.leader.start()
  await jobs.cluster.elected()
  await jobs.cluster.run(100)
  await expectStart(t, jobs, hourMs, 'a')
})

for (const [jumpMs, lastsMs] of [[dayMs, 2000], [dayMs, Infinity], [-dayMs, Infinity]] as const) {
  t.test(`the clock is off by ${jumpMs} ms for ${lastsMs} ms around a start, and the broker restarts`, async t => {
    const jobs = await open(t, {}, { guardsClock: true })
    const { cluster } = jobs
    await jobs.call(limitsRequest({ keyRate: 1, keyPerMs: 2 * minuteMs }))
    await put(jobs, 'aa')
    await work(jobs)
    cluster.aheadMs += jumpMs
    await put(jobs, 'bb')
    t.equal(await work(jobs), 'b')
    await cluster.run(2000)
    if (lastsMs < Infinity) cluster.aheadMs -= jumpMs
    await cluster.run(70_000)
    await jobs.restart()
    await cluster.run(40_000)
    t.equal(await work(jobs), '')
    await cluster.run(10_000)
    t.equal(await work(jobs), 'ab')
  })
}
