/** Both sides of the bounds on what is kept about a job: results, progress, errors and receipts. */
import t from 'tap'
import { Progress } from '../../../../src/actors/partition/jobs/flows/progress.ts'
import { UnreadableResults } from '../../../../src/actors/partition/jobs/flows/unreadable-results.ts'
import { QueueTime } from '../../../../src/actors/partition/pending/queue-time.ts'
import { BusySlots } from '../../../../src/actors/partition/pending/busy-slots.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { jobBounds } from '../../../../src/protocol/domain/job-bounds.ts'
import { finishRequest, jobOf, open } from './kit.ts'
import { complete, countsOf, hourMs, leaves, putTree, statuses, take, waitRequest } from './results-kit.ts'

const retryOf = (sequence: number, more = {}): object => ({ sender: 's', sequence, ageMs: 0, timeoutMs: 1000, ...more })

t.test('progress that exceeds its budget frees an eighth of it', async t => {
  const progress = new Progress(() => 8 * 250)
  const kept = (): number[] => [0, 1, 2, 3, 4, 5, 6, 7, 8].filter(slot => progress.of(slot) !== undefined)
  for (let slot = 0; slot < 8; slot++) progress.set(slot, new Uint8Array(50))
  t.equal(kept().length, 8)
  progress.set(8, new Uint8Array(50))
  t.same(kept(), [2, 3, 4, 5, 6, 7, 8])
})

t.test('a result may have the largest size, and fill the whole budget', async t => {
  const { resultBytesMax } = jobBounds
  const jobs = await open(t, { resultsBytesMax: resultBytesMax })
  const { a, b, c } = await putTree(jobs, { name: 'root', children: leaves('a', 'b', 'c') })
  await putTree(jobs, { name: 'empty', keepMs: hourMs })
  await complete(jobs, 'empty', '')
  await complete(jobs, 'a', 'x'.repeat(resultBytesMax))
  await complete(jobs, 'b', 'x')
  await complete(jobs, 'c', '')
  t.same((await statuses(jobs, a, b, c)).map(words => words.slice(0, 11)), ['completed x', 'completed d', 'completed'])
  t.match(countsOf(jobs), { done: 4, resultBytes: resultBytesMax, droppedResults: 1, evictedResults: 0 })
})

t.test('a new result is read from memory, and is gone in the millisecond in which it expires', async t => {
  const jobs = await open(t)
  const { a } = await putTree(jobs, { name: 'a', keepMs: 20 })
  await complete(jobs, 'a')
  jobs.leader.disk.fault = operation => operation === 'read' ? 'EIO' : undefined
  t.same([await statuses(jobs, a), await statuses(jobs, a)], [['completed a!'], ['unknown']])
  await jobs.cluster.run(250)
  t.match(countsOf(jobs), { done: 0, evictedResults: 0 })
})

t.test('the date of a result is trusted up to a minute ahead', async t => {
  for (const [aheadMs, expected] of [[60_000, 'completed a!'], [60_100, 'unknown']] as const) {
    const jobs = await open(t)
    jobs.cluster.aheadMs = aheadMs
    const { a } = await putTree(jobs, { name: 'a', keepMs: 500 })
    await complete(jobs, 'a')
    jobs.cluster.aheadMs = 0
    // The queue compares the dates at its next event, and the result is less far ahead by then.
    await jobs.put('x')
    await jobs.cluster.run(1500)
    t.same(await statuses(jobs, a), [expected])
  }
})

t.test('a wait hears of a job that is not kept, and of a result that was evicted before it was read', async t => {
  const jobs = await open(t, { resultsMax: 0 })
  const ids = [await jobs.put('x', { tube: 'plain' })]
  for (const name of ['empty', 'full']) ids.push((await putTree(jobs, { name, keepMs: hourMs }))[name])
  await jobs.call(waitRequest(1, ids, { waitMs: 0 }))
  await complete(jobs, 'plain')
  await complete(jobs, 'empty', '')
  await complete(jobs, 'full')
  const { jobs: settled } = await jobs.call(waitRequest(1, [], { isNew: false }))
  const gone = { outcome: 'completed', isGone: true, resultDropped: undefined }
  t.match(settled, [gone, gone, { ...gone, resultDropped: true }])
})

t.test('a buried job is cancelled as soon as its keepFailedMs has passed', async t => {
  const jobs = await open(t)
  const id = await jobs.put('x', { keepFailedMs: 30 })
  await jobs.finish(id, 0, 'buried')
  await jobs.cluster.run(9)
  t.equal(await jobs.state(id), 'buried')
  await jobs.cluster.run(2)
  t.equal(await jobs.state(id), undefined)
})

