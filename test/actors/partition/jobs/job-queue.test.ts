/** The lifecycle of jobs on their leader. */
import t from 'tap'
import { setUp, textsOf } from './kit.ts'

t.test('a job is put, reserved and deleted', async t => {
  const jobs = await setUp({ initial: [1] })
  t.equal(await jobs.put('first'), 1)
  t.equal(await jobs.put('second'), 2)
  const [first] = await jobs.claim()
  t.match(first, { id: 1, tube: 'default', text: 'first', attempts: 1, ttrMs: 60_000 })
  t.equal(await jobs.state(1), 'reserved')
  t.equal(await jobs.finish(1, first.token, 'deleted'), true)
  t.equal(await jobs.state(1), undefined)
  t.equal(await jobs.finish(1, first.token, 'deleted'), true, 'who asks again is told the same')
  t.equal(await jobs.finish(1, 99, 'deleted'), false)
  t.match(await jobs.claim({ limit: 10 }), [{ id: 2, text: 'second' }])
  t.same(await jobs.claim(), [])
  await jobs.done()
})

t.test('the smallest priority of all tubes goes first, then the smallest id', async t => {
  const jobs = await setUp({ initial: [1] })
  await jobs.put('a', { tube: 'one', priority: 5 })
  await jobs.put('b', { tube: 'two', priority: 3 })
  await jobs.put('c', { tube: 'one', priority: 3 })
  await jobs.put('d', { tube: 'three' })
  t.same((await jobs.claim({ tubes: ['one', 'two'], limit: 3 })).map(({ text }) => text), ['b', 'c', 'a'])
  await jobs.done()
})

t.test('a waiting worker gets the next job, and the other workers of the tube keep waiting', async t => {
  const jobs = await setUp({ initial: [1] })
  const waiting = [1, 2].map(() => {
    const request = jobs.claimRequest({ waitMs: 30_000 })
    return { token: request.token, correlation: jobs.cluster.ask(jobs.leader, request) }
  })
  await jobs.put('x')
  const [first, second] = waiting as [typeof waiting[0], typeof waiting[0]]
  await jobs.cluster.until(
    () => jobs.cluster.respond(jobs.leader, first.correlation) !== undefined,
    'the first one has it'
  )
  t.match(textsOf(jobs.cluster.respond(jobs.leader, first.correlation), first.token), [{ text: 'x' }])
  t.equal(jobs.cluster.respond(jobs.leader, second.correlation), undefined)
  jobs.leader.tell({ kind: 'end-claim', token: second.token })
  await jobs.cluster.until(() => jobs.cluster.respond(jobs.leader, second.correlation) !== undefined, 'it ends')
  t.same(jobs.cluster.respond(jobs.leader, second.correlation).jobs, [])
  await jobs.done()
})

t.test('delayed, buried, kicked, released', async t => {
  const jobs = await setUp({ initial: [1] })
  await jobs.put('later', { delayMs: 5000 })
  t.equal(await jobs.state(1), 'delayed')
  t.same(await jobs.claim(), [])
  const [job] = await jobs.claim({ waitMs: 10_000 })
  t.match(job, { id: 1 })
  t.equal(await jobs.finish(1, job.token, 'ready', { priority: 7, delayMs: 2000 }), true)
  t.equal(await jobs.state(1), 'delayed')
  const [again] = await jobs.claim({ waitMs: 10_000 })
  t.match(again, { id: 1, priority: 7, attempts: 2 })
  t.equal(await jobs.finish(1, again.token, 'buried'), true)
  t.equal(await jobs.state(1), 'buried')
  t.same(await jobs.claim(), [])
  t.match(await jobs.call({ kind: 'kick-jobs', tube: 'default', limit: 10 }), { count: 1 })
  t.match(await jobs.claim(), [{ id: 1, attempts: 1 }])
  await jobs.done()
})

t.test('a job goes back when its time to run is over, or its worker is gone', async t => {
  const jobs = await setUp({ initial: [1] })
  await jobs.put('x', { ttrMs: 2000 })
  const [job] = await jobs.claim()
  const [second] = await jobs.claim({ waitMs: 10_000 })
  t.match(second, { id: 1, attempts: 2 })
  t.equal(await jobs.finish(1, job.token, 'deleted'), false, 'the first worker is too late')
  t.match(await jobs.call({ kind: 'abandon-jobs', tokens: [second.token] }), { isDone: true })
  const [third] = await jobs.claim({ waitMs: 1000 })
  t.match(third, { id: 1, attempts: 3 })
  t.equal((await jobs.call({ kind: 'extend-job', id: 1, token: third.token })).isDone, true)
  await jobs.done()
})

