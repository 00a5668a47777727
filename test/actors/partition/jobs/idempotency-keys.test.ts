/** Jobs with idempotency keys: a tube has one job per key, whatever happens concurrently. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { onReply, setUp } from './kit.ts'

const own = { ownId: 'order 17' }

t.test('the second one is the first one, as long as that is there', async t => {
  const jobs = await setUp()
  t.match(await jobs.call(jobs.putRequest('a', own)), { errorCode: 0, ids: [1], known: [] })
  t.match(await jobs.call(jobs.putRequest('b', own)), { errorCode: 0, ids: [1], known: [0] })
  t.match(
    await jobs.call(jobs.putRequest('c', { ...own, tube: 'other' })),
    { ids: [2], known: [] },
    'another tube has its own'
  )
  const [job] = await jobs.claim({ limit: 10 })
  t.match(job, { id: 1, text: 'a' })
  t.match(await jobs.call(jobs.putRequest('d', own)), { ids: [1], known: [0] }, 'reserved')
  await jobs.finish(1, job.token, 'buried')
  t.match(await jobs.call(jobs.putRequest('e', own)), { ids: [1], known: [0] }, 'buried')
  await jobs.finish(1, 0, 'deleted')
  t.match(await jobs.call(jobs.putRequest('f', own)), { ids: [3], known: [] })
  await jobs.done()
})

t.test('an id is compared with all that it begins with', async t => {
  const jobs = await setUp()
  const marked = { ownId: '\ufefforder 17' }
  t.match(await jobs.call(jobs.putRequest('a', marked)), { ids: [1], known: [] })
  t.match(await jobs.call(jobs.putRequest('b', marked)), { ids: [1], known: [0] })
  await jobs.done()
})

t.test('one that is there is found though the disk has no room for others', async t => {
  const jobs = await setUp({ initial: [1] })
  const { cluster, leader } = jobs
  await jobs.put('a', own)
  leader.disk.capacity = leader.disk.usedBytes + 1_000_000
  await jobs.put('b')
  await cluster.run(3000)
  t.match(await jobs.call(jobs.putRequest('c', { ownId: 'other' })), { errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
  t.match(await jobs.call(jobs.putRequest('d', own)), { errorCode: 0, ids: [1], known: [0] })
  await jobs.done()
})

t.test('two that come together, and two in one request', async t => {
  const jobs = await setUp()
  const requested = ['a', 'b', 'c'].map(text => jobs.cluster.ask(jobs.leader, jobs.putRequest(text, own)))
  const replies = await Promise.all(requested.map(async correlation => await onReply(jobs, jobs.leader, correlation)))
  t.match(replies, [{ ids: [1], known: [] }, { ids: [1], known: [0] }, { ids: [1], known: [0] }])
  const [job] = (jobs.putRequest('x', { ownId: 'twice' }) as any).jobs
  const [other] = (jobs.putRequest('y') as any).jobs
  t.match(await jobs.call({ kind: 'put-jobs', jobs: [job, other, job] }), { ids: [2, 3, 2], known: [2] })
  t.equal((await jobs.claim({ limit: 10 })).length, 3)
  await jobs.done()
})

t.test('one that comes while the first is being deleted is new', async t => {
  const jobs = await setUp()
  await jobs.put('a', own)
  const [job] = await jobs.claim()
  const deleted = jobs.cluster.ask(jobs.leader, {
    kind: 'finish-job',
    id: 1,
    token: job.token,
    to: 'deleted',
    delayMs: 0,
    priority: -1
  })
  const put = jobs.cluster.ask(jobs.leader, jobs.putRequest('b', own))
  t.match(await onReply(jobs, jobs.leader, deleted), { isDone: true })
  t.match(await onReply(jobs, jobs.leader, put), { ids: [2], known: [] })
  t.match(await jobs.claim(), [{ id: 2, text: 'b' }])
  await jobs.done()
})

t.test('a leader that was deposed, and does not know it, does not say that there is such a job', async t => {
  const jobs = await setUp()
  const { cluster } = jobs
  await jobs.put('a', own)
  await cluster.even()
  const old = jobs.leader
  cluster.links.apart.add(old.member)
  await cluster.until(() => cluster.followers.some(({ replica }) => replica.established), 'another one leads')
  jobs.leader = cluster.followers.find(({ replica }) => replica.established)!
  // The leader responds once it has replayed its log.
  while ((await jobs.call({ kind: 'list-tubes', tube: '', limit: 1 })).errorCode !== 0) await cluster.run(10)
  t.equal(await jobs.finish(1, 0, 'deleted'), true)
  const requested = cluster.ask(old, jobs.putRequest('b', own))
  cluster.links.apart.clear()
  t.not((await onReply(jobs, old, requested)).errorCode, 0)
  t.match(await jobs.call(jobs.putRequest('b', own)), { known: [] })
  await jobs.done()
})

t.test('another leader, and one that was started again, know them', async t => {
  const jobs = await setUp()
  await jobs.put('a', own)
  await jobs.cluster.even()
  jobs.leader.crash(true)
  jobs.leader = await jobs.cluster.elected()
  await jobs.cluster.until(() => jobs.leader.replica.established, 'it leads')
  t.match(await jobs.call(jobs.putRequest('b', own)), { ids: [1], known: [0] })
  await jobs.done()
})

t.test('a job that was buried is tried as often as a new one when it is kicked', async t => {
  const jobs = await setUp()
  await jobs.put('a')
  for (const to of ['ready', 'ready', 'buried']) {
    const [job] = await jobs.claim()
    await jobs.finish(1, job.token, to)
  }
  t.equal(await jobs.finish(1, 0, 'ready'), true)
  t.match(await jobs.call({ kind: 'find-job', id: 1, tube: '', state: 'ready', limit: 1, withBody: false }), {
    jobs: [{ attempts: 0, reserves: 3, kicks: 1 }]
  })
  const [job] = await jobs.claim()
  t.equal(job.attempts, 1)
  await jobs.finish(1, job.token, 'buried')
  t.match(await jobs.call({ kind: 'kick-jobs', tube: 'default', limit: 5 }), { count: 1 })
  t.match(await jobs.call({ kind: 'find-job', id: 1, tube: '', state: 'ready', limit: 1, withBody: false }), {
    jobs: [{ attempts: 0, reserves: 4, kicks: 2 }]
  })
  await jobs.done()
})
