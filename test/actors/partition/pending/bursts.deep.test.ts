/** Many messages are due at once: they fill neither the disk nor memory, and memory returns afterwards. */
import t from 'tap'
import { deliveryLimits } from '../../../../src/actors/partition/pending/deliveries.ts'
import { Pending } from '../../../../src/actors/partition/pending/pending.ts'
import { spaceLimits } from '../../../../src/actors/partition/pending/disk-space.ts'
import { windowLimits } from '../../../../src/actors/partition/pending/write-window.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { PendingStatus } from '../../../../src/protocol/domain/pending-status.ts'
import { SegmentReader } from '../../../../src/storage/log/reading/segment-reader.ts'
import type { PendingSlots } from '../../../../src/storage/pending/slots.ts'
import { half } from '../../../broker/halves.ts'
import { setUp as setUpJobs } from '../jobs/kit.ts'
import type { PartitionCluster, Replying } from '../replicated-kit.ts'
import { override } from '../../../support/override.ts'
import { append, ask, done, later, put, setUp, values } from './kit.ts'

const mib = 1 << 20
const hourMs = 3_600_000
const large = 'x'.repeat(250_000)
const timing = { tickMs: 500 }
const stays = (i: number): boolean => i % 1000 === 999
override(t, spaceLimits, { floorBytesMin: 8 * mib })
override(t, windowLimits, { threadBytesMax: 4 * mib })

async function totals (cluster: PartitionCluster, leader: Replying): Promise<{ pending: number, delivered: number }> {
  return await cluster.call(leader, { kind: 'pending-list', fromMs: 0, untilMs: -1, afterOffset: -1, limit: 0 })
}

/** Returns the tables of slots of all replicas that run from now on. */
function watchSlots (test: Pick<typeof t, 'teardown'>): () => PendingSlots[] {
  const all = new Set<Pending>()
  const { advance } = Pending.prototype
  Pending.prototype.advance = function (out, now) {
    all.add(this)
    advance.call(this, out, now)
  }
  test.teardown(() => {
    Pending.prototype.advance = advance
  })
  return () => Array.from(all, ({ store }) => store!.slots)
}

for (const [order, stepMs] of [['oldest', 1], ['newest', -1]] as const) {
  t.test(`deliveries wait for room and go on by themselves, ${order} first`, async t => {
    const config = { segmentBytesMax: mib, retentionMs: 1000 }
    const { cluster, leader } = await setUp({ initial: [1], timing, config })
    const { disk } = leader
    const [waiting] = await put(cluster, leader, later('next month', 720 * hourMs))
    const { baseOffset: prepared } = await cluster.call(leader, { ...append(half('shop/a', 'half')), prepares: true })
    for (let i = 0; i < 40; i++) await put(cluster, leader, later(large, hourMs + stepMs * 1000 * i))
    disk.capacity = disk.usedBytes + 9 * mib
    cluster.aheadMs = 2 * hourMs
    let least = Infinity
    const isShort = (): boolean => (least = Math.min(least, disk.capacity - disk.usedBytes)) < 4 * mib
    await cluster.until(isShort, 'deliveries reach the reserve')
    const rejected = await cluster.call(leader, ask('commit', prepared))
    t.match(rejected, { messages: [{ errorCode: ErrorCode.KAFKA_STORAGE_ERROR }] }, 'a commit is answered meanwhile')
    for (let seconds = 0; seconds < 120 && (await totals(cluster, leader)).pending > 1; seconds++) {
      for (let i = 0; i < 10; i++) {
        await cluster.run(100)
        isShort()
      }
    }
    t.match(await totals(cluster, leader), { pending: 1, delivered: 40 })
    t.ok(least > mib, `${least} bytes were free at least`)
    t.equal(leader.replica.term, 1, 'the log never failed')
    t.match(await cluster.call(leader, ask('cancel', waiting!)), { messages: [{ state: PendingStatus.cancelled }] })
    await done(cluster)
  })
}

t.test('deliveries hold a limited number of bytes while the disk is slow', async t => {
  const { cluster, leader } = await setUp({ initial: [1] })
  for (let i = 0; i < 48; i++) await put(cluster, leader, later(large, hourMs))
  leader.disk.delayMs = operation => operation === 'sync' ? 200 : 0.05
  cluster.aheadMs = hourMs
  let most = 0
  await cluster.until(() => {
    most = Math.max(most, leader.log.unflushedBytes)
    return leader.log.bytes > 2 * 48 * large.length
  }, 'all are delivered')
  t.ok(most <= windowLimits.threadBytesMax, `${most} bytes`)
  await done(cluster)
})

