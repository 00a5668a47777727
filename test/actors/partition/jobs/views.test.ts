/** What operators and clients read about jobs and tubes, field by field. A call of the kit takes 10 ms. */
import t from 'tap'
import { unlimitedMemory } from '../../../../src/actors/common/state-memory.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { JobBodies } from '../../../../src/actors/partition/jobs/queue/job-bodies.ts'
import { stallErrors } from '../../../../src/protocol/domain/job-stalls.ts'
import { JobResponses } from '../../../../src/actors/partition/jobs/job-responses.ts'
import { finishRequest, jobOf, type Jobs, limitsRequest, open } from './kit.ts'
import { bury, complete, hourMs, leaves, putTree, take, waitRequest } from './results-kit.ts'

const find = async (jobs: Jobs, more: object): Promise<any[]> =>
  (await jobs.call({ kind: 'find-job', id: 0, tube: 'default', state: 'ready', limit: 9, withBody: true, ...more }))
    .jobs
const idsOf = (found: ReadonlyArray<{ id: number }>): number[] => found.map(({ id }) => id)

t.test('a job shows its whole history', async t => {
  const jobs = await open(t)
  const createdMs = jobs.cluster.scheduler.clock.wallMs()
  const id = await jobs.put('x', { priority: 5, delayMs: 100, ttrMs: 200, ownId: 'own' })
  const counts = { attempts: 0, crashes: 0, reserves: 0, timeouts: 0, releases: 0, buries: 0, kicks: 0 }
  const seen: any = { id, tube: 'default', priority: 5, ttrMs: 200, createdMs, delayMs: 100, ...counts, body: 'x' }
  const expect = async (state: string, remainingMs: number, changes: object, request = {}): Promise<void> => {
    const [{ body, progress, putMs, startMs, dueMs, endMs, ...job }] = await find(jobs, { id, ...request })
    const times = [putMs, startMs > 0, dueMs > 0, endMs > 0]
    t.same(times, [createdMs, state === 'reserved', state === 'delayed', state === 'buried'])
    const found = {
      ...job,
      body: String(Buffer.from(body)),
      ...progress && { progress: String(Buffer.from(progress)) }
    }
    for (const [name, value] of Object.entries(Object.assign(seen, changes))) if (value === undefined) delete seen[name]
    t.strictSame({ ...found, remainingMs: Math.floor(found.remainingMs) }, { ...seen, state, remainingMs })
  }
  await expect('delayed', 90, {})
  await jobs.cluster.run(80)
  await expect('ready', 0, { ownId: 'own' }, { withOwnId: true })
  const [{ token }] = await jobs.claim()
  await expect('reserved', 190, { attempts: 1, reserves: 1, ownId: undefined })
  await jobs.call({ kind: 'extend-job', id, token, progress: Buffer.from('half') })
  await expect('reserved', 190, { progress: 'half' })
  await jobs.finish(id, token, 'ready', { delayMs: 50, priority: 6, error: 'oops', stack: 'at line 1' })
  const failure = { lastError: 'oops', stack: 'at line 1' }
  await expect('delayed', 40, { releases: 1, delayMs: 50, priority: 6, progress: undefined, ...failure })
  await jobs.finish(id, 0, 'ready')
  await expect('ready', 0, { kicks: 1, delayMs: 0, stack: undefined }, { id: 0 })
  await jobs.finish(id, (await jobs.claim())[0].token, 'ready', { postpone: true })
  await expect('ready', 0, { releases: 2, reserves: 2, ...failure })
  await jobs.call({ kind: 'abandon-jobs', tokens: [(await jobs.claim())[0].token], postpone: true })
  await expect('ready', 0, { reserves: 3, body: '', lastError: undefined, stack: undefined }, { withBody: false })
  await jobs.call(limitsRequest({ attemptsMax: 2 }))
  await jobs.claim()
  await jobs.cluster.run(200)
  const expired = { attempts: 2, crashes: 1, timeouts: 1, buries: 1, lastError: stallErrors.expired }
  await expect('buried', 0, { reserves: 4, body: 'x', ...expired })
  await jobs.call({ kind: 'kick-jobs', tube: 'default', limit: 1 })
  await expect('ready', 0, { attempts: 0, crashes: 0, kicks: 2 })
  await jobs.finish(id, 0, 'deleted')
  t.match(await jobs.tubes(), [{ put: 1, deleted: 1, timeouts: 1, exhausted: 1 }])
})

