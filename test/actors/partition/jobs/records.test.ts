/** The record of a job: what a kept job keeps, what it loses first, and how jobs are listed, counted and measured. */
import t from 'tap'
import { selectionLimits } from '../../../../src/actors/partition/jobs/queue/job-selection.ts'
import { attemptsIn, durationsIn } from '../../../../src/protocol/domain/attempt-figures.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { exactState, recordCounts, recordStates } from '../../../../src/protocol/domain/record-states.ts'
import { override } from '../../../support/override.ts'
import { finishRequest, jobOf, type Jobs, open, searchRequest } from './kit.ts'
import { bury, complete, countsOf, hourMs, leaves, putTree, statuses, take } from './results-kit.ts'

const three = { initial: [1, 2, 3] }
const text = (bytes: Uint8Array | undefined): string | undefined => bytes && Buffer.from(bytes).toString()
const keyed = (tube: string) => ({ tube, keepMs: hourMs, ownId: 'once', mustMatch: true })
const forget = async (jobs: Jobs, id: number): Promise<boolean> => await jobs.finish(id, 0, 'deleted', { from: 'done' })
const runAll = async (jobs: Jobs): Promise<string[]> => (await jobs.claim({ limit: 100 })).map(job => job.text)

/** Returns the ids on all pages. */
async function list (jobs: Jobs, search: object, between = async () => {}): Promise<number[]> {
  const ids: number[] = []
  for (let cursor = ''; cursor !== undefined; await between()) {
    const page = await jobs.call(searchRequest({ ...search, cursor }))
    ids.push(...page.jobs.map((job: any) => job.id))
    cursor = page.cursor
  }
  return ids
}

t.test('a kept job has its value, result, keys and times, also under the next leader', async t => {
  const jobs = await open(t, {}, three)
  const id = await jobs.put('value', { ...keyed('a'), key: 'anna', retries: 0, backOffMs: 0 })
  await jobs.cluster.run(300)
  const held = await take(jobs, 'a')
  t.has(held, { ownId: 'once', retries: 0, backOffMs: 0 })
  await jobs.failOver()
  await jobs.finish(id, held.token, 'deleted', { result: Buffer.from('result') })
  const first = await jobs.find(id)
  t.has(first, { outcome: 'completed', key: 'anna', attempts: 1, putMs: held.putMs, startMs: held.startMs })
  t.same([text(first.value), text(first.body)], ['value', 'result'])
  t.ok(first.putMs + 300 <= first.startMs && first.startMs + 500 <= first.endMs, 'the times follow each other')
  await jobs.restart()
  t.same({ ...await jobs.find(id), remainingMs: 0 }, { ...first, remainingMs: 0 })
  t.has(await jobs.tubes('a'), [{ done: 1, bytes: 'value'.length + 'result'.length, keys: undefined }])
})

t.test('a job without keep has the time of its put, and that of its start only under the same leader', async t => {
  const jobs = await open(t, {}, three)
  const id = await jobs.put('a')
  const [{ putMs, startMs }] = await jobs.claim()
  t.ok(putMs > 0 && startMs >= putMs)
  t.has(await jobs.find(id), { putMs, startMs })
  await jobs.failOver()
  t.has(await jobs.find(id), { putMs, startMs: 0 })
})

t.test('before the new feature level, nothing is stored that 0.7.0 cannot read', async t => {
  const jobs = await open(t, {}, { topic: { hasNewLevel: false } })
  t.match(await jobs.call(jobs.putRequest('', { retries: 0 })), {
    errorCode: ErrorCode.UNSUPPORTED_VERSION,
    errorMessage: /upgrade all brokers/
  })
  const id = await jobs.put('value', { ...keyed('a'), key: 'anna' })
  await complete(jobs, 'a', 'result')
  const done = await jobs.find(id)
  t.same([text(done.body), done.value, done.key, done.putMs, done.startMs], ['result', undefined, undefined, 0, 0])
  t.equal(await jobs.put('other', keyed('a')), id, 'the key holds, and there is no value to compare')
  const debounced = await jobs.put('', { tube: 'b', debounceId: 'd' })
  await bury(jobs, 'b', 'oops')
  t.equal((await jobs.find(debounced)).debounceId, undefined)
})

