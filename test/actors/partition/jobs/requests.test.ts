/** Requests in unusual circumstances: in the turn of another change, with a wrong clock, or on a nearly full disk. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { spaceLimits } from '../../../../src/actors/partition/pending/disk-space.ts'
import { finishRequest, jobOf, open } from './kit.ts'
import { hourMs, statuses, waitRequest } from './results-kit.ts'

t.test("only the holder's token extends or finishes a reservation, and only its repetition succeeds", async t => {
  const jobs = await open(t)
  const id = await jobs.put('x')
  const [{ token }] = await jobs.claim()
  const outcomes = async (...requests: object[]): Promise<boolean[]> => {
    const responses = requests.map(request => jobs.send(request))
    await jobs.cluster.run(10)
    return responses.map(response => response().isDone)
  }
  const [own, other] = [{ id, token }, { id, token: token + 100 }]
  const extend = (held: object): object => ({ kind: 'extend-job', ...held })
  t.same(await outcomes(extend(other), finishRequest(other, 'ready'), extend(own)), [false, false, true])
  t.same(await outcomes(extend(own), finishRequest(own, 'ready')), [false, true], 'a release overtakes an extension')
  const again = [finishRequest(own, 'ready'), finishRequest(own), finishRequest(other, 'ready')]
  t.same(await outcomes(...again), [true, false, false])
})

t.test('a result and a progress report are copied before their request waits for another change', async t => {
  const jobs = await open(t)
  const id = await jobs.put('x', { keepMs: hourMs })
  for (const [text, expected] of [['half', 'reserved half'], ['42', 'completed 42']] as const) {
    const bytes = Buffer.from(text)
    if (text === '42') await jobs.finish(id, 7, 'ready')
    jobs.send({ kind: 'claim-job', id, token: 7 })
    const held = { id, token: 7 }
    jobs.send(
      text === '42'
        ? finishRequest(held, 'deleted', { result: bytes })
        : { kind: 'extend-job', ...held, progress: bytes }
    )
    await jobs.cluster.run(0)
    bytes.fill(0)
    await jobs.cluster.run(10)
    t.same(await statuses(jobs, id), [expected])
  }
})

t.test('of debounced jobs that are equally new, the last to arrive stays', async t => {
  const jobs = await open(t)
  const put = (sender: string, count: number): object => ({
    kind: 'put-jobs',
    jobs: Array(count).fill(jobOf('x', { debounceId: 'd' })),
    retry: { sender, sequence: 1, ageMs: 0, timeoutMs: 1000 }
  })
  await jobs.call(put('a', 2))
  t.same(await statuses(jobs, 1, 2), ['unknown', 'ready'])
  jobs.send(put('b', 1))
  await jobs.call(put('c', 1))
  t.same(await statuses(jobs, 2, 3, 4), ['unknown', 'unknown', 'ready'])
})

t.test('a kept job holds its idempotency key if it has completed, and frees it if it was cancelled', async t => {
  const jobs = await open(t)
  const put = async (): Promise<number> => await jobs.put('x', { ownId: 'once', keepMs: hourMs })
  await jobs.finish(await put(), 0, 'deleted')
  await jobs.finish(await put(), (await jobs.claim())[0].token, 'deleted')
  t.equal(await put(), 2)
  const [read, awaited] = [await jobs.call({ kind: 'find-statuses', ids: [2] }), await jobs.call(waitRequest(1, [2]))]
  t.same([read.jobs[0].isGone, awaited.jobs[0].isGone], [undefined, undefined])
})

t.test('a job without a delay stays ready when the clock is set back', async t => {
  const jobs = await open(t)
  jobs.cluster.aheadMs = hourMs
  const [released, put] = [await jobs.put('x'), await jobs.put('y')]
  await jobs.finish(released, (await jobs.claim())[0].token, 'ready')
  jobs.cluster.aheadMs = 0
  t.same(await statuses(jobs, released, put), ['ready', 'ready'])
})

t.test('a nearly full disk refuses new jobs and claims, but not a known job or a delete', async t => {
  const jobs = await open(t)
  const { disk } = jobs.leader
  disk.capacity = disk.usedBytes + spaceLimits.floorBytesMin / 16
  const id = await jobs.put('x', { ownId: 'once' })
  await jobs.cluster.run(2000)
  const end = jobs.leader.log.logEndOffset
  for (const request of [jobs.putRequest('y'), jobs.claimRequest(), { kind: 'claim-job', id, token: 9 }]) {
    t.match(await jobs.call(request), { errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
  }
  const retry = { sender: 's', sequence: 1, ageMs: 0, timeoutMs: 1000 }
  t.match(await jobs.call({ ...jobs.putRequest('x', { ownId: 'once' }), retry }), { ids: [id] })
  t.equal(jobs.leader.log.logEndOffset, end, 'not even a receipt is written')
  t.equal(await jobs.finish(id, 0, 'deleted'), true)
})
