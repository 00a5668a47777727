/** The cost to a job of each way in which a reservation ends: an attempt, a crash, or nothing. */
import t from 'tap'
import { type Jobs, setUp, textsOf } from './kit.ts'

async function countsOf (jobs: Jobs, id: number): Promise<[state: string, attempts: number, crashes: number]> {
  const { state, attempts, crashes } = await jobs.find(id)
  return [state, attempts, crashes]
}

t.test('postponing gives the attempt back once, however often it is repeated', async t => {
  const jobs = await setUp()
  const id = await jobs.put('x')
  await jobs.finish(id, (await jobs.claim())[0].token, 'ready')
  const [{ token, attempts }] = await jobs.claim()
  t.equal(attempts, 2)
  for (let i = 0; i < 2; i++) t.ok(await jobs.finish(id, token, 'ready', { postpone: true, delayMs: 60_000 }))
  t.match(await jobs.find(id), { state: 'delayed', attempts: 1, reserves: 2 })
  await jobs.finish(id, 0, 'ready', { postpone: true })
  await jobs.failOver()
  t.same(await countsOf(jobs, id), ['ready', 1, 0], 'a job that was not reserved gets nothing back')
  await jobs.done()
})

t.test('a TTR and a lost worker count as crashes, on all replicas and until a kick', async t => {
  const jobs = await setUp()
  const id = await jobs.put('x', { ttrMs: 1000 })
  await jobs.claim()
  await jobs.cluster.run(1100)
  await jobs.call({ kind: 'abandon-jobs', tokens: [(await jobs.claim())[0].token] })
  await jobs.call({ kind: 'abandon-jobs', tokens: [(await jobs.claim())[0].token], postpone: true })
  await jobs.failOver()
  const [job] = await jobs.claim()
  t.match(job, { attempts: 3, crashes: 2 })
  await jobs.finish(id, job.token, 'buried')
  t.same(await countsOf(jobs, id), ['buried', 3, 2])
  await jobs.call({ kind: 'kick-jobs', tube: 'default', limit: 1 })
  t.same(await countsOf(jobs, id), ['ready', 0, 0])
  await jobs.done()
})

t.test('a claim that is abandoned before its response costs nothing', async t => {
  const jobs = await setUp()
  const id = await jobs.put('x')
  const ends = [
    (token: number) => jobs.send({ kind: 'abandon-jobs', tokens: [token], postpone: true }),
    (token: number) => jobs.leader.tell({ kind: 'end-claim', token, isAbandoned: true })
  ]
  for (const end of ends) {
    const commit = await jobs.holdCommits()
    const request = jobs.claimRequest()
    const claimed = jobs.send(request)
    await jobs.cluster.run(20)
    end(request.token)
    await commit()
    await jobs.cluster.run(100)
    t.same(textsOf(claimed(), request.token), [])
    t.same(await countsOf(jobs, id), ['ready', 0, 0])
  }
  const [{ token }] = await jobs.claim()
  jobs.leader.tell({ kind: 'end-claim', token, isAbandoned: true })
  await jobs.cluster.run(100)
  t.equal(await jobs.state(id), 'reserved', 'the worker may have a job that was sent')
  await jobs.done()
})

t.test('a count of postponements survives a repeat and a failover', async t => {
  const jobs = await setUp()
  const id = await jobs.put('x')
  const [{ token }] = await jobs.claim()
  for (let i = 0; i < 2; i++) await jobs.finish(id, token, 'ready', { postpone: true, postponements: 1 })
  await jobs.failOver()
  t.equal((await jobs.claim())[0].postponements, 1)
  await jobs.done()
})
