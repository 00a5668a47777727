/** The bounds on deliveries and copies in flight, the reads of their bodies, and the search for overdue messages. */
import t from 'tap'
import { deliveryLimits } from '../../../../src/actors/partition/pending/deliveries.ts'
import { OverdueWatchdog } from '../../../../src/actors/partition/pending/overdue.ts'
import type { PendingReplica } from '../../../../src/actors/partition/pending/io.ts'
import type { PendingReads } from '../../../../src/actors/partition/pending/reads.ts'
import type { PendingRelocationRead } from '../../../../src/actors/partition/pending/relocation.ts'
import { readBodies, reportUnread } from '../../../../src/actors/partition/pending/slot-bodies.ts'
import { windowLimits } from '../../../../src/actors/partition/pending/write-window.ts'
import type { Term } from '../../../../src/base/ids.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { PendingSlots, SlotState, shrinkLimits } from '../../../../src/storage/pending/slots.ts'
import { PendingStore } from '../../../../src/storage/pending/store.ts'
import { buildBatch } from '../../../../src/protocol/record/records.ts'
import type { Outbox } from '../../../../src/runtime/actor.ts'
import { override } from '../../../support/override.ts'
import { later } from './kit.ts'
import type { Site } from './model/site.ts'
import { addSlot, arrive, commitAll, leaderWith, makeDue } from './site-kit.ts'

const bodiesRead = 'pending-bodies-read'
const readsOf = ({ bag }: Site): number[] => [...bag.keys()].filter(index => bag[index]!.kind === bodiesRead)

/** Returns a leader whose messages are due, and whose reads have not ended. */
function reading (texts: string): Site {
  const site = leaderWith(texts)
  makeDue(site)
  arrive(site, bodiesRead)
  return site
}

t.test('two deliveries are in flight, and the second waits for the first', async t => {
  const site = reading('abc')
  const end = site.log.logEndOffset
  t.same([readsOf(site).length, site.pending.isDelivering], [2, true])
  site.receive(readsOf(site)[1]!)
  t.equal(site.log.logEndOffset, end)
  site.receive(readsOf(site)[0]!)
  t.equal(site.log.logEndOffset, end + 4)
  commitAll(site)
  t.same([site.slots, site.pending.isDelivering, site.pending.isIdle], ['', false, true])
})

t.test('deliveries wait while too many slots are locked, or too many bytes are in flight', async t => {
  override(t, deliveryLimits, { busySlotsMax: 1 })
  const site = reading('ab')
  t.equal(readsOf(site).length, 1)
  arrive(site)
  t.same([readsOf(site).length, site.slots], [0, '1 due 5: a; 2 due 5: b'])
  commitAll(site)
  t.equal(site.slots, '2 due 5: b')
  override(t, deliveryLimits, { busySlotsMax: 9 })
  override(t, windowLimits, { threadBytesMax: 2 })
  const other = reading('ab')
  t.same([readsOf(other).length, other.bag.length], [1, 2], 'one timer resumes them')
  commitAll(other)
  t.equal(other.slots, '')
})

t.test("a producer's commit is delivered although it reaches the limit on locked slots", async t => {
  override(t, deliveryLimits, { busySlotsMax: 1 })
  const site = leaderWith('')
  site.prepare('a')
  commitAll(site)
  site.ask('commit', 1, false)
  site.confirm()
  commitAll(site)
  t.same([site.slots, site.told.at(-1)], ['', 'delivered 1 3'])
})

t.test('a message whose read has failed is delivered later, unless its leader was deposed', async t => {
  const site = reading('a')
  const end = site.log.logEndOffset
  site.receive(readsOf(site)[0]!, 'unread')
  t.same([site.log.logEndOffset, site.pending.isDelivering], [end, false])
  arrive(site, bodiesRead)
  site.handOver(2 as Term)
  arrive(site)
  site.endHandOver()
  t.same([site.log.logEndOffset, site.pending.isDelivering], [end, false])
  site.lead(3 as Term)
  commitAll(site)
  commitAll(site)
  t.equal(site.slots, '')
})

