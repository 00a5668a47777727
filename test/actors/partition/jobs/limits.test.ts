/** The leader's state besides the jobs is bounded, and shrinks when jobs end. */
import t from 'tap'
import { JobHistories } from '../../../../src/actors/partition/jobs/queue/job-histories.ts'
import { type JobLimits, jobLimitsOf } from '../../../../src/actors/partition/jobs/job-limits.ts'
import type { TubeCounts } from '../../../../src/actors/partition/jobs/messages.ts'
import { putBytesMax } from '../../../../src/actors/partition/jobs/queue/job-entries.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { endlessPauseMs } from '../../../../src/protocol/domain/job-bounds.ts'
import { finishRequest, jobOf, type Jobs, limitsRequest, open, setUp } from './kit.ts'

const limited = async (limits: Partial<JobLimits>): Promise<Jobs> =>
  await setUp({ jobs: { jobLimits: { ...jobLimitsOf(), ...limits } } })
const full = { errorCode: ErrorCode.POLICY_VIOLATION }
const fullOf = (errorMessage: RegExp): object => ({ ...full, errorMessage })
const throttled = { errorCode: ErrorCode.THROTTLING_QUOTA_EXCEEDED }

t.test('a put is refused that would begin one tube too many', async t => {
  const jobs = await limited({ tubesMax: 2 })
  const responses = ['a', 'b', 'c'].map(tube => jobs.send(jobs.putRequest('x', { tube })))
  await jobs.cluster.run(100)
  t.match(responses.map(response => response()), [{ ids: [1] }, { ids: [2] }, fullOf(/at most 2 tubes/)])
  t.equal(await jobs.put('x', { tube: 'b' }), 3)
  t.same(await jobs.claim({ tubes: ['c'] }), [], 'workers have a margin')
  t.match(await jobs.call(jobs.claimRequest({ tubes: ['c', 'd'] })), throttled)
  await jobs.finish(1, 0, 'deleted')
  t.equal(await jobs.put('x', { tube: 'c' }), 4)
  await jobs.done()
})

t.test('the tubes that clients use are limited across all threads', async t => {
  const jobs = await limited({ tubesMax: 2 })
  const use = (from: number, names: string[]): void =>
    jobs.leader.tell({ kind: 'use-tubes', from, tubes: names.map(name => [name, 1, 0]) })
  const users = async (): Promise<string> => {
    const { tubes } = await jobs.call({ kind: 'list-tubes', tube: '', limit: 10 })
    return (tubes as TubeCounts[]).map(({ name, using }) => `${name}${using}`).join(' ')
  }
  use(1, ['a', 'b'])
  use(2, ['c', 'd', 'a'])
  t.equal(await users(), 'a2 b1 c1')
  use(1, [])
  use(2, ['c', 'd', 'a'])
  t.equal(await users(), 'a1 c1 d1', 'a later report adds the tube once there is room')
  await jobs.done()
})

t.test('own ids are limited in bytes', async t => {
  const jobs = await limited({ idempotencyKeysBytesMax: 10 })
  const id = await jobs.put('x', { ownId: '0123456789' })
  t.match(
    await jobs.call(jobs.putRequest('x', { ownId: 'a' })),
    fullOf(/idempotency keys of all jobs may have 10 bytes/)
  )
  t.equal(await jobs.put('x', { ownId: '0123456789' }), id)
  await jobs.put('without an own id')
  await jobs.finish(id, 0, 'deleted')
  await jobs.put('x', { ownId: 'a' })
  await jobs.done()
})

t.test('puts in flight are limited in bytes, and reservations in number', async t => {
  const jobs = await limited({ putsBytesMax: 1500, reservationsMax: 1 })
  const commit = await jobs.holdCommits()
  const put = jobs.putRequest('x'.repeat(1000), { ownId: 'a' })
  const [first, same] = [jobs.send(put), jobs.send(put)]
  t.match(await jobs.call(jobs.putRequest('y')), throttled)
  await commit()
  await jobs.put('y')
  t.same([first().ids, same().ids], [[1], [1]])
  const [{ id, token }] = await jobs.claim()
  t.match(await jobs.call(jobs.claimRequest()), throttled)
  await jobs.finish(id, token, 'deleted')
  t.equal((await jobs.claim()).length, 1)
  await jobs.done()
})

t.test('a list of some tubes has the first ones by name', async t => {
  const jobs = await setUp()
  for (const tube of 'qwertyuiopasdfghjklzxcvbnm') await jobs.put('x', { tube })
  const list = await jobs.call({ kind: 'list-tubes', tube: '', limit: 3 })
  t.match(list, { tubes: [{ name: 'a' }, { name: 'b' }, { name: 'c' }], omitted: 23 })
  await jobs.done()
})

