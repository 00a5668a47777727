/** Results on disks that fill up or are damaged. */
import t from 'tap'
import { spaceLimits } from '../../../../src/actors/partition/pending/disk-space.ts'
import { override } from '../../../support/override.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { type Jobs, open, setUp } from './kit.ts'
import { complete, countsOf, flipResult, hourMs, putTree, statuses, waitRequest } from './results-kit.ts'

t.test('results leave the space that reservations need', async t => {
  override(t, spaceLimits, { floorBytesMin: 1 << 20 })
  const jobs = await setUp({ initial: [1], config: { segmentBytesMax: 1 << 18 } })
  const { disk } = jobs.leader
  for (let i = 0; i < 80; i++) await putTree(jobs, { name: 'a', keepMs: hourMs })
  disk.capacity = disk.usedBytes + (2 << 20)
  for (let i = 0; i < 80; i++) {
    await complete(jobs, 'a', 'x'.repeat(40_000))
    await jobs.cluster.run(10)
  }
  t.match(countsOf(jobs), { ready: 0, reserved: 0 })
  t.ok(countsOf(jobs).resultBytes > 1 << 20, 'results were kept while there was space')
  t.same(await statuses(jobs, 80), ['completed dropped'])
  await jobs.done()
})

/** Reads a result twice a second, from whichever replica leads. @returns whether it succeeded */
async function readsResult (jobs: Jobs, id: number): Promise<boolean> {
  for (let i = 0; i < 40; i++) {
    jobs.leader = await jobs.cluster.elected()
    if ((await jobs.call(waitRequest(1, [id]))).errorCode === ErrorCode.NONE) return true
    await jobs.cluster.run(500)
  }
  return false
}

async function uncachedResult (jobs: Jobs): Promise<number> {
  const { a: id } = await putTree(jobs, { name: 'a', keepMs: hourMs })
  await complete(jobs, 'a', 'precious')
  await jobs.failOver()
  await jobs.cluster.even()
  return id
}

t.test('a result that is damaged everywhere is searched for only once in ten minutes', async t => {
  const jobs = await open(t, {}, { initial: [1, 2, 3] })
  const id = await uncachedResult(jobs)
  for (const node of jobs.cluster.live) flipResult(node)
  t.notOk(await readsResult(jobs, id))
  const { term } = jobs.leader.replica
  for (let i = 0; i < 3; i++) {
    await jobs.cluster.run(20_000)
    await readsResult(jobs, id)
  }
  t.equal(jobs.leader.replica.term, term)
  await jobs.cluster.run(480_000)
  await readsResult(jobs, id)
  t.ok(jobs.leader.replica.term > term)
})

t.test('the only intact result is found again whenever a damaged replica has taken over', async t => {
  const jobs = await open(t, {}, { initial: [1, 2, 3] })
  const id = await uncachedResult(jobs)
  for (const node of [jobs.leader, jobs.cluster.followers[0]!]) flipResult(node)
  for (let i = 0; i < 5; i++) {
    t.ok(await readsResult(jobs, id))
    await jobs.cluster.run(20_000)
    await jobs.failOver()
  }
})