t.test('a job shows its options, its place in a flow and its outcome', async t => {
  const jobs = await open(t)
  const names = 'keepMs keepFailedMs debounceId parent onChildFailure children unfinishedChildren outcome'
  const optionsOf = async (id: number): Promise<object> =>
    Object.fromEntries(Object.entries(await jobs.find(id)).filter(([name]) => names.split(' ').includes(name)))
  const id = await jobs.put('x', { keepMs: 500, keepFailedMs: 900, debounceId: 'd' })
  t.strictSame(await optionsOf(id), { keepMs: 500, keepFailedMs: 900, debounceId: 'd' })
  await jobs.finish(id, 0, 'buried')
  t.strictSame(await optionsOf(id), { keepMs: 500, keepFailedMs: 900, debounceId: 'd' })
  await jobs.finish(id, 0, 'deleted')
  t.match(await jobs.find(id), { state: 'done', outcome: 'cancelled', remainingMs: 490, delayMs: 0 })
  const { root, a } = await putTree(jobs, { name: 'root', children: leaves('a', 'b') }, 'run')
  await complete(jobs, 'a')
  t.strictSame(await optionsOf(root), { onChildFailure: 'run', children: 2, unfinishedChildren: 1 })
  const leaf = { children: 0, unfinishedChildren: 0 }
  t.strictSame(await optionsOf(a), { parent: root, onChildFailure: 'run', ...leaf, outcome: 'completed' })
  t.strictSame(await optionsOf(await jobs.put('x', { onChildFailure: 'fail' })), { onChildFailure: 'fail', ...leaf })
})

t.test('a tube shows its counts, its users and its pause', async t => {
  const jobs = await open(t)
  const options = [{}, {}, { priority: 1023 }, { priority: 1024 }, { priority: 1024 }, { delayMs: hourMs }]
  await jobs.call({ kind: 'put-jobs', jobs: options.map(more => jobOf('x', more)) })
  await jobs.claim()
  await jobs.finish(2, 0, 'buried')
  await jobs.cluster.run(2000)
  await jobs.finish(await jobs.put('x'), 0, 'deleted')
  await jobs.put('younger', { priority: 2000 })
  jobs.leader.tell({ kind: 'use-tubes', from: 1, tubes: [['default', 2, 3]] })
  jobs.leader.tell({ kind: 'use-tubes', from: 2, tubes: [['default', 1, 1], ['watched', 1, 1]] })
  await jobs.call({ kind: 'pause-tube', tube: 'default', pauseMs: 700 })
  jobs.send(jobs.claimRequest({ waitMs: 100 }))
  const oldestReadyMs = 2000 + jobs.cluster.scheduler.clock.wallMs() % 1000
  const states = { urgent: 1, ready: 4, delayed: 1, reserved: 1, buried: 1, blocked: 0, failed: 0, done: 0 }
  const totals = { put: 8, deleted: 1, timeouts: 0, pauses: 1, exhausted: 0, completed: 0 }
  const pause = { heldBy: 'pause', pauseMs: 700, pauseLeftMs: 690 }
  const users = { waiting: 1, using: 3, watching: 4 }
  t.strictSame((await jobs.tubes('default')).map(({ figures, lastBuriedMs, ...tube }) => tube), [{
    name: 'default',
    ...states,
    cancelled: 0,
    givenUp: 0,
    bytes: options.length * 'x'.length + 'younger'.length,
    oldestReadyMs,
    ...users,
    ...totals,
    ...pause
  }])
  t.match(await jobs.tubes('watched'), [{ oldestReadyMs: 0, pauseMs: 0, pauseLeftMs: 0 }])
  await jobs.restart()
  const [{ pauseMs, pauseLeftMs }] = await jobs.tubes()
  t.ok(pauseLeftMs > 0 && pauseMs === pauseLeftMs, 'a new leader knows only the rest of a pause')
  await jobs.call({ kind: 'pause-tube', tube: 'other', pauseMs: 1, isEndless: true })
  await jobs.call({ kind: 'pause-tube', tube: 'default', pauseMs: 0 })
  t.match(await jobs.tubes(), [{ name: 'default', pauseLeftMs: 0, pauses: 1 }, { name: 'other' }])
})

t.test("a gateway's report lasts for a minute", async t => {
  const jobs = await open(t)
  jobs.leader.tell({ kind: 'use-tubes', from: 1, tubes: [['a', 0, 1]] })
  await jobs.cluster.run(60_000)
  t.equal((await jobs.tubes()).length, 1)
  t.equal((await jobs.tubes()).length, 0)
})

t.test('a tube names its ten busiest keys, but only if it is asked for by name', async t => {
  const jobs = await open(t)
  const keys = Array.from('abbccddddeeffgghhiijjkklllm')
  await jobs.call({ kind: 'put-jobs', jobs: keys.map(key => jobOf('x', { key })) })
  const [{ busiestKeys }] = await jobs.tubes('default')
  t.equal(busiestKeys.map(({ key, ready }: any) => key + ready).join(' '), 'd4 l3 b2 c2 e2 f2 g2 h2 i2 j2')
  const [all] = await jobs.tubes()
  t.same([all.keys, all.busiestKeys], [13, undefined])
  const options = [{ key: 'a' }, { key: 'a' }, { key: 'later', delayMs: hourMs }]
  await jobs.call({ kind: 'put-jobs', jobs: options.map(more => jobOf('x', { tube: 'few', ...more })) })
  await take(jobs, 'few')
  t.same((await jobs.tubes('few'))[0].busiestKeys, [{ key: 'a', ready: 1, reserved: 1 }])
})

