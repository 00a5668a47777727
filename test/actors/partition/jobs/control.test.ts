/** Retries, cancellations, debounce, rates and the other means of controlling jobs. See docs/internals/pending.md. */
import t from 'tap'
import type { TubeRights } from '../../../../src/actors/partition/jobs/job-access.ts'
import type { NewJob, RetryToken } from '../../../../src/actors/partition/jobs/messages.ts'
import { Operation } from '../../../../src/protocol/domain/acl.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { endlessPauseMs } from '../../../../src/protocol/domain/job-bounds.ts'
import { type Jobs, limitsRequest, open } from './kit.ts'
import {
  bury,
  complete,
  countsOf,
  flowRequest,
  hourMs,
  leaves,
  putTree,
  statuses,
  take,
  waitRequest
} from './results-kit.ts'

const three = { initial: [1, 2, 3] }

const token = (sequence: number, sender = 'shop', ageMs = 0): RetryToken => ({
  sender,
  sequence,
  ageMs,
  timeoutMs: 1000
})
const jobOf = (text: string, more: Partial<NewJob> = {}): NewJob => ({
  tube: 'a',
  priority: 0,
  delayMs: 0,
  ttrMs: hourMs,
  ownId: '',
  body: Buffer.from(text),
  ...more
})
const putOf = (text: string, more?: Partial<NewJob>, retry?: RetryToken): object => ({
  kind: 'put-jobs',
  jobs: [jobOf(text, more)],
  retry
})
const put = async (jobs: Jobs, ...job: Parameters<typeof putOf>): Promise<number> =>
  (await jobs.call(putOf(...job))).ids[0]
const cancel = async (jobs: Jobs, id: number, retry?: RetryToken): Promise<string> =>
  (await jobs.call({ kind: 'cancel-job', id, retry })).found
const takeAll = async (jobs: Jobs): Promise<string[]> =>
  (await jobs.claim({ tubes: ['a'], limit: 100 })).map(({ text }) => text)
const finishOf = ({ id, token }: { id: number, token: number }): object => ({
  kind: 'finish-job',
  id,
  token,
  to: 'deleted',
  delayMs: 0,
  priority: -1
})
const limitsOf = (limits: object): object => limitsRequest(limits, 'a')
const debounced = { debounceId: 'd', keepMs: hourMs }
const tree = { name: 'root', keepMs: hourMs, children: [{ name: 'middle', children: leaves('a', 'b') }, { name: 'c' }] }

t.test('a retried put that stored jobs or found its key taken gets its first response after they end', async t => {
  const jobs = await open(t, {}, three)
  const flow = flowRequest([{ name: 'root', ownId: 'order', children: leaves('a') }])
  const [first, duplicate] = [1, 2].map(sequence => ({ ...flow, retry: token(sequence) })) as [object, object]
  const commit = await jobs.holdCommits()
  jobs.send(first)
  t.equal((await jobs.call(first)).errorCode, ErrorCode.REQUEST_TIMED_OUT, 'a retry during the first attempt')
  await commit()
  await jobs.call(duplicate)
  for (const name of ['a', 'root']) await complete(jobs, name)
  for (const fault of ['failOver', 'restart'] as const) {
    await jobs[fault]()
    const responses = [await jobs.call(first), await jobs.call(duplicate)]
    t.same(responses.map(({ ids, known }) => [ids, known]), [[[1, 2], []], [[0, 2], [1]]], fault)
  }
  t.same(await takeAll(jobs), [])
  await jobs.cluster.run(63_000)
  t.same((await jobs.call(first)).ids, [3, 4], 'the receipt has expired')
})