t.test('the statistics that changed longest ago are forgotten', async t => {
  const histories = new JobHistories(10)
  for (let id = 1; id <= 100; id++) for (const changed of [id, 1]) histories.of(changed).releases++
  const kept = Array.from({ length: 100 }, (_, i) => i + 1).filter(id => histories.find(id) !== undefined)
  t.ok(kept.length >= 10 && kept.length <= 20 && kept.includes(100))
  t.equal(histories.find(1)!.releases, 101)
})

t.test('claims whose responses wait for a commit count towards the limit', async t => {
  const jobs = await limited({ claimsMax: 3 })
  await jobs.put('x')
  const commit = await jobs.holdCommits()
  const first = jobs.send(jobs.claimRequest())
  const others = [jobs.send(jobs.claimRequest()), jobs.send(jobs.claimRequest())]
  await jobs.cluster.run(100)
  t.match(await jobs.call(jobs.claimRequest()), throttled)
  await commit()
  for (const response of [first, ...others]) t.match(response(), { errorCode: ErrorCode.NONE })
  t.same(await jobs.claim(), [])
})

t.test('the limits grow with the heap, and those on texts stop at 64 MiB', async t => {
  const texts = (bytes: number): object => ({ errorsBytesMax: bytes, stacksBytesMax: bytes, tracesBytesMax: bytes })
  const counts = { tubesMax: 65_536, receiptsMax: 65_536, debounceIdsMax: 32_768, historiesMax: 16_384 }
  t.has(jobLimitsOf(256 << 20), { ...counts, reservationsMax: 131_072, awaitedJobsMax: 131_072, ...texts(16 << 20) })
  t.has(jobLimitsOf(2 ** 32), texts(64 << 20))
  t.same([2 ** 27, 2 ** 31].map(bytes => jobLimitsOf(bytes).keysMax), [100_000, 2 ** 20])
})

t.test('the limit on jobs counts those in flight, but neither receipts nor kept results', async t => {
  const jobs = await open(t, {}, { settings: { 'ringmq.pending.max': '3' } })
  const retry = { sender: 's', sequence: 1, ageMs: 0, timeoutMs: 1000 }
  await jobs.call({ ...jobs.putRequest('x', { keepMs: 60_000 }), retry })
  await jobs.finish(1, 0, 'deleted')
  await jobs.put('x')
  const puts = [1, 2, 1].map(count => jobs.send({ kind: 'put-jobs', jobs: Array(count).fill(jobOf('x')) }))
  await jobs.cluster.run(10)
  t.match(puts.map(put => put()), [{ ids: [3] }, fullOf(/at most 3 jobs .*ringmq.pending.max/), { ids: [4] }])
})

t.test('a put counts each new tube and key once, and needs no room for those that exist', async t => {
  const jobs = await open(t, { tubesMax: 3, keysMax: 1 })
  const put = (tubes: string, key?: string): () => any =>
    jobs.send({ kind: 'put-jobs', jobs: Array.from(tubes, tube => jobOf('x', { tube, key })) })
  const first = [put('aabb'), put('cd'), put('c', 'k')]
  await jobs.call({ kind: 'pause-tube', tube: 'beyond the limit', pauseMs: 1, isEndless: true })
  const second = [put('abc'), put('c', 'k'), put('a', 'k')]
  await jobs.cluster.run(10)
  t.same([...first, ...second].map(put => put().ids.length), [4, 0, 1, 3, 1, 0])
})

t.test('a put in flight counts with its body, its names, its trace and twice its debounce id', async t => {
  const sizes: Array<[job: object, bytes: number]> = [
    [{ ownId: 'own', trace: 'trace' }, 64 + 'default'.length + 'body'.length + 8],
    [{ debounceId: 'id' }, 3 * 64 + 2 * 'default'.length + 'body'.length + 4]
  ]
  for (const [job, bytes] of sizes) {
    for (const putsBytesMax of [bytes, bytes + 1]) {
      const jobs = await open(t, { putsBytesMax })
      jobs.send(jobs.putRequest('body', job))
      t.match(await jobs.call(jobs.putRequest('next')), putsBytesMax === bytes ? throttled : { ids: [2] })
    }
  }
})

t.test('a put is refused if its bodies would not fit into one message between brokers', async t => {
  const jobs = await open(t)
  const halves = [0, 1].map(more => jobOf('', { body: Buffer.allocUnsafe(putBytesMax / 2 + more) }))
  jobs.send({ kind: 'put-jobs', jobs: halves })
  await jobs.cluster.run(10)
  t.match(jobs.leader.replies, [{ errorCode: ErrorCode.MESSAGE_TOO_LARGE }])
})