t.test('after a burst the slots take little memory, and the messages that outlive it come in time', async t => {
  const tables = watchSlots(t)
  const { cluster, leader } = await setUp({ initial: [1, 2], timing, limits: { messageBytesMax: mib } })
  const burst = Array.from({ length: 6000 }, (_, i) => stays(i) ? later(`${i}`, 60_000, `${i}`) : later('', 0))
  await put(cluster, leader, ...burst)
  await cluster.run(40_000)
  t.same(tables().map(({ end }) => end), [6, 6])
  const cancel = { kind: 'pending-command', action: 'cancel', messages: [{ offset: -1, ownId: '4999' }] }
  t.match(await cluster.call(leader, cancel), { messages: [{ state: PendingStatus.cancelled }] })
  await cluster.run(21_000)
  t.same(values(leader).filter(value => value !== ''), ['999', '1999', '2999', '3999', '5999'])
  await done(cluster)
})

t.test('after a burst of jobs the slots take little memory, and the remaining jobs keep their order', async t => {
  const tables = watchSlots(t)
  const jobs = await setUpJobs({ initial: [1], timing })
  const job = (i: number): object => ({
    tube: stays(i) ? 'stays' : 'a',
    priority: 0,
    delayMs: 0,
    ttrMs: hourMs,
    ownId: '',
    body: Buffer.from(`${i}`)
  })
  const { ids } = await jobs.call({ kind: 'put-jobs', jobs: Array.from({ length: 6000 }, (_, i) => job(i)) })
  const [held] = await jobs.claim({ tubes: ['stays'] })
  const finish = { kind: 'finish-job', token: 0, to: 'deleted', delayMs: 0, priority: -1 }
  for (const [i, id] of ids.entries()) if (!stays(i)) jobs.cluster.ask(jobs.leader, { ...finish, id })
  await jobs.cluster.run(40_000)
  t.equal(tables()[0]!.end, 1000, 'a reserved job keeps its number')
  t.ok(await jobs.finish(held.id, held.token, 'deleted'))
  const claimed = await jobs.claim({ tubes: ['stays'], limit: 10 })
  t.same(claimed.map(({ text }) => text), ['1999', '2999', '3999', '4999', '5999'])
  await jobs.done()
})

t.test('commits are delivered even if they alone make more slots busy than deliveries may', async t => {
  const { cluster, leader } = await setUp({ initial: [1], timing })
  const offsets: number[] = []
  for (let i = 0; i < 30; i++) {
    const { baseOffset } = await cluster.call(leader, { ...append(half(`shop/${i}`, 'half')), prepares: true })
    offsets.push(baseOffset)
  }
  override(t, deliveryLimits, { busySlotsMax: 20 })
  const messages = offsets.map(offset => ({ offset, ownId: null }))
  const committed = await cluster.call(leader, { kind: 'pending-command', action: 'commit', messages })
  t.match(committed, { messages: offsets.map(() => ({ state: PendingStatus.delivered })) })
  await done(cluster)
})

t.test('reads of small messages that lie between ordinary records count towards the limit of bytes', async t => {
  const { cluster, leader } = await setUp({ initial: [1], timing })
  for (let i = 0; i < 640; i++) cluster.ask(leader, append(later('due', hourMs), { value: 'x'.repeat(7500) }))
  await put(cluster, leader, later('next month', 720 * hourMs))
  let [reading, most] = [0, 0]
  const { readPieces } = SegmentReader.prototype
  SegmentReader.prototype.readPieces = function (directory, plan, pieces, done) {
    const size = pieces.reduce((sum, { bytes }) => sum + bytes, 0)
    most = Math.max(most, reading += size)
    readPieces.call(this, directory, plan, pieces, bytes => {
      reading -= size
      done(bytes)
    })
  }
  t.teardown(() => {
    SegmentReader.prototype.readPieces = readPieces
  })
  cluster.aheadMs = hourMs
  await cluster.run(3000)
  t.match(await totals(cluster, leader), { delivered: 640 })
  t.ok(most <= windowLimits.threadBytesMax, `${most} bytes`)
  await done(cluster)
})