t.test('values and results lose their bytes, while keys stay until new ones are refused', async t => {
  const jobs = await open(t, { resultsMax: 1, keptKeysMax: 3, resultsBytesMax: 4, valuesBytesMax: 5 })
  const ids: number[] = []
  for (const tube of 'abc') {
    ids.push(await jobs.put('value', keyed(tube)))
    await complete(jobs, tube)
    await jobs.cluster.run(10)
  }
  t.same(await statuses(jobs, ...ids), ['completed dropped', 'completed b!', 'completed c!'])
  const stripped = await jobs.find(ids[1]!)
  t.same([stripped.value, text(stripped.body), text((await jobs.find(ids[2]!)).value)], [undefined, 'b!', 'value'])
  t.ok(stripped.putMs > 0 && stripped.putMs <= stripped.startMs, 'the time of the put outlasts the value')
  await jobs.restart()
  t.equal(await jobs.put('value', keyed('a')), ids[0])
  t.match(await jobs.call(jobs.putRequest('', keyed('d'))), {
    errorCode: ErrorCode.POLICY_VIOLATION,
    errorMessage: /at most 3 finished jobs may keep their idempotency keys/
  })
  await t.resolves(jobs.put('', { keepMs: hourMs }), 'a job without a key is accepted')
  t.equal(await forget(jobs, ids[1]!), true)
  t.not(await jobs.put('value', keyed('b')), ids[1])
  t.equal(countsOf(jobs).resultBytes, 'c!'.length)
})

t.test('only a deletion that names the state removes a kept job, once, and none that a flow needs', async t => {
  const jobs = await open(t)
  const id = await jobs.put('', keyed('a'))
  t.equal(await forget(jobs, id), false, 'it has not ended')
  await complete(jobs, 'a')
  t.equal(await jobs.finish(id, 0, 'deleted'), false)
  const retry = { sender: 's', sequence: 1, ageMs: 0, timeoutMs: 1000 }
  const request = finishRequest({ id }, 'deleted', { from: 'done', retry })
  t.same([(await jobs.call(request)).isDone, (await jobs.call(request)).isDone], [true, true])
  t.same([await forget(jobs, id), await statuses(jobs, id)], [false, ['unknown']])
  const { x } = await putTree(jobs, { name: 'root', children: leaves('x') })
  await complete(jobs, 'x')
  t.equal(await forget(jobs, x), false)
})

t.test('a cancelled job keeps its value and error, and frees its key', async t => {
  const jobs = await open(t)
  const id = await jobs.put('value', { ...keyed('a'), keepFailedMs: 1 })
  await bury(jobs, 'a', 'oops')
  await jobs.cluster.run(10)
  await jobs.restart()
  const { outcome, lastError, value } = await jobs.find(id)
  t.same([outcome, lastError, text(value)], ['cancelled', 'oops', 'value'])
  t.not(await jobs.put('other', keyed('a')), id)
})

t.test('a used key with another value refuses the whole put, whether the value is cached, on disk or kept', async t => {
  const jobs = await open(t)
  const id = await jobs.put('one', keyed('a'))
  for (const step of [async () => {}, () => jobs.restart(), () => complete(jobs, 'a')]) {
    await step()
    for (const value of ['two', 'three']) {
      const reply = await jobs.call({ kind: 'put-jobs', jobs: [jobOf('beside'), jobOf(value, keyed('a'))] })
      t.match(reply, { errorCode: ErrorCode.DUPLICATE_RESOURCE, errorMessage: /"once" and another value/ })
    }
    t.equal(await jobs.put('one', keyed('a')), id)
    t.equal(await jobs.put('two', { ...keyed('a'), mustMatch: undefined }), id)
  }
  t.same(await jobs.claim(), [])
})

t.test('a debounced job keeps its place through puts in flight and a failover, until it starts', async t => {
  const jobs = await open(t, {}, three)
  const sync = { debounceId: 'd' }
  await jobs.call({ kind: 'put-jobs', jobs: [jobOf('first'), jobOf('v1', sync), jobOf('last'), jobOf('v2', sync)] })
  await jobs.put('v3', sync)
  await jobs.failOver()
  await jobs.put('v4', sync)
  const held = await jobs.claim({ limit: 2 })
  t.same(held.map(job => job.text), ['first', 'v4'])
  await jobs.put('v5', sync)
  await jobs.put('later')
  await jobs.finish(held[1].id, held[1].token, 'deleted')
  await jobs.put('v6', sync)
  t.same(await runAll(jobs), ['last', 'v6', 'later'])
})

t.test('a debounced put replaces a buried job, and one that is buried while the put waits', async t => {
  const jobs = await open(t)
  const sync = { tube: 'a', debounceId: 'd', keepMs: hourMs }
  const ids = [await jobs.put('v1', sync)]
  await bury(jobs, 'a', 'oops')
  await jobs.restart()
  ids.push(await jobs.put('v2', sync))
  const { id, token } = await take(jobs, 'a')
  ids.push(await jobs.put('v3', sync))
  t.has(await jobs.call(finishRequest({ id, token }, 'buried')), { isCancelled: true })
  t.same(await statuses(jobs, ...ids), ['cancelled (oops)', 'cancelled', 'ready'])
})