t.test('a burial, kick, pause or limit is undone before its retry, which changes nothing', async t => {
  const jobs = await open(t, {}, three)
  const id = await put(jobs, 'x')
  const held = await take(jobs, 'a')
  const changes = [
    { ...finishOf(held), to: 'buried' },
    { ...finishOf({ id, token: 0 }), to: 'ready' },
    { kind: 'pause-tube', tube: 'a', pauseMs: hourMs },
    limitsOf({ concurrency: 1 })
  ].map((change, index) => ({ ...change, retry: token(index) }))
  for (const change of [...changes, { kind: 'pause-tube', tube: 'a', pauseMs: 0 }, limitsOf({})]) {
    await jobs.call(change)
  }
  await bury(jobs, 'a', 'again')
  await jobs.failOver()
  for (const change of changes) t.match(await jobs.call(change), { isDone: true, isRepeated: false })
  t.match((await jobs.call({ kind: 'list-tubes', tube: '', limit: 9 })).tubes, [{
    buried: 1,
    pauseMs: 0,
    limits: undefined
  }])
  t.same(
    [await cancel(jobs, id, token(8)), await cancel(jobs, id, token(8)), await cancel(jobs, id, token(9))],
    ['cancelled', 'cancelled', 'unknown']
  )
})

t.test('receipts, debounce ids, pauses, traces and stack traces are bounded', async t => {
  const jobs = await open(t, {
    receiptsMax: 1,
    debounceIdsMax: 1,
    pausedTubesMax: 1,
    tracesBytesMax: 1,
    stacksBytesMax: 1
  }, three)
  for (const sequence of [1, 2]) await put(jobs, 'x', { trace: `trace ${sequence}` }, token(sequence))
  await jobs.failOver()
  const held = await jobs.claim({ tubes: ['a'], limit: 2 })
  t.same(held.map(({ trace }) => trace), ['trace 1', undefined])
  t.same([await put(jobs, 'x', {}, token(2)), await put(jobs, 'x', {}, token(1))], [2, 3])
  await jobs.cluster.run(10)
  const forgotten = await jobs.call(putOf('x', {}, token(2, 'shop', 50_000)))
  t.match(forgotten, { errorCode: ErrorCode.REQUEST_TIMED_OUT, errorMessage: /may have taken effect/ })
  for (const { id, token } of held) await jobs.finish(id, token, 'buried', { error: 'no', stack: `at ${id}` })
  t.match([await jobs.find(1), await jobs.find(2)], [{ stack: 'at 1' }, { stack: undefined, lastError: 'no' }])
  const pauses = ['p', 'p', 'q'].map(tube => ({ kind: 'pause-tube', tube, pauseMs: 1, isEndless: true }))
  for (const requests of [pauses, ['d', 'd', 'e'].map(debounceId => putOf('x', { debounceId }))]) {
    const codes: number[] = []
    for (const request of requests) codes.push((await jobs.call(request)).errorCode)
    t.same(codes, [0, 0, ErrorCode.POLICY_VIOLATION])
  }
})

t.test('the receipts of a client with a long timeout do not displace newer ones', async t => {
  const jobs = await open(t, { receiptsMax: 2 })
  for (const sequence of [1, 2]) await put(jobs, 'x', {}, { ...token(sequence, 'patient'), timeoutMs: hourMs })
  await jobs.cluster.run(5000)
  const id = await put(jobs, 'x', {}, token(1))
  await jobs.cluster.run(100)
  t.same(
    [await put(jobs, 'x', {}, token(1, 'shop', 500)), await put(jobs, 'x', {}, token(2, 'shop', 500))],
    [id, id + 1]
  )
})

t.test('a new leader refuses a retry whose receipt its predecessor may have removed', async t => {
  const jobs = await open(t, { receiptsMax: 2 }, three)
  const startMs = jobs.cluster.scheduler.clock.wallMs()
  for (const sequence of [1, 2, 3]) await put(jobs, 'x', {}, token(sequence))
  await jobs.cluster.run(100)
  await jobs.failOver()
  const retry = token(1, 'shop', jobs.cluster.scheduler.clock.wallMs() - startMs + 10)
  t.match(await jobs.call(putOf('x', {}, retry)), { errorCode: ErrorCode.REQUEST_TIMED_OUT })
  t.equal(await put(jobs, 'x', {}, token(4, 'shop', 10)), 4)
})