t.test('the slots that outlive a burst are renumbered, and still delivered', async t => {
  override(t, shrinkLimits, { keptSizeMax: 0, stepMoves: 1 })
  const site = leaderWith('ab')
  makeDue(site)
  for (const text of 'cd') site.put(text, false)
  site.commit(site.log.logEndOffset)
  commitAll(site)
  site.deleteRecords()
  site.pending.shrink(site.out)
  t.same([site.pending.store!.slots.end, site.pending.needsMaintenance], [3, true])
  for (let left = 2; left > 0; left--) site.pending.releaseFiles(site.out)
  t.same([site.pending.store!.slots.end, site.pending.needsMaintenance], [2, false])
  makeDue(site)
  for (let left = 2; left > 0; left--) commitAll(site)
  t.equal(site.slots, '')
})

t.test('the messages of old files are copied once, and stay locked until the copy is committed', async t => {
  const site = leaderWith(['a', 'b', 'dead'.repeat(200)], { hasSmallFiles: true })
  site.ask('cancel', 3, false)
  site.confirm()
  commitAll(site)
  const end = site.log.logEndOffset
  const { slots } = site.pending.store!
  for (let left = 2; left > 0; left--) site.deleteRecords()
  t.same(site.pending.isDelivering, true)
  arrive(site)
  site.deleteRecords()
  arrive(site)
  t.same([site.log.logEndOffset, site.pending.isDelivering], [end + 1, true])
  commitAll(site)
  t.same([slots.oldestSegment, site.slots, site.pending.isDelivering], [end, '1 due 5: a; 2 due 5: b', false])
})

/** Returns the reads for bodies at `[segment, position, bytes]`, and the memory for the gaps between them. */
function readsFor (...places: Array<[number, number, number]>): [string[], number] {
  const store = new PendingStore(0)
  const slots = places.map(([segment, position, bytes]) => addSlot(store.slots, segment, bytes, position))
  const replica = { log: { readStored: (segmentBase: number) => ({ segmentBase }) } } as unknown as PendingReplica
  const reads: string[] = []
  const pieces: PendingReads['pieces'] = ({ segmentBase }, pieces) =>
    reads.push(...pieces.map(({ position, bytes }) => `${segmentBase}:${position}+${bytes}`))
  const read = readBodies({ slots, bodies: [] }, store, replica, { pieces } as PendingReads, { kind: 'read' })
  read.run(() => {})
  return [reads, read.gapsBytes]
}

t.test('bodies that lie close together share a read, up to 1 MiB for a read and for all gaps', async t => {
  const mib = 2 ** 20
  t.same(readsFor([9, 0, 10], [1, 8302, 10], [1, 100, 10], [1, 16_505, 10], [1, 16_515, 5]), [[
    '1:100+8212',
    '1:16505+15',
    '9:0+10'
  ], 8192])
  t.same(readsFor([1, 0, mib - 20], [1, mib - 10, 10]), [[`1:0+${mib}`], 10])
  t.same(readsFor([1, 0, mib - 20], [1, mib - 10, 11]), [[`1:0+${mib - 20}`, `1:${mib - 10}+11`], 0])
  const pairs = Array.from({ length: 2 * 130 }, (_, i): [number, number, number] => [i >> 1, i % 2 * 8193, 1])
  const [reads, gapsBytes] = readsFor(...pairs)
  t.same([reads.length, gapsBytes], [128 + 2 * 2, mib])
})

t.test('damage is reported at the offset of a delayed message, and otherwise at its segment', async t => {
  const slots = new PendingSlots()
  const unread = [0, 1].map(() => addSlot(slots, 70, 1))
  slots.setState(1, SlotState.prepared)
  const offsets: number[] = []
  reportUnread(
    unread,
    slots,
    { cannotRead: (offset: number) => offsets.push(offset) } as unknown as PendingReplica,
    {} as Outbox
  )
  t.same(offsets, [0, 70])
})

t.test('a message is overdue from when a search finds it due, until it leaves or changes', async t => {
  const slots = new PendingSlots()
  for (const due of [5000, 1000, 5000]) addSlot(slots, 0, 1, 0, due)
  const watchdog = new OverdueWatchdog()
  t.same([999, 1000, 1500, 1200].map(dateMs => watchdog.measure(slots, dateMs)), [0, 0, 500, 200])
  const columns = slots.columns(1)
  slots.remove(1)
  slots.set(9, columns, slots.place(0))
  t.same([2000, 2100].map(dateMs => watchdog.measure(slots, dateMs)), [0, 100], 'another message has its slot')
  slots.setState(1, SlotState.held)
  t.same([2200, 2300].map(dateMs => watchdog.measure(slots, dateMs)), [0, 0])
})

