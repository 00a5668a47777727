/** A put or a kick cannot be repeated, so a leader finishes them before it hands over. */
import t from 'tap'
import { putBytesMax } from '../../../../src/actors/partition/jobs/queue/job-entries.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import type { Outbox } from '../../../../src/runtime/actor.ts'
import { type Jobs, setUp } from './kit.ts'

/** The leader's disk completes nothing until the returned function is called. */
function holdDisk ({ leader: { disk } }: Jobs): () => void {
  const held: Array<() => void> = []
  const later = disk.later.bind(disk)
  disk.later = (...call) => {
    held.push(() => later(...call))
  }
  return () => {
    disk.later = later
    for (const call of held) call()
  }
}

/** @returns a function that waits until the successor leads */
function handOver (jobs: Jobs): () => Promise<void> {
  const successor = jobs.cluster.followers[0]!
  jobs.leader.tell({ kind: 'transfer-leader', to: successor.member })
  return async () => {
    await jobs.cluster.until(() => successor.replica.role === 'leader', 'the successor leads')
    await jobs.cluster.run(100)
    jobs.leader = successor
  }
}

t.test('a put that arrives in the turn of a hand-over is stored, and a later one is refused', async t => {
  const jobs = await setUp()
  await jobs.put('first')
  await jobs.cluster.even()
  const before = jobs.send(jobs.putRequest('before'))
  const handedOver = handOver(jobs)
  const after = jobs.send(jobs.putRequest('after'))
  await handedOver()
  t.match(before(), { errorCode: ErrorCode.NONE })
  t.match(after(), { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
  t.same((await jobs.claim({ limit: 9 })).map(({ text }) => text), ['first', 'before'])
  await jobs.done()
})

t.test('a leader with a slow disk responds to a put and a kick before it hands over', async t => {
  const jobs = await setUp()
  await jobs.put('delayed', { delayMs: 60_000 })
  await jobs.cluster.even()
  const release = holdDisk(jobs)
  const responses = [jobs.send(jobs.putRequest('x')), jobs.send({ kind: 'kick-jobs', tube: 'default', limit: 1 })]
  await jobs.cluster.run(10)
  const handedOver = handOver(jobs)
  await jobs.cluster.run(200)
  release()
  await handedOver()
  t.match(responses.map(response => response()), [
    { errorCode: ErrorCode.NONE },
    { errorCode: ErrorCode.NONE, count: 1 }
  ])
  await jobs.done()
})

t.test('a leader whose disk hangs hands over all the same', async t => {
  const jobs = await setUp()
  await jobs.put('first')
  await jobs.cluster.even()
  const release = holdDisk(jobs)
  const put = jobs.send(jobs.putRequest('x'))
  await jobs.cluster.run(10)
  await handOver(jobs)()
  release()
  await jobs.cluster.until(() => put() !== undefined, 'a response')
  t.match(put(), { errorCode: ErrorCode.REQUEST_TIMED_OUT })
  await jobs.done()
})

t.test('a large put of a known job appends nothing to a log that was sealed in its turn', async t => {
  const jobs = await setUp({ seals: true })
  const { cluster, leader: { replica, log } } = jobs
  const id = await jobs.put('first', { ownId: 'known' })
  await cluster.even()
  const end = log.logEndOffset
  jobs.send(jobs.putRequest('waits for the end of the turn'))
  // A leader that finds damage in its log begins a transfer like this, without finishing or holding requests.
  const out = { tell () {}, timer () {}, turnEnd () {} } as unknown as Outbox
  t.ok(replica.transfer(cluster.followers[0]!.member, out))
  const repeated = jobs.send(jobs.putRequest('', { ownId: 'known', body: Buffer.alloc(putBytesMax) }))
  await cluster.run(50)
  t.same(cluster.crashes, [])
  t.equal(log.logEndOffset, end)
  t.match(repeated(), { errorCode: ErrorCode.NONE, ids: [id] })
  await jobs.done()
})
