/** The memory of the tables that partitions derive from their logs. */
import t from 'tap'
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import {
  dueMessageBytes,
  fullOutcomesMax,
  fullSpansMax,
  leaderJobBytes,
  leaderKeyBytes,
  TableMemory
} from '../../../src/actors/partition/table-memory.ts'
import { activationsMax, activeBytes, freeReturns } from '../../../src/actors/partition/writing/producer-table.ts'
import { resized } from '../../../src/base/collections/columns.ts'
import { decodeArray, encode, encodeArray } from '../../../src/base/encoding/msgpack.ts'
import { RecentSpans } from '../../../src/storage/log/recent-spans.ts'
import { spansMax } from '../../../src/storage/log/visible-spans.ts'
import { Outcomes } from '../../../src/storage/pending/outcomes.ts'
import { SnapshotReader, SnapshotWriter } from '../../../src/storage/pending/store-snapshot.ts'
import { SlotState } from '../../../src/storage/pending/slots.ts'
import { PendingStore } from '../../../src/storage/pending/store.ts'
import { MemoryKit } from '../../runtime/memory-kit.ts'
import { override } from '../../support/override.ts'

const range = (length: number): number[] => Array.from({ length }, (_, i) => i)
const dateMs = 1_700_000_000_000

function stateWith (count: number): PartitionState {
  const state = new PartitionState()
  for (const id of range(count)) state.producers.update(id, 0, 0, id, 0, dateMs)
  return state
}

function storeWith (count: number, holdsJobs = false): PendingStore {
  const store = new PendingStore(0, holdsJobs)
  const plain = { due: 0, state: holdsJobs ? SlotState.job : SlotState.waiting, priority: 0, attempts: 0, token: 0 }
  for (const id of range(count)) {
    const rare = id % 100 === 0
      ? { idempotencyKey: `key-${id}`, optional: { key: `user-${id % 8100}` } }
      : { idempotencyKey: '' }
    const columns = { ...plain, ...rare, ttrMs: id, tube: `tube-${Math.floor(id / 1000)}` }
    store.slots.set(id, columns, { segment: id - id % 1000, position: id, bytes: 1 })
  }
  return store
}

t.test('short-lived producers are packed, and keep their snapshot and their retries', async t => {
  const count = 3000
  const { producers } = stateWith(count)
  t.ok(producers.memoryBytes < 90 * count)
  const expected = encode([-1, ...range(count).map(id => [id, 0, dateMs, [0, 0, id, id], []])])
  t.equal(Buffer.compare(producers.snapshot(), expected), 0)
  t.same(producers.check(7, 0, 0, 0), { kind: 'duplicate', baseOffset: 7, lastOffset: 7 })
  producers.truncate(100)
  t.equal(producers.check(99, 0, 0, 0).kind, 'duplicate')
  t.equal(producers.check(100, 0, 0, 0).kind, 'next')
  producers.checkInvariants(100)
  producers.expire(Infinity)
  t.equal(producers.memoryBytes, 0)
})

t.test('thousands of returning producers stay active only while there is room', async t => {
  override(t, freeReturns, { left: 0 })
  const [kit, count] = [new MemoryKit(), 3 * activationsMax]
  const { producers } = stateWith(count)
  for (const fullness of ['full', 'room'] as const) {
    kit.setFullness(fullness)
    new TableMemory(kit.memory, () => []).renew()
    for (const id of range(count)) producers.hasSequence(id)
    t.equal(producers.memoryBytes > count * activeBytes, fullness === 'room')
  }
})

t.test('an array has the same bytes if it is encoded one element at a time', async t => {
  for (const length of [0, 15, 16, 2 ** 16]) {
    t.equal(Buffer.compare(encodeArray(new Array(length).fill(encode(1))), encode(new Array(length).fill(1))), 0)
  }
  t.throws(() => [...decodeArray(encode([1, 2]).subarray(0, -1))], /not a whole array/)
})

t.test('tables double together, and none leaves its old array to the garbage collector', async t => {
  const length = 300_000
  const before = resized(new Float64Array(0), length).fill(1)
  const after = resized(before, 2 * length)
  t.equal(before.buffer.byteLength, 0)
  t.equal(after.indexOf(0), length)
})

t.test('a table that is half drained shrinks if memory is short', async t => {
  const count = 6000
  const { slots } = storeWith(count)
  for (const slot of range(count / 2)) slots.remove(slot)
  const mover = { canMove: () => true, moved: () => {} }
  t.equal(slots.compact(mover), 0)
  t.equal(slots.compact(mover, true), count / 2)
  t.equal(slots.end, count / 2)
  t.equal(slots.id(slots.findByKey('key-5000')), 5000)
  slots.checkInvariants()
})

