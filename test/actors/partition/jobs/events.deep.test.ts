/** Sequences of events that jobs must survive: leader changes, entries in flight, and disk failures. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { spaceLimits } from '../../../../src/actors/partition/pending/disk-space.ts'
import { Changed, EntryCursor, EntryWriter } from '../../../../src/storage/pending/entries.ts'
import { PendingSlots, SlotState } from '../../../../src/storage/pending/slots.ts'
import { Tubes } from '../../../../src/actors/partition/jobs/queue/tubes.ts'
import { ControlType } from '../../../../src/protocol/record/control-types.ts'
import { hiddenValueAt } from '../../../../src/protocol/record/hidden-batch.ts'
import { segmentPath } from '../../../../src/storage/log/segments/segment.ts'
import type { Replying } from '../replicated-kit.ts'
import { directory } from '../../../replication/replica/kit.ts'
import { FaultyDisk } from '../../../storage/disk/faulty-disk.ts'
import { override } from '../../../support/override.ts'
import { onReply, type Jobs, setUp, textsOf } from './kit.ts'

/** Its log is read from now on only when what this returns is called. */
function holdReads (node: Replying): ReadonlyArray<() => void> {
  const reads: Array<() => void> = []
  const later = node.disk.later.bind(node.disk)
  node.disk.later = (operation, path, complete) => {
    if (operation === 'open' && path.endsWith('.log')) reads.push(() => later(operation, path, complete))
    else later(operation, path, complete)
  }
  return reads
}

t.test('pauses one after the other have slots of their own', async t => {
  const jobs = await setUp()
  for (const tube of ['a', 'b', 'c']) await jobs.put(tube, { tube })
  await jobs.cluster.even()
  const { leader, cluster } = jobs
  const first = ['a', 'b'].map(tube => cluster.ask(leader, { kind: 'pause-tube', tube, pauseMs: 60_000 }))
  for (const correlation of first) t.match(await onReply(jobs, leader, correlation), { isDone: true })
  const third = cluster.ask(leader, { kind: 'pause-tube', tube: 'c', pauseMs: 60_000 })
  t.match(await onReply(jobs, leader, third), { isDone: true })
  t.same(await jobs.claim({ tubes: ['a', 'b', 'c'], limit: 5 }), [], 'all three rest')
  const again = cluster.ask(leader, { kind: 'pause-tube', tube: 'c', pauseMs: 0 })
  t.match(await onReply(jobs, leader, again), { isDone: true })
  await jobs.done()
})

t.test('a claim that finds nothing is answered though the lead is lost', async t => {
  const jobs = await setUp()
  await jobs.put('x', { tube: 'other' })
  await jobs.cluster.even()
  const { leader, cluster } = jobs
  cluster.links.apart.add(leader.member)
  const correlation = cluster.ask(leader, jobs.claimRequest())
  await cluster.until(() => leader.replica.role !== 'leader', 'it steps down')
  cluster.links.apart.clear()
  t.not((await onReply(jobs, leader, correlation)).errorCode, 0)
  await jobs.done()
})

t.test('a claim for a job that it has is answered though the lead is lost', async t => {
  const jobs = await setUp()
  await jobs.put('x')
  const request = jobs.claimRequest()
  textsOf(await jobs.call(request), request.token)
  await jobs.cluster.even()
  const { leader, cluster } = jobs
  const other = cluster.followers[0]!
  // The body is being read as the lead ends.
  const later = leader.disk.later.bind(leader.disk)
  leader.disk.later = (operation, path, complete) => {
    if (operation !== 'open' || !path.endsWith('.log')) later(operation, path, complete)
  }
  const correlation = cluster.ask(leader, request)
  leader.tell({ kind: 'transfer-leader', to: other.member })
  await cluster.until(() => other.replica.role === 'leader' && leader.replica.role !== 'leader', 'the other leads')
  t.ok(await onReply(jobs, leader, correlation))
})

t.test('a claim ends while the lead is handed over', async t => {
  const jobs = await setUp()
  await jobs.put('x', { tube: 'other' })
  await jobs.cluster.even()
  const { leader, cluster } = jobs
  const request = jobs.claimRequest({ waitMs: 200 })
  const correlation = cluster.ask(leader, request)
  await cluster.run(10)
  cluster.links.lose = message =>
    message.to === leader.member && (message.kind === 'append-entries' || message.kind === 'heartbeat')
  leader.tell({ kind: 'transfer-leader', to: cluster.followers[0]!.member })
  await cluster.until(() => leader.replica.role !== 'leader', 'it leads no more')
  await cluster.run(300)
  t.same(cluster.crashes, [])
  cluster.links.lose = () => false
  t.ok(await onReply(jobs, leader, correlation))
  await jobs.done()
})