t.test('a paused tube keeps its jobs', async t => {
  const jobs = await setUp({ initial: [1] })
  await jobs.put('x')
  t.match(await jobs.call({ kind: 'pause-tube', tube: 'default', pauseMs: 3000 }), { isDone: true })
  t.same(await jobs.claim(), [])
  t.match(await jobs.claim({ waitMs: 10_000 }), [{ text: 'x' }])
  t.match(await jobs.call({ kind: 'pause-tube', tube: 'other', pauseMs: 3000 }), { isDone: false })
  await jobs.done()
})

t.test('another leader knows all jobs, who has them, and the next number', async t => {
  const jobs = await setUp()
  await jobs.put('a')
  await jobs.put('b', { tube: 'other', priority: 9 })
  const [job] = await jobs.claim()
  await jobs.cluster.even()
  jobs.leader.crash(true)
  jobs.leader = await jobs.cluster.elected()
  await jobs.cluster.until(() => jobs.leader.replica.established, 'it leads')
  t.equal(await jobs.put('c'), 3)
  t.equal(await jobs.state(1), 'reserved')
  t.equal(await jobs.finish(1, job.token, 'deleted'), true)
  t.match(await jobs.claim({ tubes: ['default', 'other'], limit: 5 }), [{ text: 'c' }, { text: 'b', priority: 9 }])
  await jobs.done()
})

t.test('the jobs that leave a state of a tube first are shown in their order', async t => {
  const jobs = await setUp({ initial: [1] })
  const idsIn = async (state: string, limit = 1000): Promise<number[]> => {
    const { errorCode, jobs: found } = await jobs.call({
      kind: 'find-job',
      id: 0,
      tube: 'default',
      state,
      limit,
      withBody: true
    })
    t.equal(errorCode, 0)
    for (const job of found) t.equal(job.state, state)
    return found.map(({ id }: { id: number }) => id)
  }
  for (const state of ['ready', 'delayed', 'reserved', 'buried']) t.same(await idsIn(state), [])
  await jobs.put('other', { tube: 'other' })
  const priorities = [5, 3, 9, 3, 7, 1, 3, 8]
  for (const priority of priorities) await jobs.put(`priority ${priority}`, { priority })
  t.same(await idsIn('ready'), [7, 3, 5, 8, 2, 6, 9, 4])
  t.same(await idsIn('ready', 3), [7, 3, 5])
  t.same((await jobs.claim({ tubes: ['other'] })).length, 1)
  const claimed = await jobs.claim({ limit: 3 })
  t.same(await idsIn('reserved'), [3, 5, 7])
  await jobs.finish(5, claimed[0].token, 'buried')
  await jobs.finish(3, claimed[0].token, 'buried')
  await jobs.finish(7, claimed[0].token, 'ready', { delayMs: 5000 })
  t.same([await idsIn('buried'), await idsIn('delayed'), await idsIn('reserved')], [[5, 3], [7], []])
  for (let i = 0; i < 3; i++) await jobs.put('x'.repeat(600_000), { priority: 0 })
  t.same(await idsIn('ready'), [10], 'bodies in one answer have a limit')
  await jobs.done()
})

t.test('a tube says how long its oldest ready job has been so', async t => {
  const jobs = await setUp({ initial: [1] })
  const oldestMs = async (): Promise<number> =>
    (await jobs.call({ kind: 'list-tubes', tube: 'default', limit: 1 })).tubes[0].oldestReadyMs
  await jobs.put('a', { priority: 5 })
  await jobs.cluster.run(60_000)
  await jobs.put('b')
  t.ok(Math.abs(await oldestMs() - 60_000) < 2000, 'though another one goes first')
  const [b, a] = await jobs.claim({ limit: 2 })
  t.equal(await oldestMs(), 0)
  await jobs.finish(a.id, a.token, 'ready')
  t.ok(await oldestMs() < 2000, 'it is ready anew')
  await jobs.finish(b.id, b.token, 'deleted')
  await jobs.done()
})
