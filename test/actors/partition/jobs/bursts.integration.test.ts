/** The leader serves thousands of jobs at once. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { replayLimits } from '../../../../src/actors/partition/pending/log-replay.ts'
import { override } from '../../../support/override.ts'
import { jobOf, onReply, open, setUp } from './kit.ts'

t.test('many idempotency keys are put again while they are in flight', async t => {
  const jobs = await setUp()
  const many = Array.from({ length: 10_000 }, (_, i) => (jobs.putRequest('x', { ownId: `order ${i}` }) as any).jobs[0])
  const [first, second] = [1, 2].map(() => jobs.cluster.ask(jobs.leader, { kind: 'put-jobs', jobs: many })) as [
    number,
    number
  ]
  t.equal((await onReply(jobs, jobs.leader, first)).known.length, 0)
  t.equal((await onReply(jobs, jobs.leader, second)).known.length, many.length)
  await jobs.done()
})

t.test('a new leader indexes its jobs in steps, and refuses requests until it knows them all', async t => {
  const jobs = await open(t)
  const { cluster, leader } = jobs
  jobs.send({ kind: 'put-jobs', jobs: Array(16_384).fill(jobOf('', { priority: 1 })) })
  const urgent = await jobs.put('urgent')
  await leader.stop()
  leader.start()
  const first = { kind: 'find-job', id: 0, tube: 'default', state: 'ready', limit: 1, withBody: false }
  const responses: Array<() => any> = []
  while (cluster.partitions.get(leader.member)!.measures.jobCounts === undefined || !leader.isUp) {
    if (leader.isUp) responses.push(jobs.send(first))
    await cluster.run(0.5)
  }
  const last = await jobs.call(first)
  const errors = responses.map(response => response()).filter(({ jobs }) => jobs[0]?.id !== urgent)
  t.same(new Set(errors.map(({ errorCode }) => errorCode)), new Set([ErrorCode.NOT_LEADER_OR_FOLLOWER]))
  t.match(last.jobs, [{ id: urgent }])
})

t.test('a restarted leader shows progress while it loads its snapshot, and while it indexes the jobs', async t => {
  override(t, replayLimits, { unsavedBytesMax: 1 })
  const jobs = await open(t)
  const { cluster, leader } = jobs
  jobs.send({ kind: 'put-jobs', jobs: Array(16_384).fill(jobOf('')) })
  await jobs.put('last')
  const partition = () => cluster.partitions.get(leader.member)!
  const end = partition().measures.jobsEnd
  await leader.stop()
  leader.start()
  const loading = new Set<number>()
  while (partition().measures.jobCounts === undefined || !leader.isUp) {
    if (leader.isUp && partition().measures.jobsEnd < end) loading.add(partition().measures.jobsLoadProgress)
    await cluster.run(0.25)
  }
  t.ok(loading.size > 1, 'the snapshot')
  t.ok(partition().measures.jobsLoadProgress >= partition().measures.jobsEnd + 16_384, 'the indexes')
})