for (const [way, limits] of Object.entries({
  'among few jobs': {},
  'by the next ids': { fewJobs: 0 },
  'through the whole table': { fewJobs: 0, lookups: 2 }
})) {
  t.test(`lists and counts agree with the jobs' own states, ${way}`, async t => {
    override(t, selectionLimits, limits)
    const jobs = await open(t)
    const ids: number[] = []
    for (const key of ['anna', 'bo', undefined]) {
      const job = (more: object = {}) => jobOf('', { key, keepMs: hourMs, ...more })
      const put = async (...list: object[]) => ids.push(...(await jobs.call({ kind: 'put-jobs', jobs: list })).ids)
      const end = async (to?: string, back = 1): Promise<void> => {
        const id = ids.at(-back)!
        await jobs.call({ kind: 'claim-job', id, token: id })
        if (to !== undefined) await jobs.finish(id, id, to)
      }
      await put(job({ tube: 'other' }), job(), job({ delayMs: hourMs }), job({ parent: 4 }), job(), job())
      await jobs.finish(ids.at(-1)!, 0, 'deleted')
      for (const to of [undefined, 'deleted']) await put(job()).then(() => end(to))
      for (const onChildFailure of ['fail', 'run']) {
        await put(job({ parent: 1, onChildFailure }), job({ onChildFailure }))
        await end('buried', 2)
      }
    }
    const all: any[] = []
    for (const id of ids) all.push(await jobs.find(id))
    for (const key of ['', 'anna', 'nobody']) {
      const own = all.filter(job => job.tube === 'default' && (key === '' || job.key === key))
      const [{ ofKey }] = (await jobs.call({ kind: 'list-tubes', tube: 'default', limit: 1, key })).tubes
      for (const state of recordStates) {
        const expected = own.filter(job => exactState(job) === state).map(job => job.id)
        t.equal(expected.length > 0, key !== 'nobody')
        t.same(await list(jobs, { states: [state], key, limit: 2 }), expected, `${state} of "${key}"`)
        if (key !== '') t.equal(recordCounts(ofKey)[state], expected.length)
      }
      const unfinished = own.filter(job => job.state !== 'done').map(job => job.id)
      t.same(await list(jobs, { key, withFinished: false }), unfinished)
    }
  })
}

t.test('a list has each job once, through failovers and while a reservation is being committed', async t => {
  const jobs = await open(t, {}, three)
  const { ids } = await jobs.call({ kind: 'put-jobs', jobs: ['x', 'y', 'x', 'x'].map(value => jobOf(value)) })
  t.same(await list(jobs, { text: 'X', limit: 2 }, () => jobs.failOver()), ids.toSpliced(1, 1))
  const commit = await jobs.holdCommits()
  jobs.send(jobs.claimRequest())
  const page = jobs.send(searchRequest({ states: ['ready', 'reserved'] }))
  await jobs.cluster.run(50)
  await commit()
  await jobs.cluster.until(() => page() !== undefined, 'the page')
  t.same(page().jobs.map((job: any) => job.id), ids)
})

t.test('a tube counts its attempts by outcome, and measures their waits and runs', async t => {
  const jobs = await open(t)
  const id = await jobs.put('', { tube: 'a', ttrMs: 5000 })
  const attempt = async (to: string, more: object = {}): Promise<void> => {
    await jobs.cluster.run(2000)
    const { token } = await take(jobs, 'a')
    await jobs.cluster.run(400)
    await jobs.finish(id, token, to, more)
  }
  await attempt('ready')
  await attempt('ready', { postpone: true })
  await attempt('buried')
  await jobs.finish(id, 0, 'ready')
  await attempt('deleted')
  const [{ figures }] = (await jobs.call({ kind: 'list-tubes', tube: 'a', limit: 1, withEmptied: true })).tubes
  t.same(attemptsIn(figures), { completed: 1, retried: 1, failed: 1, stalled: 0, postponed: 1, cancelled: 0 })
  t.same([durationsIn(figures, 'wait').seconds, durationsIn(figures, 'run').seconds].map(Math.round), [8, 2])

  const other = await jobs.put('', { tube: 'b', ttrMs: 100 })
  await jobs.cluster.run(5000)
  await jobs.finish(other, (await take(jobs, 'b')).token, 'ready', { postpone: true, isUnstarted: true })
  t.ok((await jobs.tubes('b'))[0].oldestReadyMs >= 5000, 'a job that no handler has got keeps its age')
  await take(jobs, 'b')
  await jobs.cluster.run(200)
  await take(jobs, 'b')
  await jobs.call({ kind: 'cancel-job', id: other })
  const [tube] = (await jobs.call({ kind: 'list-tubes', tube: 'b', limit: 1, withEmptied: true })).tubes
  t.same(attemptsIn(tube.figures), { completed: 0, retried: 0, failed: 0, stalled: 1, postponed: 0, cancelled: 1 })
})