t.test('later parts of a snapshot refer to the tubes, segments and texts of earlier ones', async t => {
  const store = storeWith(9100, true)
  const writer = new SnapshotWriter(store, false, true)
  let reader: SnapshotReader | undefined
  for (let isLast = false; !isLast;) {
    isLast = writer.step()
    reader = new SnapshotReader(writer.finish(), true, reader)
    while (!reader.step());
  }
  const { slots } = reader!.store
  for (const slot of [100, 8200, 9000]) {
    t.same(slots.columns(slot), store.slots.columns(slot))
    t.same(slots.place(slot), store.slots.place(slot))
  }
  slots.checkInvariants()
})

t.test('narrow columns are widened for large values, also when they are loaded', async t => {
  const store = storeWith(1, true)
  const ids = [...range(300), 2 ** 40]
  const placeOf = (id: number) => ({ segment: id, position: 0, bytes: id % 1000 * 1000 })
  for (const id of ids) {
    store.slots.set(id, { ...store.slots.columns(0), ...{ idempotencyKey: '', ttrMs: id } }, placeOf(id))
  }
  const writer = new SnapshotWriter(store)
  writer.step()
  const reader = new SnapshotReader(writer.finish(), true)
  reader.step()
  const { slots } = reader.store
  t.same(ids.map(id => slots.place(slots.find(id))), ids.map(placeOf))
  t.same(ids.map(id => slots.jobs!.ttrMs(slots.find(id))), ids)
})

t.test('the tables are reported, and a follower of the job queue keeps room to lead', async t => {
  const [kit, count] = [new MemoryKit(), 1024]
  const tables = { state: stateWith(3), store: storeWith(count, true), leads: false }
  const watch = new TableMemory(kit.memory, () => [tables])
  watch.measure()
  t.equal(watch.producerCount, 3)
  t.same([...kit.memory.uses().keys()], ['producers', 'jobs'])
  const keysKib = Math.ceil(tables.store.slots.optional.textCount('key') * leaderKeyBytes / 1024)
  t.equal(kit.expectedBytes, count * leaderJobBytes + 1024 * keysKib)
  tables.leads = true
  watch.measure()
  t.equal(kit.expectedBytes, 0)
})

t.test('with little room, large snapshots take turns, and messages get their timers in portions', async t => {
  override(t, freeReturns, { left: 0 })
  const [{ memory }, count] = [new MemoryKit(), 1000]
  const tables = { state: stateWith(count), store: storeWith(count), leads: true }
  Object.defineProperty(memory, 'roomBytes', { value: count * dueMessageBytes - 1 })
  const watch = new TableMemory(memory, () => [tables])
  t.ok(watch.isCrowded)
  watch.renew()
  t.ok(watch.admitSnapshot(tables.state))
  t.notOk(watch.admitSnapshot(tables.state))
  t.ok(watch.admitSnapshot(stateWith(1)))
  for (let second = 0; second < 4; second++) watch.renew()
  t.ok(watch.admitSnapshot(tables.state))
})

t.test('a full broker keeps fewer visible spans', async t => {
  const kit = new MemoryKit()
  const log = { indexBytes: 0, spans: new RecentSpans({ monotonicMs: () => 0 }) }
  log.spans.add(range(2 * spansMax))
  const watch = new TableMemory(kit.memory, () => [{ state: stateWith(0), store: undefined, leads: true, log }])
  watch.measure()
  t.equal(kit.memory.uses().get('partitions'), 32 * spansMax)
  kit.setFullness('full')
  watch.measure()
  t.equal(kit.memory.uses().get('partitions'), 32 * fullSpansMax)
})

t.test('a full broker keeps fewer outcomes of messages', async t => {
  const [kit, count] = [new MemoryKit(), 1024]
  const tables = { state: stateWith(0), store: storeWith(0), leads: true }
  for (const id of range(2 * count)) tables.store.outcomes.add(id, 1, id)
  const watch = new TableMemory(kit.memory, () => range(fullOutcomesMax / count).map(() => tables))
  watch.measure()
  t.equal(tables.store.outcomes.count, 2 * count)
  kit.setFullness('full')
  watch.measure()
  t.equal(tables.store.outcomes.count, count / 2)
})

t.test('the newest outcomes remain, also of a ring that has wrapped around', async t => {
  const outcomes = new Outcomes(100)
  for (const id of range(101)) outcomes.add(id, 1, 2 * id)
  outcomes.keepNewest(2)
  outcomes.add(101, 2, -1)
  t.same([...outcomes.entries()], [[99, 1, 198], [100, 1, 200], [101, 2, -1]])
})
