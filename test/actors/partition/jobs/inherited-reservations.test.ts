import t, { type Test } from 'tap'
import { type Jobs, open, setUp } from './kit.ts'

const ttrMs = 20_000

async function reserved (t: Test): Promise<{ jobs: Jobs, id: number, token: number }> {
  const jobs = await setUp()
  t.teardown(async () => await jobs.done())
  await jobs.put('x', { ttrMs })
  const [{ id, token }] = await jobs.claim()
  return { jobs, id, token }
}

const renewals: Record<string, (jobs: Jobs, id: number, token: number) => Promise<unknown>> = {
  'a touch': async (jobs, id, token) => (await jobs.call({ kind: 'extend-job', id, token })).isDone,
  'a repeated claim': async (jobs, _, token) => (await jobs.claim({ token }))[0],
  'a new reservation': async (jobs, id, token) => await jobs.finish(id, token, 'ready') && (await jobs.claim())[0]
}
for (const [name, renew] of Object.entries(renewals)) {
  t.test(`${name} gets a whole TTR from the next leader too`, async t => {
    const { jobs, id, token } = await reserved(t)
    await jobs.failOver()
    await jobs.cluster.run(0.75 * ttrMs)
    t.ok(await renew(jobs, id, token))
    await jobs.failOver()
    await jobs.cluster.run(0.9 * ttrMs)
    t.equal(await jobs.state(id), 'reserved')
  })
}

t.test('a new leader records the elapsed time at growing intervals', async t => {
  const jobs = await open(t)
  await jobs.put('x', { ttrMs })
  await jobs.claim()
  const { cluster, leader } = jobs
  await leader.stop()
  leader.start()
  await cluster.elected()
  const writes: number[] = []
  for (let ms = 100; ms <= 2000; ms += 100) {
    const end = leader.log.logEndOffset
    await cluster.run(100)
    if (leader.log.logEndOffset > end) writes.push(ms)
  }
  t.same(writes, [300, 500, 800, 1200, 1700])
  await jobs.restart()
  const { remainingMs } = await jobs.find(1)
  t.ok(remainingMs < ttrMs - 1600 && remainingMs > ttrMs - 2000, 'the next leader grants only the rest')
})