t.test('a new leader knows the age of each receipt, and refuses only retries as old as an evicted one', async t => {
  const jobs = await open(t, { receiptsMax: 3 }, three)
  const { clock } = jobs.cluster.scheduler
  const startMs = clock.wallMs()
  await put(jobs, 'x', {}, { ...token(1, 'patient'), timeoutMs: hourMs })
  await jobs.cluster.run(5000)
  const kept = await put(jobs, 'x', {}, token(1))
  await jobs.failOver()
  await put(jobs, 'x', {}, token(2))
  const since = (ms: number): number => clock.wallMs() - startMs - ms
  t.match(await jobs.call(putOf('x', {}, token(1, 'early', since(-100)))), { errorCode: ErrorCode.REQUEST_TIMED_OUT })
  t.match(await jobs.call(putOf('x', {}, token(1, 'late', since(100)))), { errorCode: ErrorCode.NONE })
  await jobs.cluster.run(100)
  t.equal(await put(jobs, 'x', {}, token(1, 'shop', since(5000))), kept)
})

t.test('two cancellations reach the same jobs, and end their reservations, also those in flight', async t => {
  const jobs = await open(t, {}, three)
  const { root, a, c } = await putTree(jobs, tree)
  const held = await take(jobs, 'a')
  const commit = await jobs.holdCommits()
  jobs.send(jobs.claimRequest({ tubes: ['b'] }))
  const cancels = [c, a].map(id => jobs.send({ kind: 'cancel-job', id }))
  const completion = jobs.send(finishOf(held))
  await jobs.cluster.run(10)
  await commit()
  await jobs.cluster.until(() => [...cancels, completion].every(response => response() !== undefined), 'responses')
  t.same([...cancels.map(response => response().found === 'cancelled'), completion().isDone], [true, false, false])
  t.match(countsOf(jobs), { ready: 0, reserved: 0, blocked: 0 })
  await jobs.failOver()
  t.same([await statuses(jobs, root), await cancel(jobs, root)], [['cancelled'], 'finished'])
})

t.test('a parent no longer counts as blocked once its child is done, also while a cancellation holds it', async t => {
  const jobs = await open(t, {}, three)
  const { root } = await putTree(jobs, { name: 'root', children: leaves('a') })
  const held = await take(jobs, 'a')
  await jobs.holdCommits()
  const completion = jobs.send(finishOf(held))
  const cancellation = jobs.send({ kind: 'cancel-job', id: root })
  await jobs.cluster.run(10)
  const end = jobs.leader.log.logEndOffset
  jobs.cluster.links.lose = message => message.kind === 'append-entries' && message.endOffset > end
  await jobs.cluster.until(() => completion() !== undefined, 'the completion')
  t.match(countsOf(jobs), { ready: 1, blocked: 0 })
  const claim = jobs.send(jobs.claimRequest({ tubes: ['root'], waitMs: 0 }))
  jobs.cluster.links.lose = () => false
  await jobs.cluster.until(() => cancellation() !== undefined && claim() !== undefined, 'responses')
  t.same([cancellation().found, claim().jobs], ['cancelled', []])
  t.match(countsOf(jobs), { ready: 0, reserved: 0, blocked: 0 })
})

t.test('a completion that comes first stands, and under `run` a cancellation spreads only downwards', async t => {
  const jobs = await open(t)
  const { root, middle, c } = await putTree(jobs, tree, 'run')
  const held = await take(jobs, 'a')
  jobs.send(finishOf(await take(jobs, 'c')))
  t.same([await cancel(jobs, c), await cancel(jobs, middle)], ['finished', 'cancelled'])
  t.equal(await jobs.finish(held.id, held.token, 'deleted'), false)
  t.same(await statuses(jobs, root, middle, c), ['ready', 'cancelled', 'completed'])
})

t.test('a missing right is named only to a caller that may see the job, and hides no child', async t => {
  const shows = (_: unknown, operation: Operation, tube: string): boolean =>
    tube === 'root' && operation !== Operation.Delete
  const tubeRights: TubeRights = {
    canDecide: () => true,
    shows,
    allows: (caller, _, operation, tube) => shows(caller, operation, tube)
  }
  const jobs = await open(t, {}, { jobs: { tubeRights } })
  const caller = { principal: 'User:a', host: '', listener: '' }
  const { root, middle, c } = await putTree(jobs, tree)
  t.match(await jobs.call({ kind: 'cancel-job', id: root, caller }), { errorMessage: /Delete on :tube:root$/ })
  t.match(await jobs.call({ kind: 'cancel-job', id: c, caller }), { errorCode: 0, found: 'unknown', tube: /^$/ })
  t.same(await statuses(jobs, root, c), ['blocked', 'ready'])
  const children = await jobs.call({ kind: 'list-children', parents: [root], after: 0, limit: 9, caller })
  t.match(children.jobs, [middle, c].map(id => ({ id, state: 'unknown' })))
})