t.test('a put that follows another is refused unless that one was accepted', async t => {
  const jobs = await open(t)
  const put = (sequence: number, follows?: number): () => any =>
    jobs.send({ kind: 'put-jobs', jobs: [jobOf('x')], retry: retryOf(sequence), follows })
  const puts = [put(2, 1), put(1), put(2, 1)]
  await jobs.cluster.run(10)
  puts.push(put(3, 2))
  await jobs.cluster.run(10)
  const refused = { errorCode: ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER }
  t.match(puts.map(put => put()), [refused, { ids: [1] }, { ids: [2] }, { ids: [3] }])
})

t.test('a late copy of a call gets its receipt, and is refused if the call has stored none', async t => {
  const jobs = await open(t)
  const copies = async (request: object, sequence: number): Promise<any> => {
    await jobs.call({ ...request, retry: retryOf(sequence, { ageMs: 50 }) })
    return await jobs.call({ ...request, retry: retryOf(sequence) })
  }
  t.match(await copies(jobs.putRequest('x'), 1), { ids: [1] })
  const resume = { kind: 'pause-tube', tube: 'default', pauseMs: 0 }
  t.match(await copies(resume, 2), { errorCode: ErrorCode.REQUEST_TIMED_OUT })
})

t.test('a receipt and the mark of a debounced put last for a minute beyond the timeout of their call', async t => {
  const jobs = await open(t)
  const put = { ...jobs.putRequest('x', { debounceId: 'd' }), retry: retryOf(2) }
  await jobs.call(put)
  await jobs.cluster.run(60_900)
  t.same((await jobs.call(put)).ids, [1])
  await jobs.cluster.run(1100)
  await jobs.call({ ...put, retry: retryOf(1) })
  t.same(await statuses(jobs, 1, 2), ['unknown', 'ready'])
})

t.test('the status of a job that is locked for a copy when its successor arrives is not stale', async t => {
  const jobs = await open(t)
  const id = await jobs.put('old', { debounceId: 'd' })
  const frees = t.capture(BusySlots.prototype, 'free', function (this: BusySlots) {
    frees.restore()
    return this
  } as never)
  const laterId = await jobs.put('other', { debounceId: 'e' })
  const { returned: busy, args: [, out] } = frees()[0] as any
  const { slots } = jobs.cluster.partitions.get(jobs.leader.member)!.tables.store!
  busy.add(slots.find(id))
  await jobs.put('new', { debounceId: 'd' })
  const status = jobs.send({ kind: 'find-statuses', ids: [id, laterId] })
  const lookup = jobs.send({ kind: 'find-job', id, tube: '', state: 'ready', limit: 1, withBody: false })
  await jobs.cluster.run(100)
  busy.add(slots.find(laterId))
  await jobs.put('later', { debounceId: 'e' })
  busy.free(slots.find(id), out)
  await jobs.cluster.run(100)
  t.match(status(), { jobs: [{ state: 'unknown' }, { state: 'ready' }] }, 'a later replacement is not awaited')
  t.same((lookup() as any).jobs, [])
})

t.test('a replaced job is cancelled from the moment in which its successor is committed', async t => {
  const jobs = await open(t)
  for (const keepMs of [undefined, hourMs]) {
    const id = await jobs.put('old', { debounceId: 'd', keepMs })
    const put = jobs.send(jobs.putRequest('new', { debounceId: 'd' }))
    while (put() === undefined) await jobs.cluster.run(0.05)
    const deleted = jobs.send(finishRequest({ id }))
    t.same([await statuses(jobs, id), deleted().isDone], [[keepMs === undefined ? 'unknown' : 'cancelled'], false])
  }
  t.equal((await take(jobs, 'default')).id, 4)
})

t.test('the search for an intact result starts again after 15 s under another leader, or ten minutes', async t => {
  const [time, searches] = [new QueueTime(), [] as string[]]
  const replica = { term: 1, cannotRead: (_segment: number, _out: unknown, search: string) => searches.push(search) }
  const unreadable = new UnreadableResults({ replica: replica as never, time })
  const failures = [[1, 1000], [1, 20_000], [2, 35_000], [3, 50_001], [3, 650_001], [3, 650_002]] as const
  for (const [term, now] of failures) {
    replica.term = term
    time.now = now
    unreadable.report(7, 0, undefined as never)
  }
  t.same(searches, [1000, 1000, 1000, 50_001, 50_001, 650_002].map(startMs => `result 7 ${startMs}`))
})