t.test('something waits to be confirmed while the lead is handed over', async t => {
  const jobs = await setUp()
  await jobs.put('x', { tube: 'other' })
  await jobs.cluster.even()
  const { leader, cluster } = jobs
  const to = cluster.followers[0]!.member
  cluster.links.lose = message => message.to === leader.member && message.kind !== 'vote' && message.kind !== 'pre-vote'
  const correlation = cluster.ask(leader, {
    kind: 'find-job',
    id: 99,
    tube: '',
    state: 'ready',
    limit: 1,
    withBody: false
  })
  leader.tell({ kind: 'transfer-leader', to })
  await cluster.until(() => leader.replica.role !== 'leader', 'it leads no more')
  leader.tell({ kind: 'end-claim', token: 12345 })
  leader.tell({ kind: 'turn-end' })
  await cluster.run(10)
  t.same(cluster.crashes, [])
  cluster.links.lose = () => false
  t.ok(await onReply(jobs, leader, correlation))
  await jobs.done()
})

t.test('a deposed leader that does not know its successor applies the end of a job', async t => {
  const jobs = await setUp()
  const { cluster, leader } = jobs
  const id = await jobs.put('x')
  await cluster.even()
  const reads = holdReads(leader)
  // So many entries are not kept in memory until their commit.
  cluster.ask(leader, {
    kind: 'put-jobs',
    jobs: Array(15_000).fill({
      tube: 'default',
      priority: 0,
      delayMs: 0,
      ttrMs: 60_000,
      ownId: '',
      body: Buffer.from('y')
    })
  })
  await cluster.scheduler.settle()
  const deletes = [1, 2].map(() =>
    cluster.ask(leader, { kind: 'finish-job', id, token: 0, to: 'deleted', delayMs: 0, priority: -1 })
  )
  await cluster.until(
    () => reads.length > 0 && leader.replica.highWatermark === leader.log.logEndOffset,
    'it reads what is committed'
  )
  cluster.links.lose = message => message.to === leader.member && message.kind !== 'vote' && message.kind !== 'pre-vote'
  leader.tell({ kind: 'transfer-leader', to: cluster.followers[0]!.member })
  await cluster.until(() => leader.replica.role !== 'leader', 'it leads no more')
  // As long as somebody waits to hear who leads, nobody is told that it is not this one.
  cluster.ask(leader, { kind: 'find-job', id, tube: '', state: 'ready', limit: 1, withBody: false })
  for (const read of reads) read()
  await cluster.run(20)
  cluster.links.lose = () => false
  for (const correlation of deletes) {
    t.match(await onReply(jobs, leader, correlation), { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
  }
  await jobs.done()
})

t.test('a put comes in the turn in which the disk fails, while the log is busy', async t => {
  const jobs = await setUp({ config: { flush: 'interval', flushIntervalMs: 100, segmentBytesMax: 2000 } })
  const { cluster, leader } = jobs
  const later = leader.disk.later.bind(leader.disk)
  let put = 0
  let fail: (() => void) | undefined
  let goOn: (() => void) | undefined
  leader.disk.later = (operation, path, complete) => {
    if (!path.endsWith('.log') || put !== 0) later(operation, path, complete)
    else if (operation === 'sync') {
      fail = () => {
        put = cluster.ask(leader, jobs.putRequest('z'))
        complete(Object.assign(new Error('EIO'), { code: 'EIO' }))
      }
    } else if (operation === 'look' && fail !== undefined) goOn = () => later(operation, path, complete)
    else later(operation, path, complete)
  }
  await jobs.put('x')
  await cluster.until(() => fail !== undefined, 'it syncs')
  cluster.ask(leader, jobs.putRequest('y'.repeat(3000)))
  await cluster.until(() => goOn !== undefined, 'it begins another file')
  fail!()
  await cluster.scheduler.settle()
  goOn!()
  // The partition restarts to recover its acknowledged batches, and the runtime fails the requests in flight.
  await cluster.until(() => leader.crashes.length > 0, 'the restart')
  await cluster.elected()
  await cluster.even()
  t.same(leader.crashes.splice(0).map(({ message }) => message), ['EIO'])
  t.equal(cluster.respond(leader, put), undefined, 'the put is not acknowledged')
  await jobs.done()
})

t.test('a follower whose disk is full says that it does not lead', async t => {
  const jobs = await setUp()
  const { cluster } = jobs
  const [other] = cluster.followers
  await jobs.put('x')
  await cluster.even()
  other!.disk.capacity = other!.disk.usedBytes + 100_000
  await jobs.put('y')
  await cluster.run(3000)
  t.match(await onReply(jobs, other!, cluster.ask(other!, jobs.claimRequest())), {
    errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER
  })
  await jobs.done()
})

t.test('a re-elected leader still sees the jobs that become due', async t => {
  const jobs = await setUp()
  const { cluster } = jobs
  await jobs.put('soon', { delayMs: 3000 })
  await cluster.even()
  const first = jobs.leader
  const other = cluster.followers[0]!
  first.tell({ kind: 'transfer-leader', to: other.member })
  await cluster.until(() => other.replica.role === 'leader' && other.replica.established, 'the other leads')
  // What it was to look at comes while it follows.
  await cluster.run(4000)
  jobs.leader = other
  await jobs.put('later', { delayMs: 20_000 })
  await cluster.even()
  other.tell({ kind: 'transfer-leader', to: first.member })
  await cluster.until(() => first.replica.role === 'leader' && first.replica.established, 'the first leads again')
  jobs.leader = first
  await cluster.even()
  const request = jobs.claimRequest({ waitMs: 60_000 })
  t.match(textsOf(await jobs.call(request), request.token), [{ text: 'soon' }])
  const waiting = cluster.ask(first, jobs.claimRequest({ waitMs: 60_000 }))
  await cluster.until(() => first.replica.quiescent, 'the group rests')
  t.match((await onReply(jobs, first, waiting, 30_000)).jobs.length, 1)
  await jobs.done()
})

t.test('whose time is over does not get the job again', async t => {
  const jobs = await setUp()
  const { cluster } = jobs
  await jobs.put('x', { ttrMs: 1000 })
  const request = jobs.claimRequest()
  await jobs.call(request)
  await cluster.run(900)
  // What is written from now on is committed later.
  cluster.links.delayMs = message => message.kind === 'append-entries' ? 300 : 0.5
  await cluster.run(150)
  const again = (await jobs.call(request)).jobs
  const [other] = await jobs.claim({ waitMs: 900 })
  t.notOk(again.length > 0 && other !== undefined, 'two workers have it')
  await jobs.done()
})

t.test('whose time is over while the job is read once more does not get it again', async t => {
  const jobs = await setUp()
  const { cluster, leader } = jobs
  await jobs.put('x', { ttrMs: 1000 })
  const request = jobs.claimRequest()
  await jobs.call(request)
  const reads = holdReads(leader)
  const repeated = cluster.ask(leader, request)
  await cluster.run(900)
  // What is written from now on is committed later.
  cluster.links.delayMs = message => message.kind === 'append-entries' ? 300 : 0.5
  await cluster.run(150)
  leader.disk.later = FaultyDisk.prototype.later
  for (const read of reads) read()
  const other = cluster.ask(leader, jobs.claimRequest({ waitMs: 900 }))
  const replies = [await onReply(jobs, leader, repeated), await onReply(jobs, leader, other)]
  t.equal(replies.filter(reply => reply.jobs.length > 0).length, 1, 'one worker has it')
  await jobs.done()
})

t.test('a kick whose leader is deposed is not for others to repeat', async t => {
  const jobs = await setUp()
  const { cluster, leader } = jobs
  await jobs.put('delayed', { delayMs: 60_000 })
  await jobs.finish(await jobs.put('buried'), 0, 'buried')
  await cluster.even()
  const other = cluster.followers[0]!
  // It is committed, and the leader never hears of that.
  cluster.links.lose = message => message.to === leader.member && message.kind !== 'vote' && message.kind !== 'pre-vote'
  const kick = cluster.ask(leader, { kind: 'kick-jobs', tube: 'default', limit: 5 })
  await cluster.until(() => other.log.logEndOffset === leader.log.logEndOffset, 'others have it')
  await cluster.until(() => leader.replica.role !== 'leader', 'it leads no more')
  cluster.links.lose = () => false
  t.match(await onReply(jobs, leader, kick), { errorCode: ErrorCode.REQUEST_TIMED_OUT })
  await jobs.done()
})

t.test('jobs are there after the log was cut to before the first one, and a start', async t => {
  const jobs = await setUp()
  const { leader, cluster } = jobs
  await cluster.even()
  cluster.links.apart.add(leader.member)
  cluster.ask(leader, {
    kind: 'put-jobs',
    jobs: [{ tube: 'default', priority: 0, delayMs: 0, ttrMs: 60_000, ownId: '', body: Buffer.from('lost') }]
  })
  await cluster.until(
    () => cluster.live.some(node => node !== leader && node.replica.role === 'leader'),
    'another one leads'
  )
  const other = cluster.leader!
  const third = cluster.live.find(node => node !== leader && node !== other)!
  cluster.links.apart.clear()
  // Who is in the group changes before the first job is put.
  cluster.assign([leader.member, other.member], 1)
  await cluster.until(() => other.replica.configuration.voters.length === 2 && other.replica.settled, 'they are two')
  await third.stop()
  await cluster.even()
  await leader.stop()
  leader.start()
  await cluster.until(() => leader.isUp, 'it is back')
  await cluster.even()
  jobs.leader = await cluster.elected()
  const id = await jobs.put('x')
  await cluster.even()
  jobs.leader.tell({ kind: 'transfer-leader', to: leader.member })
  await cluster.until(() => leader.replica.role === 'leader' && leader.replica.established, 'it leads')
  jobs.leader = leader
  t.equal(await jobs.state(id), 'ready')
  await jobs.done()
})

t.test('a tube that is forgotten and comes back has its old claims', async t => {
  const jobs = await setUp()
  const { cluster } = jobs
  await jobs.put('x', { tube: 'one' })
  await cluster.even()
  // Another leader has no bodies in memory.
  jobs.leader.crash(false)
  jobs.leader = await cluster.elected()
  const { leader } = jobs
  await jobs.put('y', { tube: 'far' })
  leader.disk.fault = (operation: string) => operation === 'read' ? 'EIO' : undefined
  const request = jobs.claimRequest({ tubes: ['one', 'two'], waitMs: 50_000 })
  const reserve = cluster.ask(leader, request)
  // It waits for the body: nobody else wants the tube.
  leader.tell({ kind: 'use-tubes', from: 77, tubes: [['two', 1, 0]] })
  leader.tell({ kind: 'use-tubes', from: 77, tubes: [] })
  await cluster.run(100)
  t.equal(leader.replica.role, 'leader')
  const correlation = cluster.ask(leader, {
    kind: 'put-jobs',
    jobs: [{ tube: 'two', priority: 0, delayMs: 0, ttrMs: 60_000, ownId: '', body: Buffer.from('z') }]
  })
  t.match(await onReply(jobs, leader, correlation), { errorCode: 0 })
  t.match((await onReply(jobs, leader, reserve, 500)).jobs, [{ tube: 'two' }])
  leader.disk.fault = () => undefined
  await jobs.done()
})

/** Jobs in a file that is nearly dead, whose slots are being carried; their bodies are not read yet. */
async function carrying (
  prepare: (jobs: Jobs) => Promise<void>
): Promise<{ readonly jobs: Jobs, readonly end: (code?: string) => void }> {
  const jobs = await setUp({ config: { segmentBytesMax: 10_000, retentionBytes: 0 } })
  const { cluster, leader } = jobs
  await prepare(jobs)
  const reads: Array<() => void> = []
  const later = leader.disk.later.bind(leader.disk)
  let fault: string | undefined
  let holds = true
  const first = segmentPath(directory, leader.log.segments[0]!.base, 'log')
  leader.disk.later = (operation, path, complete) => {
    if (operation === 'open' && path === first && holds) {
      reads.push(() => {
        fault === undefined
          ? later(operation, path, complete)
          : complete(Object.assign(new Error(fault), { code: fault }))
      })
    } else later(operation, path, complete)
  }
  for (let i = 0; i < 40; i++) await jobs.finish(await jobs.put('x'.repeat(4000), { tube: 'filler' }), 0, 'deleted')
  await cluster.until(() => reads.length > 0, 'it carries', 100_000)
  return {
    jobs,
    end: code => {
      fault = code
      holds = false
      for (const read of reads) read()
    }
  }
}

t.test('a pause that ends while it is carried in vain is over', async t => {
  const { jobs, end } = await carrying(async jobs => {
    await jobs.put('x')
    t.match(await jobs.call({ kind: 'pause-tube', tube: 'default', pauseMs: 80_000 }), { isDone: true })
  })
  await jobs.cluster.run(90_000)
  end('EIO')
  t.match(await jobs.claim({ waitMs: 10_000 }), [{ text: 'x' }])
})

t.test('a job that is being carried keeps its turn', async t => {
  const { jobs, end } = await carrying(async jobs => {
    await jobs.put('first')
  })
  await jobs.put('second')
  const claimed = jobs.send(jobs.claimRequest({ waitMs: 60_000 }))
  await jobs.cluster.run(100)
  t.equal(claimed(), undefined)
  end()
  await jobs.cluster.until(() => claimed() !== undefined, 'a job')
  t.match(textsOf(claimed(), 0), [{ text: 'first' }])
  await jobs.done()
})

t.test('what is carried is waited for', async t => {
  const { jobs, end } = await carrying(async jobs => {
    await jobs.put('x')
    t.equal(await jobs.finish(await jobs.put('buried'), 0, 'buried'), true)
  })
  const { cluster, leader } = jobs
  const request = jobs.claimRequest()
  const claim = cluster.ask(leader, request)
  const kick = cluster.ask(leader, { kind: 'kick-jobs', tube: 'default', limit: 5 })
  await cluster.run(20)
  end()
  t.match(await onReply(jobs, leader, kick), { count: 1 })
  t.match((await onReply(jobs, leader, claim)).jobs, [{ id: 1 }])
  await jobs.done()
})

t.test('a job that is carried in vain while the lead is to be handed over, in vain too, is given out', async t => {
  const { jobs, end } = await carrying(async jobs => {
    await jobs.put('x')
  })
  const { cluster, leader } = jobs
  const claim = cluster.ask(leader, jobs.claimRequest())
  await cluster.run(20)
  cluster.links.lose = ({ kind }) => kind === 'timeout-now'
  leader.tell({ kind: 'transfer-leader', to: cluster.followers[0]!.member })
  end()
  const claimed = await onReply(jobs, leader, claim)
  if (claimed.jobs.length === 0) t.match(await jobs.claim({ waitMs: 10_000 }), [{ id: 1 }])
  await jobs.done()
})

t.test('a tube tells its pause as long as that lasts', async t => {
  const jobs = await setUp()
  const pauseMs = async (): Promise<number> =>
    (await jobs.call({ kind: 'list-tubes', tube: 'default', limit: 1 })).tubes[0].pauseMs
  await jobs.put('x')
  await jobs.call({ kind: 'pause-tube', tube: 'default', pauseMs: 60_000 })
  t.equal(await pauseMs(), 60_000)
  await jobs.call({ kind: 'pause-tube', tube: 'default', pauseMs: 1000 })
  await jobs.cluster.run(5000)
  t.equal(await pauseMs(), 0)
  await jobs.done()
})

t.test('attempts stop at the highest number that the log has room for', async t => {
  const writer = new EntryWriter(true)
  writer.change(1, Changed.attempts, { attempts: 65_536 })
  const batch = writer.frame(0, { type: ControlType.change, offsets: 1, timestampMs: 0 })
  const cursor = new EntryCursor()
  cursor.open(ControlType.change, batch, hiddenValueAt(batch, 0), 0)
  cursor.next()
  t.equal(cursor.attempts, 65_535)
})

t.test('a new leader of many jobs responds with a retriable error', async t => {
  const jobs = await setUp()
  const { cluster } = jobs
  const job = { tube: 'default', priority: 0, delayMs: 0, ttrMs: 60_000, ownId: '', body: Buffer.from('x') }
  for (let i = 0; i < 14; i++) {
    t.equal((await jobs.call({ kind: 'put-jobs', jobs: Array(5000).fill(job) })).errorCode, 0)
  }
  await cluster.even()
  const [other] = cluster.followers
  jobs.leader.tell({ kind: 'transfer-leader', to: other!.member })
  const requested: number[] = []
  const later = cluster.scheduler.later.bind(cluster.scheduler)
  // Between two of its steps.
  cluster.scheduler.later = (delayMs, callback) => later(delayMs, () => {
    callback()
    if (other!.replica.role === 'leader' && requested.length < 1000) {
      requested.push(
        cluster.ask(other!, { kind: 'find-job', id: 1, tube: '', state: 'ready', limit: 1, withBody: false })
      )
    }
  })
  await cluster.until(() => other!.replica.role === 'leader' && other!.replica.established, 'it leads')
  await cluster.run(2000)
  const errors = new Set(requested.map(correlation => cluster.respond(other!, correlation)?.errorCode))
  errors.delete(0)
  t.ok(requested.length > 0)
  t.notOk(errors.has(ErrorCode.LEADER_NOT_AVAILABLE), 'clients are told of an internal error')
  await jobs.done()
})

t.test('jobs that go round and round leave room to delete them', async t => {
  override(t, spaceLimits, { floorBytesMin: 400_000 })
  const jobs = await setUp({ config: { segmentBytesMax: 50_000 } })
  const { cluster } = jobs
  await jobs.put('x')
  await cluster.even()
  for (const { disk } of cluster.live) disk.capacity = disk.usedBytes + 300_000
  await cluster.run(3000)
  const put = await jobs.call({
    kind: 'put-jobs',
    jobs: [{ tube: 'default', priority: 0, delayMs: 0, ttrMs: 60_000, ownId: '', body: Buffer.from('x') }]
  })
  t.equal(put.errorCode, ErrorCode.KAFKA_STORAGE_ERROR)
  let rejection = 0
  for (let rounds = 0; rounds < 5000 && rejection === 0; rounds++) {
    const request = jobs.claimRequest()
    const claimed = await onReply(jobs, jobs.leader, cluster.ask(jobs.leader, request))
    rejection = claimed.errorCode
    if (rejection === 0) {
      rejection = (await onReply(
        jobs,
        jobs.leader,
        cluster.ask(jobs.leader, {
          kind: 'finish-job',
          id: 1,
          token: request.token,
          to: 'ready',
          delayMs: 0,
          priority: -1
        })
      )).errorCode
    }
  }
  t.equal(rejection, ErrorCode.KAFKA_STORAGE_ERROR, 'it ends before a disk is full')
  await cluster.run(3000)
  const correlation = cluster.ask(jobs.leader, {
    kind: 'finish-job',
    id: 1,
    token: 0,
    to: 'deleted',
    delayMs: 0,
    priority: -1
  })
  t.match(await onReply(jobs, jobs.leader, correlation), { errorCode: 0, isDone: true })
})

t.test('jobs that become due together are made ready in several turns', async t => {
  const slots = new PendingSlots(true)
  const count = 200_000
  const columns = {
    due: 1000,
    state: SlotState.job,
    priority: 0,
    attempts: 0,
    token: 0,
    idempotencyKey: '',
    ttrMs: 60_000,
    tube: 'default'
  }
  for (let id = 1; id <= count; id++) slots.set(id, columns, { segment: 0, position: id, bytes: 20 })
  const tubes = new Tubes(slots)
  for (let slot = 0; slot < count; slot++) tubes.put(slot, 0)
  tubes.due(2000)
  t.ok(tubes.find('default')!.ready.count < count)
})

t.test('no number is given twice, though a full disk lost the files that said so', async t => {
  const jobs = await setUp({ initial: [1], config: { segmentBytesMax: 2000, retentionBytes: 0 } })
  const { cluster, leader } = jobs
  const ids: number[] = []
  for (let i = 0; i < 40; i++) ids.push(await jobs.put('x'.repeat(1000)))
  for (const id of ids) t.equal(await jobs.finish(id, 0, 'deleted'), true)
  leader.disk.capacity = leader.disk.usedBytes
  cluster.ask(leader, {
    kind: 'put-jobs',
    jobs: [{ tube: 'default', priority: 0, delayMs: 0, ttrMs: 60_000, ownId: '', body: Buffer.alloc(100_000) }]
  })
  for (let ms = 0; ms < 100_000 && leader.log.firstOffset < leader.log.logEndOffset; ms += 50) await cluster.run(50)
  await cluster.run(50)
  leader.crash(false)
  leader.disk.capacity = Infinity
  leader.start()
  await cluster.until(() => leader.isUp, 'it is back')
  jobs.leader = await cluster.elected()
  t.ok(await jobs.put('y') > ids.at(-1)!)
  await jobs.done()
})

t.test('a claim gets the job that came while the lead was to be handed over in vain', async t => {
  const jobs = await setUp()
  const { cluster, leader } = jobs
  await jobs.put('x', { tube: 'other' })
  await cluster.even()
  const request = jobs.claimRequest({ waitMs: 50_000 })
  const claim = cluster.ask(leader, request)
  await cluster.run(10)
  cluster.links.lose = ({ kind }) => kind === 'timeout-now'
  const put = cluster.ask(leader, {
    kind: 'put-jobs',
    jobs: [{ tube: 'default', priority: 0, delayMs: 0, ttrMs: 60_000, ownId: '', body: Buffer.from('y') }]
  })
  // The job is written, and not committed yet.
  await cluster.scheduler.settle()
  leader.tell({ kind: 'transfer-leader', to: cluster.followers[0]!.member })
  t.match(await onReply(jobs, leader, put), { errorCode: 0 })
  t.match((await onReply(jobs, leader, claim, 20_000)).jobs, [{ tube: 'default' }])
  await jobs.done()
})

t.test('a delayed job is due while the lead is to be handed over in vain', async t => {
  const jobs = await setUp()
  const { cluster, leader } = jobs
  await jobs.put('x', { delayMs: 2000 })
  const request = jobs.claimRequest({ waitMs: 50_000 })
  const claim = cluster.ask(leader, request)
  await cluster.run(1900)
  cluster.links.lose = ({ kind }) => kind === 'timeout-now'
  leader.tell({ kind: 'transfer-leader', to: cluster.followers[0]!.member })
  t.match((await onReply(jobs, leader, claim, 20_000)).jobs, [{ id: 1 }])
  await jobs.done()
})

t.test('a delayed job is due while the disk is full, and comes when there is room', async t => {
  const jobs = await setUp({ initial: [1] })
  const { cluster, leader } = jobs
  await jobs.put('x', { delayMs: 2000 })
  const claim = async (): Promise<any> =>
    await onReply(jobs, leader, cluster.ask(leader, jobs.claimRequest({ waitMs: 1000 })))
  leader.disk.capacity = leader.disk.usedBytes
  cluster.ask(leader, {
    kind: 'put-jobs',
    jobs: [{ tube: 'other', priority: 0, delayMs: 0, ttrMs: 60_000, ownId: '', body: Buffer.alloc(100_000) }]
  })
  await cluster.run(5000)
  t.equal(leader.log.rejection, 'full')
  t.not((await claim()).errorCode, 0)
  leader.disk.capacity = Infinity
  await cluster.until(() => leader.log.rejection === undefined, 'it has room')
  await cluster.run(1000)
  t.match(await claim(), { errorCode: 0, jobs: [{ id: 1 }] })
  await jobs.done()
})

t.test('jobs that are too large for the way to other brokers are refused', async t => {
  const jobs = await setUp()
  const ask = async (count: number): Promise<any> =>
    await jobs.call({
      kind: 'put-jobs',
      jobs: Array(count).fill({
        tube: 'default',
        priority: 0,
        delayMs: 0,
        ttrMs: 60_000,
        ownId: '',
        body: Buffer.alloc(1 << 20)
      })
    })
  t.match(await ask(25), { errorCode: ErrorCode.MESSAGE_TOO_LARGE })
  t.match(await ask(1), { errorCode: 0, ids: [1] })
  await jobs.done()
})

t.test('requests that come together do not put more jobs than there may be', async t => {
  const jobs = await setUp()
  const { cluster, leader } = jobs
  // The limit of the kit is 100,000.
  const many = Array.from({ length: 60_000 }, () => ({
    tube: 'default',
    priority: 0,
    delayMs: 0,
    ttrMs: 60_000,
    ownId: '',
    body: Buffer.from('x')
  }))
  const puts = [1, 2].map(() => cluster.ask(leader, { kind: 'put-jobs', jobs: many }))
  t.match(await onReply(jobs, leader, puts[0]!), { errorCode: 0 })
  t.match(await onReply(jobs, leader, puts[1]!), { errorCode: ErrorCode.POLICY_VIOLATION })
  t.match(
    await jobs.call({ kind: 'put-jobs', jobs: many.slice(0, 40_000) }),
    { errorCode: 0 },
    'what was refused takes no room'
  )
  await jobs.done()
})