t.test('a job that stays buried for keepFailedMs cancels its flow', async t => {
  const jobs = await open(t)
  const flow = flowRequest([tree])
  const root = (await jobs.call({ ...flow, jobs: flow.jobs.map(job => ({ ...job, keepFailedMs: 10_000 })) })).ids.at(-1)
  await jobs.finish((await bury(jobs, 'a', 'first')).id, 0, 'ready')
  await jobs.cluster.run(11_000)
  await take(jobs, 'c')
  await bury(jobs, 'a', 'second')
  await jobs.restart()
  t.same(await statuses(jobs, root), ['failed (second)'])
  await jobs.cluster.run(10_000)
  t.same([await statuses(jobs, root), countsOf(jobs).reserved], [['cancelled'], 0])
})

t.test('the delete of beanstalkd completes a job only if its last reservation was lost', async t => {
  const jobs = await open(t, {}, three)
  const { ids } = await jobs.call({ kind: 'put-jobs', jobs: Array(6).fill(jobOf('x', { keepMs: hourMs })) })
  for (const [index, how] of [{}, { postpone: true, wasReceived: true }, { postpone: true }, {}, {}].entries()) {
    await jobs.call({ kind: 'claim-job', id: ids[index], token: 100 + index })
    await jobs.call({ kind: 'abandon-jobs', tokens: [100 + index], ...how })
  }
  await jobs.call({ kind: 'claim-job', id: ids[3], token: 200 })
  await jobs.finish(ids[3], 200, 'ready')
  await jobs.failOver()
  for (const id of ids) await jobs.finish(id, 0, 'deleted', { mayBeLate: id !== ids[4] })
  const outcomes = (await statuses(jobs, ...ids)).map(words => words.split(' ')[0])
  t.same(outcomes, ['completed', 'completed', ...Array(4).fill('cancelled')])
})

t.test('a debounced put replaces the waiting job, and waits for the running one', async t => {
  const jobs = await open(t)
  for (const text of ['1', '2']) jobs.send(putOf(text, debounced))
  await put(jobs, '3', debounced)
  t.same([countsOf(jobs).ready, await statuses(jobs, 1, 2, 3)], [1, ['cancelled', 'cancelled', 'ready']])
  const claim = jobs.claimRequest({ tubes: ['a'] })
  jobs.send(putOf('4', debounced))
  t.match((await jobs.call(claim)).jobs, [{ id: 3 }], 'the reservation is in flight when the put is applied')
  await put(jobs, '5', debounced)
  await jobs.restart()
  t.same([await takeAll(jobs), await statuses(jobs, 3, 4, 5)], [[], ['reserved', 'cancelled', 'blocked']])
  await jobs.finish(3, claim.token, 'ready')
  await bury(jobs, 'a', 'no')
  await jobs.finish(5, 0, 'ready')
  await put(jobs, '6', debounced)
  t.same(await takeAll(jobs), ['6'], 'a job that was buried and kicked is replaced too')
})

t.test('a late or retried debounced put replaces no newer one, of its own program or of another', async t => {
  const jobs = await open(t)
  await put(jobs, 'newer', { debounceId: 'd' }, token(3))
  await complete(jobs, 'a')
  await jobs.restart()
  await put(jobs, 'of another program', debounced, token(1, 'other'))
  const late = [
    await put(jobs, 'late', debounced, token(2)),
    await put(jobs, 'retried', debounced, token(4, 'shop', 900))
  ]
  await put(jobs, 'with another id', { debounceId: 'e' }, token(1))
  t.same(await statuses(jobs, ...late), ['cancelled', 'cancelled'])
  t.same(await takeAll(jobs), ['of another program', 'with another id'])
})

