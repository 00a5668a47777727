/** The rates and holds of fairness keys, through slow commits, failovers and requests of older clients. */
import t from 'tap'
import { commitSlackMs } from '../../../../src/actors/partition/jobs/limits/keys.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { finishRequest, jobOf, type Jobs, limitsRequest, open } from './kit.ts'

const intervalMs = 5000
const rate = { keyRate: 1, keyPerMs: intervalMs }
const hold = { delayMs: 3_600_000, postpone: true, holdKey: true }
const three = { initial: [1, 2, 3] }

const put = async (jobs: Jobs, keys: string): Promise<any> =>
  await jobs.call({ kind: 'put-jobs', jobs: Array.from(keys, key => jobOf(key, { key })) })
const started = async (jobs: Jobs): Promise<string> =>
  (await jobs.claim({ limit: 100 })).map(({ text }) => text).sort().join('')
const waitForJob = (jobs: Jobs): () => any => jobs.send(jobs.claimRequest({ waitMs: 60_000 }))

t.test('the leader fails after a key has used its burst and finished its last job', async t => {
  const jobs = await open(t, {}, three)
  await jobs.call(limitsRequest({ ...rate, keyBurst: 2 }))
  await put(jobs, 'aabbbb')
  for (const { id, token } of await jobs.claim({ limit: 100 })) await jobs.finish(id, token, 'deleted')
  await jobs.failOver()
  await put(jobs, 'aa')
  t.equal(await started(jobs), '')
  t.match(await jobs.tubes('default'), [{ heldBy: 'keyRate', keysAtLimit: 2 }])
  await jobs.cluster.run(intervalMs)
  t.equal(await started(jobs), 'ab')
})

t.test('after a failover, a key has one job and then none, long before its burst is back', async t => {
  const jobs = await open(t, { keysMax: 1 }, three)
  await jobs.call(limitsRequest({ ...rate, keyBurst: 100 }))
  await jobs.failOver()
  await put(jobs, 'a')
  await jobs.cluster.run(intervalMs)
  const [{ id, token }] = await jobs.claim()
  await jobs.finish(id, token, 'deleted')
  t.equal((await put(jobs, 'b')).errorCode, ErrorCode.POLICY_VIOLATION)
  await jobs.cluster.run(2 * intervalMs)
  t.match(await jobs.tubes('default'), [{ keys: 0 }])
  await put(jobs, 'aaaa')
  t.equal(await started(jobs), 'aa', 'the forgotten key has had three starts in three intervals')
})

t.test('a commit takes several intervals while workers wait', async t => {
  const keyPerMs = 100
  const jobs = await open(t, {}, three)
  await jobs.call(limitsRequest({ keyRate: 1, keyPerMs }))
  await put(jobs, 'aa')
  await jobs.holdCommits()
  const [first, second] = [waitForJob(jobs), waitForJob(jobs)]
  await jobs.cluster.run(3 * keyPerMs)
  jobs.cluster.links.lose = () => false
  await jobs.cluster.until(() => first() !== undefined, 'the first job')
  await jobs.cluster.run(keyPerMs / 2 - commitSlackMs)
  t.equal(second(), undefined)
  await jobs.cluster.run(keyPerMs)
  t.equal(second()?.jobs.length, 1)
})

t.test('a claim and the return of its unstarted job both arrive twice', async t => {
  const jobs = await open(t)
  await jobs.call(limitsRequest({ ...rate, keyBurst: 2 }))
  const { ids } = await put(jobs, 'aaaa')
  const claim = jobs.claimRequest({ limit: 2 })
  for (let i = 0; i < 2; i++) await jobs.call(claim)
  for (let i = 0; i < 2; i++) await jobs.finish(ids[0], claim.token, 'ready', { postpone: true, isUnstarted: true })
  await jobs.cluster.run(10)
  t.equal(await started(jobs), 'a')
  t.same((await jobs.call({ kind: 'claim-job', id: ids[3], token: 1000 })).jobs, [], 'an id does not evade the rate')
})

t.test('a key without jobs takes a place until its allowance is whole, or its rate is removed', async t => {
  const jobs = await open(t, { keysMax: 1 })
  await jobs.call(limitsRequest(rate))
  await put(jobs, 'a')
  const endings = { b: () => jobs.cluster.run(intervalMs), c: () => jobs.call(limitsRequest({ keyRate: 0 })) }
  for (const [key, ending] of Object.entries(endings)) {
    const [{ id, token }] = await jobs.claim()
    await jobs.finish(id, token, 'deleted')
    t.equal((await put(jobs, key)).errorCode, ErrorCode.POLICY_VIOLATION)
    await ending()
    t.equal((await put(jobs, key)).errorCode, ErrorCode.NONE)
  }
})

t.test('a hold outlasts a failover and a restart, and deleting its job wakes a waiting worker', async t => {
  const jobs = await open(t, {}, three)
  await put(jobs, 'aab')
  const [{ id, token }] = await jobs.claim()
  await jobs.finish(id, token, 'ready', hold)
  await jobs.failOver()
  t.equal(await started(jobs), 'b')
  await jobs.restart()
  const waiting = waitForJob(jobs)
  t.match(await jobs.tubes('default'), [{ heldBy: 'keyHold', keysAtLimit: 1 }])
  await jobs.finish(id, 0, 'deleted')
  await jobs.cluster.run(50)
  t.equal(waiting()?.jobs.length, 1)
})

for (const delayMs of [0, 2 * hold.delayMs]) {
  for (const order of ['hold, put', 'put, hold']) {
    t.test(`a hold and a debounced put with a delay of ${delayMs} are in flight together: ${order}`, async t => {
      const jobs = await open(t, {}, three)
      const debounced = { key: 'a', debounceId: 'd' }
      await jobs.put('old', debounced)
      const [job] = await jobs.claim()
      const requests = [finishRequest(job, 'ready', hold), jobs.putRequest('new', { ...debounced, delayMs })]
      await jobs.call(limitsRequest({ keyConcurrency: 1 }))
      await put(jobs, 'a')
      const waiting = waitForJob(jobs)
      const commit = await jobs.holdCommits()
      for (const request of order === 'hold, put' ? requests : requests.toReversed()) {
        jobs.send(request)
        await jobs.cluster.run(5)
      }
      await commit()
      await jobs.cluster.run(50)
      t.equal(waiting(), undefined, 'the key is never free')
      await jobs.failOver()
      t.equal(await started(jobs), '')
      await jobs.put('newest', debounced)
      await jobs.restart()
      t.match(await jobs.tubes('default'), [{ heldBy: 'keyHold', ready: 1, delayed: 1 }])
    })
  }
}

t.test('a late copy of a hold arrives after its job was kicked', async t => {
  const jobs = await open(t)
  await put(jobs, 'aa')
  const [{ id, token }] = await jobs.claim()
  await jobs.finish(id, token, 'ready', hold)
  await jobs.finish(id, 0, 'ready')
  await jobs.finish(id, token, 'ready', hold)
  t.equal(await started(jobs), 'aa')
})