t.test('a list of jobs waits for a change that has taken a job out of it', async t => {
  const jobs = await open(t)
  for (const state of ['ready', 'delayed', 'buried']) {
    const id = await jobs.put('x', { delayMs: state === 'delayed' ? hourMs : 0 })
    if (state === 'buried') await jobs.finish(id, 0, 'buried')
    const deleted = jobs.send(finishRequest({ id }))
    const listed = jobs.send({ kind: 'find-job', id: 0, tube: 'default', state, limit: 1, withBody: false })
    await jobs.cluster.run(0)
    t.same([deleted(), listed()], [undefined, undefined], state)
    await jobs.cluster.run(10)
    t.same(listed().jobs, [])
  }
})

t.test('a search finds unfinished jobs by state, and counts those that wait for others as delayed', async t => {
  const jobs = await open(t)
  const options = [{ parent: 1 }, {}, { parent: 3 }, {}, { delayMs: hourMs }, {}, { keepMs: hourMs }, { tube: 'other' }]
  await jobs.call({ kind: 'put-jobs', jobs: options.map(more => jobOf('x', more)) })
  await jobs.claim()
  await jobs.finish(3, 0, 'buried')
  await jobs.finish(7, 0, 'deleted')
  const found: Record<string, number[]> = {}
  for (const state of ['ready', 'reserved', 'buried', 'delayed', 'blocked', 'failed', 'done']) {
    found[state] = idsOf(await find(jobs, { state, search: { text: 'X', inAnyState: state === 'done', cursor: '' } }))
  }
  const any = [1, 2, 3, 4, 5, 6]
  t.same(found, { ready: [6], reserved: [1], buried: [3], delayed: [2, 4, 5], blocked: [2], failed: [4], done: any })
})

t.test('a page of statuses ends at 1 MiB of results, errors and progress', async t => {
  const jobs = await open(t)
  for (const name of ['result', 'error', 'progress']) await putTree(jobs, { name, keepMs: hourMs })
  // With 32 bytes and the name of its tube, each status has 1 KiB.
  await complete(jobs, 'result', 'x'.repeat(986))
  await bury(jobs, 'error', 'x'.repeat(987))
  await jobs.call({ ...await take(jobs, 'progress'), kind: 'extend-job', progress: Buffer.alloc(984) })
  for (const count of [1024, 1025]) {
    const ids = Array.from({ length: count }, (_, index) => 1 + index % 3)
    const { jobs: { length }, hasMore } = await jobs.call({ kind: 'find-statuses', ids })
    t.same([length, hasMore], [1024, count > 1024])
  }
  const { jobs: settled, hasMore } = await jobs.call(waitRequest(1, [1, 2, 3]))
  t.same([idsOf(settled), hasMore], [[1, 2], false])
})

t.test('only an expired TTR counts as a timeout of the tube', async t => {
  const jobs = await open(t)
  await jobs.put('x')
  await jobs.call({ kind: 'abandon-jobs', tokens: [(await jobs.claim())[0].token] })
  t.match(await jobs.tubes(), [{ ready: 1, timeouts: 0 }])
})

t.test('a job larger than a response is listed alone', async t => {
  const jobs = await open(t)
  for (const bytes of [2 ** 20, 1]) await jobs.put('', { body: Buffer.alloc(bytes) })
  t.same(idsOf(await find(jobs, { withBody: false })), [1])
})

t.test('a large body is read for one request at a time', async t => {
  const jobs = await open(t)
  const bytes = 2 ** 20 + 1
  const id = await jobs.put('x'.repeat(bytes))
  const events: string[] = []
  for (const name of ['read', 'received'] as const) {
    const truth = JobBodies.prototype[name]
    t.capture(JobBodies.prototype, name, function (this: JobBodies, ...args: unknown[]) {
      events.push(name)
      Reflect.apply(truth, this, args)
    })
  }
  const request = { kind: 'find-job', id, tube: '', state: 'ready', limit: 1, withBody: true }
  const checks = t.capture(JobResponses.prototype, 'confirm', JobResponses.prototype.confirm)
  const replies = [jobs.send(request), jobs.send(request)]
  await jobs.cluster.run(1000)
  t.same(replies.map(reply => reply().jobs[0].body.length), [bytes, bytes])
  t.same(events, ['read', 'received', 'read', 'received'])
  t.equal(checks().length, replies.length, 'a waiting request does not start over')
})

t.test('a large body is not looked up while its copies would not fit', async t => {
  const bytes = 2 ** 20 + 1
  const jobs = await open(t, {}, { partition: { stateMemory: { ...unlimitedMemory, usableBytes: () => 2 * bytes } } })
  const request = { kind: 'find-job', id: await jobs.put('x'.repeat(bytes)), tube: '', state: 'ready', limit: 1 }
  const replies = [true, false].map(withBody => jobs.send({ ...request, withBody }))
  await jobs.cluster.run(1000)
  t.same(replies.map(reply => reply().errorCode), [ErrorCode.THROTTLING_QUOTA_EXCEEDED, ErrorCode.NONE])
})