for (const isStrict of [true, false]) {
  t.test(`new leaders know how much of a slow ${isStrict ? 'window' : 'bucket'} is used`, async t => {
    const jobs = await open(t, {}, three)
    await jobs.call(limitsOf({ rate: 3, perMs: 24 * hourMs, isStrict }))
    await jobs.call({ kind: 'put-jobs', jobs: Array(9).fill(jobOf('x')) })
    await jobs.failOver()
    t.equal((await jobs.claim({ tubes: ['a'], limit: 2 })).length, 2)
    await jobs.failOver()
    t.same(await takeAll(jobs), ['x'])
    await jobs.call(limitsOf({ rate: 3, perMs: 24 * hourMs, isStrict: !isStrict }))
    await jobs.restart()
    t.same(await takeAll(jobs), [], 'a change between a bucket and a window admits no further jobs')
  })
}

t.test('a strict rate admits no more jobs within its period, which counts from the commit', async t => {
  const jobs = await open(t, {}, three)
  await jobs.call(limitsOf({ rate: 20, perMs: 4000, isStrict: true }))
  await jobs.call({ kind: 'put-jobs', jobs: Array(99).fill(jobOf('x')) })
  const commit = await jobs.holdCommits()
  const first = jobs.send(jobs.claimRequest({ tubes: ['a'], limit: 99 }))
  await jobs.cluster.run(800)
  await commit()
  await jobs.cluster.run(3500)
  t.equal(first().jobs.length, 20)
  t.same(await takeAll(jobs), [])
  t.equal((await jobs.claim({ tubes: ['a'], limit: 99, waitMs: 1000 })).length, 20)
})

t.test('a pause without end needs no tube, and survives a restart', async t => {
  const jobs = await open(t)
  await jobs.call({ kind: 'pause-tube', tube: 'a', pauseMs: 1, isEndless: true })
  await jobs.restart()
  await put(jobs, 'x')
  t.match((await jobs.call({ kind: 'list-tubes', tube: 'a', limit: 1 })).tubes, [{ pauseLeftMs: endlessPauseMs }])
  t.same(await takeAll(jobs), [])
  await jobs.call({ kind: 'pause-tube', tube: 'a', pauseMs: 0 })
  t.same(await takeAll(jobs), ['x'])
})

t.test('a search takes several steps, and continues under a new leader', async t => {
  const jobs = await open(t)
  await jobs.call({
    kind: 'put-jobs',
    jobs: Array.from({ length: 1200 }, (_, i) => jobOf(i % 600 === 0 ? 'Café' : 'x'))
  })
  await put(jobs, 'Café', { tube: 'b' })
  const step = async (cursor: string, inAnyState = true): Promise<[number[], string]> => {
    const search = { text: 'CAFÉ', inAnyState, cursor }
    const page = await jobs.call({
      kind: 'find-job',
      id: 0,
      tube: 'a',
      state: 'buried',
      limit: 1,
      withBody: true,
      search
    })
    return [page.jobs.map(({ id }: { id: number }) => id), page.cursor]
  }
  const [first, cursor] = await step('')
  t.same([first, await step(cursor), await step('', false)], [[1, 601], [[], undefined], [[], undefined]])
  await jobs.restart()
  t.same((await step('1'))[0], [601])
})

t.test('a postponement keeps its error, and each error replaces the stack trace', async t => {
  const jobs = await open(t)
  const id = await put(jobs, 'x')
  await jobs.finish(id, (await take(jobs, 'a')).token, 'ready', { postpone: true, error: 'busy', stack: 'at f' })
  await jobs.restart()
  t.match(await jobs.find(id), { attempts: 0, lastError: 'busy', stack: 'at f' })
  await bury(jobs, 'a', 'other')
  t.match(await jobs.find(id), { lastError: 'other', stack: undefined })
})

t.test('a wait says whether the job that has ended is kept', async t => {
  const jobs = await open(t)
  for (const keepMs of [undefined, hourMs]) {
    const id = await put(jobs, 'x', { keepMs })
    const response = jobs.send(waitRequest(id, [id]))
    await complete(jobs, 'a')
    await jobs.cluster.run(10)
    t.match(response().jobs, [{ outcome: 'completed', isGone: keepMs === undefined || undefined }])
  }
})
