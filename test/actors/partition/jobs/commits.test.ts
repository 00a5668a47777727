/** No response and no timer of the queue comes before the commit that it depends on. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { setUp } from './kit.ts'
import { waitRequest, wordsOf } from './results-kit.ts'

const pause = (pauseMs: number): object => ({ kind: 'pause-tube', tube: 'default', pauseMs })
const kick = { kind: 'kick-jobs', tube: 'default', limit: 10 }

t.test('the second of two pauses waits for its own commit', async t => {
  const jobs = await setUp()
  const { cluster, leader } = jobs
  await jobs.put('x')
  await cluster.even()
  const end = leader.log.logEndOffset
  cluster.links.lose = message => message.kind === 'append-entries' && message.endOffset > end + 1
  const [first, second] = [jobs.send(pause(1000)), jobs.send(pause(3_600_000))]
  await cluster.run(200)
  t.match(first(), { isDone: true })
  t.equal(second(), undefined)
  cluster.links.lose = () => false
  await cluster.until(() => second() !== undefined, 'the second pause')
  await jobs.failOver()
  await cluster.run(2000)
  t.same(await jobs.claim(), [])
  await jobs.done()
})

t.test('a deposed leader does not confirm that a tube has no pause', async t => {
  const jobs = await setUp()
  await jobs.put('x')
  jobs.cluster.links.apart.add(jobs.leader.member)
  t.match(await jobs.call(pause(0)), { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
  await jobs.done()
})

t.test('a TTR starts when the reservation is committed', async t => {
  const jobs = await setUp({ initial: [1] })
  const { cluster, leader: { disk } } = jobs
  const id = await jobs.put('x', { ttrMs: 10_000 })
  await cluster.run(3000)
  const { delayMs } = disk
  disk.delayMs = () => 4321
  const claimed = jobs.send(jobs.claimRequest())
  await cluster.until(() => claimed() !== undefined, 'the job')
  disk.delayMs = delayMs
  t.ok((await jobs.find(id)).remainingMs > 9990)
  await jobs.done()
})

t.test('a touch and a repeated claim give the whole TTR from their response on', async t => {
  const jobs = await setUp()
  const { cluster } = jobs
  const id = await jobs.put('x', { ttrMs: 2000 })
  const claim = jobs.claimRequest()
  await jobs.call(claim)
  for (const request of [{ kind: 'extend-job', id, token: claim.token }, claim]) {
    cluster.links.delayMs = () => 40
    const response = jobs.send(request)
    await cluster.until(() => response() !== undefined, 'the response')
    cluster.links.delayMs = () => 0.5
    t.ok((await jobs.find(id)).remainingMs > 1960)
  }
  await jobs.done()
})

t.test('a claim that a retry replaces gets a retriable error, and the retry gets the job', async t => {
  const jobs = await setUp()
  const id = await jobs.put('x')
  const commit = await jobs.holdCommits()
  const claim = jobs.claimRequest()
  const [first, second] = [jobs.send(claim), jobs.send(claim)]
  await jobs.cluster.run(100)
  t.same([first()?.errorCode, second()], [ErrorCode.NOT_LEADER_OR_FOLLOWER, undefined])
  await commit()
  await jobs.cluster.until(() => second() !== undefined, 'the job')
  t.match(second().jobs, [{ id, attempts: 1 }])
  t.match(await jobs.call(claim), { jobs: [{ id, attempts: 1 }] })
  await jobs.done()
})

t.test('no job of a claim runs out of time while the claim waits for its other jobs', async t => {
  const jobs = await setUp()
  await jobs.put('on disk', { ttrMs: 500 })
  await jobs.failOver()
  const { cluster, leader: { disk } } = jobs
  const id = await jobs.put('in memory', { ttrMs: 500 })
  const { delayMs } = disk
  disk.delayMs = (operation, path) => operation === 'read' ? 2000 : delayMs(operation, path)
  const claimed = jobs.send(jobs.claimRequest({ limit: 2 }))
  await cluster.until(() => claimed() !== undefined, 'the jobs')
  disk.delayMs = delayMs
  t.equal(claimed().jobs.length, 2)
  await cluster.run(400)
  t.match(await jobs.find(id), { state: 'reserved', crashes: 0 })
  await jobs.done()
})

t.test('a reservation in flight is not seen by other reserves and peeks', async t => {
  const jobs = await setUp()
  await jobs.put('x')
  const commit = await jobs.holdCommits()
  jobs.send(jobs.claimRequest())
  const peek = { kind: 'find-job', id: 0, tube: 'default', state: 'ready', limit: 1, withBody: false }
  const responses = [jobs.send(jobs.claimRequest()), jobs.send(peek)]
  await jobs.cluster.run(100)
  t.same(responses.map(response => response()), [undefined, undefined])
  t.same(await jobs.claim({ tubes: ['other'] }), [], 'other tubes do not wait')
  await commit()
  await jobs.cluster.run(100)
  t.same(responses.map(response => response().jobs), [[], []])
  await jobs.done()
})

t.test('a kick behind a kick in flight takes delayed jobs only after its commit', async t => {
  const jobs = await setUp()
  await jobs.finish(await jobs.put('buried'), 0, 'buried')
  const delayed = await jobs.put('delayed', { delayMs: 60_000 })
  const commit = await jobs.holdCommits()
  const [first, second] = [jobs.send(kick), jobs.send(kick)]
  await jobs.cluster.run(100)
  t.same([first(), second(), await jobs.state(delayed)], [undefined, undefined, 'delayed'])
  await commit()
  await jobs.cluster.run(100)
  t.same([first().count, second().count], [1, 1])
  await jobs.done()
})

t.test('statistics and the response to a lost worker follow the commit', async t => {
  const jobs = await setUp()
  const ids = [await jobs.put('deleted'), await jobs.put('released'), await jobs.put('abandoned')]
  const [{ token }] = await jobs.claim({ limit: 2 })
  const [lost] = await jobs.claim()
  const counts = async (): Promise<number[]> => [
    (await jobs.call({ kind: 'list-tubes', tube: 'default', limit: 1 })).tubes[0].deleted,
    (await jobs.find(ids[1]!)).releases
  ]
  const commit = await jobs.holdCommits()
  for (const [id, to] of [[ids[0], 'deleted'], [ids[1], 'ready']]) {
    jobs.send({ kind: 'finish-job', id, token, to, delayMs: 0, priority: -1 })
  }
  const abandoned = jobs.send({ kind: 'abandon-jobs', tokens: [lost.token] })
  await jobs.cluster.run(100)
  t.same([await counts(), abandoned()], [[0, 0], undefined])
  await commit()
  await jobs.cluster.run(100)
  t.same([await counts(), abandoned().isDone], [[1, 1], true])
  await jobs.done()
})

t.test('a peek at a job that cannot be read is refused', async t => {
  const jobs = await setUp()
  const id = await jobs.put('x')
  await jobs.failOver()
  jobs.leader.disk.fault = operation => operation === 'read' ? 'EIO' : undefined
  const peek = { kind: 'find-job', id, tube: '', state: 'ready', limit: 1, withBody: true }
  t.match(await jobs.call(peek), { errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
  await jobs.done()
})

t.test('a claim is not empty if a job became ready before the last one was taken', async t => {
  const jobs = await setUp()
  await jobs.put('first')
  const commit = await jobs.holdCommits()
  jobs.send(jobs.putRequest('second'))
  await jobs.cluster.run(5)
  const claims = [jobs.send(jobs.claimRequest()), jobs.send(jobs.claimRequest())]
  await jobs.cluster.run(5)
  await commit()
  await jobs.cluster.until(() => claims.every(reply => reply() !== undefined), 'both have a response')
  t.same(claims.map(reply => reply().jobs[0]?.id), [1, 2])
  await jobs.done()
})

t.test('a leader that is cut off reports a done job to a wait, because that cannot change', async t => {
  const jobs = await setUp()
  const id = await jobs.put('x', { keepMs: 60_000 })
  await jobs.finish(id, 0, 'deleted')
  jobs.cluster.links.apart.add(jobs.leader.member)
  t.same((await jobs.call(waitRequest(1, [id, id + 1]))).jobs.map(wordsOf), ['cancelled'])
  await jobs.done()
})