t.test('a put stores 1 MiB of traces', async t => {
  const jobs = await open(t)
  await jobs.call({ kind: 'put-jobs', jobs: Array(1025).fill(jobOf('', { trace: 'x'.repeat(1024) })) })
  for (const id of [1024, 1025]) {
    t.equal(
      (await jobs.call({ kind: 'claim-job', id, token: id })).jobs[0].trace?.length,
      id === 1024 ? 1024 : undefined
    )
  }
})

t.test('a kick, the paused tubes and the limits of a tube stop at their bounds', async t => {
  const jobs = await open(t, { pausedTubesMax: 2 })
  await jobs.call({ kind: 'put-jobs', jobs: Array(4).fill(jobOf('x', { delayMs: 60_000 })) })
  const kick = { kind: 'kick-jobs', tube: 'default', limit: 2 }
  t.match(await jobs.call({ ...kick, buriedOnly: true }), { count: 0 })
  t.match(await jobs.call(kick), { count: 2, debounced: undefined })
  await jobs.finish(1, 0, 'buried')
  jobs.send(finishRequest({ id: 1 }))
  t.match(await jobs.call(kick), { count: 2 }, 'it takes delayed jobs once the last buried one has gone')
  const pauses = ['a', 'b', 'c'].map(tube => jobs.send({ kind: 'pause-tube', tube, pauseMs: 1, isEndless: true }))
  await jobs.cluster.run(10)
  t.match(pauses.map(pause => pause()), [{ isDone: true }, { isDone: true }, full])
  const limits = [{ attemptsMax: 65_535 }, { concurrency: 65_536 }, { attemptsMax: 65_536 }, { concurrency: 0.5 }]
  const responses = limits.map((limits, index) => jobs.send(limitsRequest(limits, `tube ${index}`)))
  await jobs.cluster.run(10)
  t.same(responses.map(response => response().isDone), [true, true, false, false])
})

t.test('the pauses and limits of a new leader leave those of its predecessor alone', async t => {
  const jobs = await open(t)
  for (const tubes of ['ab', 'cd']) {
    for (const tube of tubes) jobs.send({ kind: 'pause-tube', tube, pauseMs: 1, isEndless: true })
    for (const tube of tubes) jobs.send(limitsRequest({ concurrency: 1 }, tube))
    await jobs.cluster.run(10)
    await jobs.restart()
  }
  t.match(await jobs.tubes(), Array(4).fill({ pauseMs: endlessPauseMs, limits: { concurrency: 1 } }))
})

t.test('the statistics of a job that has ended are forgotten, however old they are', async t => {
  const histories = new JobHistories(2)
  for (const id of [1, 2, 3, 4, 5]) histories.of(id)
  for (const id of [3, 5]) histories.delete(id)
  t.same([1, 2, 3, 4, 5].filter(id => histories.find(id) !== undefined), [4])
})

t.test('no text is stored once its budget is reached', async t => {
  for (const limit of ['errorsBytesMax', 'stacksBytesMax', 'tracesBytesMax']) {
    const jobs = await open(t, { [limit]: 0 })
    await jobs.put('x', { trace: 'trace' })
    const [{ id, token, trace }] = await jobs.claim()
    await jobs.finish(id, token, 'buried', { error: 'error', stack: 'stack' })
    const { stack } = await jobs.find(id)
    t.same([trace === undefined, stack === undefined], [limit === 'tracesBytesMax', limit !== 'tracesBytesMax'])
  }
})

t.test('every limit that is in use names the tubes that use it', async t => {
  const jobs = await open(t)
  await jobs.put('x', { tube: 'shop-mail', key: 'anna', ownId: 'once' })
  await jobs.put('x', { tube: 'shop-mail', debounceId: 'search', delayMs: 60_000 })
  await jobs.call(limitsRequest({ concurrency: 1 }, 'shop-mail'))
  await jobs.claim({ tubes: ['shop-mail'] })
  await jobs.call({ kind: 'pause-tube', tube: 'shop-mail', pauseMs: 1, isEndless: true })
  const named: Record<string, string> = {}
  jobs.cluster.partitions.get(jobs.leader.member)!.measures.measureLimits((limit, used, _, holders) => {
    if (used > 0) {
      named[limit] = [...new Set(Array.from(holders!()).filter(([, n]) => n > 0).map(([name]) => name))].join()
    }
  }, () => [['shop-mail', 1]])
  const limits = [
    'jobs',
    'tubes',
    'job_key_bytes',
    'fairness_keys',
    'debounce_ids',
    'paused_tubes',
    'limited_tubes'
  ]
  t.has(named, Object.fromEntries([...limits, 'reserved_jobs'].map(limit => [limit, 'shop-mail'])))
})