t.test('a search for overdue messages looks at 64 slots in a call, or at a thirtieth of them', async t => {
  for (
    const [count, slot, calls] of [[200, 64, 1], [200, 65, 2], [200, 0, 4], [3000, 200, 2], [3000, 201, 3]] as const
  ) {
    const slots = new PendingSlots()
    while (slots.end < count) addSlot(slots, 0, 1, 0, slots.end === slot ? 0 : Infinity)
    const watchdog = new OverdueWatchdog()
    t.equal([1, 2, 3, 4, 5].findIndex(dateMs => watchdog.measure(slots, dateMs) > 0), calls)
  }
})

t.test('only a leader that has replayed its log reports its messages', async t => {
  const site = reading('a')
  t.same(
    [[10, 30].map(dateMs => site.pending.measureOverdueMs(dateMs)), site.pending.size.messages],
    [[0, 20], 1]
  )
  t.same([site.pending.scheduleCount, site.pending.isIdle], [0, false])
  site.handOver(2 as Term)
  site.endHandOver()
  t.same(
    [site.pending.measureOverdueMs(40), site.pending.size.messages, site.pending.scheduleCount],
    [0, 0, undefined]
  )
})

/** Returns a leader that has begun to copy these messages, each of which has an old file of its own. */
function copying (count: number): Site {
  const site = leaderWith([...'a'.repeat(count), 'dead'.repeat(200 * count)], { hasSmallFiles: true })
  site.ask('cancel', count + 1, false)
  site.confirm()
  commitAll(site)
  for (let left = 2; left > 0; left--) site.deleteRecords()
  arrive(site, 'pending-relocation-read')
  return site
}

const copiesOf = ({ bag }: Site) =>
  bag.flatMap(event => (event as object as Partial<PendingRelocationRead>).relocated ?? [])

t.test('a message whose body cannot be read is not copied, and a later pass tries it again', async t => {
  const site = copying(2)
  const end = site.log.logEndOffset
  const { slots } = site.pending.store!
  copiesOf(site)[0]!.bodies[0] = undefined
  commitAll(site)
  t.same([slots.segment(0), slots.segment(1), site.pending.isDelivering], [1, end, false])
  site.deleteRecords()
  copiesOf(site)[0]!.bodies.length = 0
  commitAll(site)
  t.same([site.log.logEndOffset, site.pending.isDelivering], [end + 1, false])
  site.deleteRecords()
  commitAll(site)
  t.equal(slots.segment(0), end + 1)
})

t.test("the partition's state learns the offset of each batch for consumers, and the replay its size", async t => {
  const site = leaderWith('a')
  const offsets: number[] = []
  site.state.remember = (_batch, offset) => offsets.push(offset)
  site.put('b', true)
  commitAll(site)
  makeDue(site)
  commitAll(site)
  t.same(offsets, [3, 6, 8])
  t.equal(site.pending['replay']!.appendedBytes, Buffer.concat(site.log.batches.slice(2)).length)
})

t.test('the messages in files that consumers no longer read do not count towards retention', async t => {
  const site = leaderWith('ab', { hasSmallFiles: true })
  site.deleteRecords()
  site.put('c', false)
  commitAll(site)
  t.equal(site.pending.hiddenBytes, site.pending.store!.slots.bytes / 3)
})

t.test('files do not count towards retention until a restarted replica has replayed them', async t => {
  const site = leaderWith('ab', { hasSmallFiles: true })
  site.restart(false)
  t.equal(site.pending.hiddenBytes, Buffer.concat(site.log.batches.slice(1)).length, 'the files of both puts')
})

t.test('a taken key is refused for good, also in a transaction, once the store has applied the log', async t => {
  const site = leaderWith('')
  site.put('a', false, 'key')
  commitAll(site)
  const records = [later('b', 5, 'key')]
  const batch = buildBatch({ records, attributes: 0x10, producerId: 7, producerEpoch: 0, baseSequence: 0 })
  t.equal(site.pending.take(batch, false, 0, site.out)!.errorCode, ErrorCode.DUPLICATE_RESOURCE)
})

t.test('one batch of copies is read at a time, from at most 32 files, even if a step arrives twice', async t => {
  const site = copying(65)
  site.deleteRecords()
  site.receive(0)
  site.receive(0, 'again')
  site.receive(0)
  t.same(copiesOf(site).map(({ slots }) => [slots[0], slots.length]), [[32, 32]])
})
