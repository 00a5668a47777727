import t from 'tap'
import { PendingStatus } from '../../../src/protocol/domain/pending-status.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { Changed, joinedFlag, transactionFlag } from '../../../src/storage/pending/entries.ts'
import { Outcomes } from '../../../src/storage/pending/outcomes.ts'
import { PendingSlots, SlotState } from '../../../src/storage/pending/slots.ts'
import { SnapshotReader, SnapshotWriter } from '../../../src/storage/pending/store-snapshot.ts'
import { PendingStore } from '../../../src/storage/pending/store.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { gapBatch } from '../../../src/protocol/record/gap-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { markerBatch } from '../../../src/protocol/record/transaction-marker.ts'
import { columns, applied, slotsOf, WrittenLog } from './written-log.ts'
import { fixedDeadline } from '../../../src/storage/pending/deadlines.ts'

const marker = (producerId: number, isCommit: boolean): Uint8Array =>
  markerBatch({ producerId, epoch: 1, number: 1, isCommit, coordinatorTerm: 1 }, 1)

t.test('puts, changes, ends and deliveries make the same slots however they are read', async t => {
  const log = new WrittenLog()
  const first = log.put([10, 20, 30])
  const second = log.put([40])
  log.data()
  log.write(
    ControlType.change,
    entries => entries.change(first + 1, Changed.due | Changed.attempts, { due: fixedDeadline(99), attempts: 3 })
  )
  log.write(ControlType.end, entries => entries.finish(first + 2, PendingStatus.cancelled, 0))
  log.write(ControlType.deliver, entries => entries.deliver(first), { flags: joinedFlag })
  const firstAt = log.data()
  // Entries of slots that are gone are passed over.
  log.write(ControlType.change, entries => entries.change(first, Changed.due, { due: fixedDeadline(1) }))
  log.write(ControlType.end, entries => entries.finish(first, PendingStatus.cancelled, 0))
  log.write(ControlType.deliver, entries => {
    for (const id of [first, second]) entries.deliver(id)
  }, { flags: joinedFlag })
  const delivered = log.data()
  const store = applied(log)
  t.equal(store.end, log.end)
  t.same(slotsOf(store), slotsOf(applied(log, 3)))
  t.same(slotsOf(store), slotsOf(applied(log, 100)))
  t.equal(store.slots.count, 1)
  const slot = store.slots.find(first + 1)
  t.same([store.slots.due(slot), store.slots.rare(slot).attempts, store.slots.findByKey('own-20')], [99, 3, slot])
  t.equal(store.slots.findByKey('own-30'), -1)
  t.same([first, first + 2, second].map(id => store.outcomes.of(id)), [
    PendingStatus.delivered,
    PendingStatus.cancelled,
    PendingStatus.delivered
  ])
  t.same([first, first + 2, second].map(id => store.outcomes.offsetOf(id)), [firstAt, -1, delivered + 1])
})

t.test('bodies are found where they stand in the file', async t => {
  const log = new WrittenLog()
  log.data()
  const id = log.put([1, 2, 3])
  log.put([4, 5], { flags: joinedFlag })
  const data = log.data()
  const file = Buffer.concat(log.batches)
  const { slots } = applied(log)
  const bodyOf = (id: number): number[] => {
    const { position, bytes } = slots.place(slots.find(id))
    return [...file.subarray(position, position + bytes)]
  }
  t.same([bodyOf(id), bodyOf(id + 2), bodyOf(data), bodyOf(data + 1)], [[0, 0, 0], [2, 2, 2], [0, 0, 0], [1, 1, 1]])
})

t.test('before a gap, a joined put is dropped and a joined delivery counts', async t => {
  const log = new WrittenLog()
  const gap = (): number => log.append(gapBatch({ offset: 0, endOffset: 3, term: 1, forgottenMax: -1 }), 1)
  const id = log.put([1])
  log.put([2], { flags: joinedFlag })
  gap()
  log.write(ControlType.deliver, entries => entries.deliver(id), { flags: joinedFlag })
  gap()
  t.equal(applied(log).slots.count, 0)
})

t.test('joined entries count only with a batch of the same term behind them', async t => {
  const log = new WrittenLog()
  const id = log.put([1, 2])
  log.write(ControlType.deliver, entries => entries.deliver(id), { flags: joinedFlag })
  const store = applied(log)
  t.equal(store.slots.count, 2)
  t.equal(store.settledEnd, log.end - 1)
  t.equal(store.end, log.end)
  log.data(2)
  t.equal(applied(log).slots.count, 2, 'its leader was deposed between the two')
  log.write(ControlType.deliver, entries => entries.deliver(id + 1), { flags: joinedFlag, term: 2 })
  log.data(2)
  const after = applied(log)
  t.same([after.slots.count, after.slots.find(id), after.settledEnd], [1, 0, log.end])
})

t.test('slots keep their numbers, and numbers are used again', async t => {
  const random = seededRandom(7)
  const slots = new PendingSlots()
  const model = new Map<number, { due: number, slot: number, idempotencyKey: string, segment: number }>()
  for (let step = 0; step < 30_000; step++) {
    const id = 2 ** 33 + Math.floor(random.next() * 3000)
    const known = model.get(id)
    if (known !== undefined && random.next() < (step < 15_000 ? 0.3 : 0.8)) {
      slots.remove(known.slot)
      model.delete(id)
      continue
    }
    const [due, segment, idempotencyKey] = [step, Math.floor(step / 100) * 100, step % 3 === 0 ? `own-${step}` : '']
    const slot = slots.set(id, { ...columns, due, idempotencyKey }, { segment, position: step, bytes: 10 })
    if (known !== undefined && slot !== known.slot) t.fail('the slot has another number')
    model.set(id, { due, slot, idempotencyKey, segment })
  }
  t.same([slots.count, slots.countIn(1)], [model.size, model.size])
  t.equal(slots.bytes, 10 * model.size)
  t.ok(slots.end <= 3000)
  t.equal(slots.oldestSegment, Math.min(...Array.from(model.values(), ({ segment }) => segment)))
  const expected = Array.from(
    model,
    ([id, { due, slot, idempotencyKey, segment }]) => [id, slot, due, segment, due, idempotencyKey === '' ? -1 : slot]
  )
  t.same(
    Array.from(model, ([id, { idempotencyKey }]) => {
      const slot = slots.find(id)
      const { segment, position } = slots.place(slot)
      return [slots.id(slot), slot, slots.due(slot), segment, position, slots.findByKey(idempotencyKey)]
    }),
    expected
  )
  t.same(Array.from({ length: 3000 }, (_, i) => 2 ** 33 + i).filter(id => slots.find(id) !== -1).length, model.size)
})

t.test('the oldest outcomes are forgotten first', async t => {
  const outcomes = new Outcomes(100)
  for (let id = 0; id < 250; id++) outcomes.add(id, id % 5 + 1, 1000 + id)
  outcomes.add(249, 7, -1)
  t.equal(outcomes.of(149), undefined)
  t.equal(outcomes.of(150), 1)
  t.equal(outcomes.of(249), 7)
  t.same([149, 248, 249].map(id => outcomes.offsetOf(id)), [-1, 1248, -1])
  t.same([...outcomes.entries()].map(([id]) => id), Array.from({ length: 100 }, (_, i) => 150 + i))
})

t.test('a store snapshot, folded again from where it began, gives the same store', async t => {
  const random = seededRandom(3)
  const log = new WrittenLog()
  const store = new PendingStore(100)
  let position = 0
  let applied = 0
  const apply = (): void => {
    for (; applied < log.batches.length; applied++) {
      store.apply(log.batches[applied]!, 100, position)
      position += log.batches[applied]!.length
    }
  }
  const step = (): void => {
    const count = 1 + Math.floor(random.next() * 500)
    const id = log.put(Array.from({ length: count }, () => Math.floor(random.next() * 1e6)))
    log.write(ControlType.end, entries => {
      for (let i = 0; i < count; i += 3) entries.finish(id + i, PendingStatus.cancelled, 0)
    })
    log.write(
      ControlType.change,
      entries => entries.change(id + 1, Changed.due | Changed.attempts, { due: fixedDeadline(7), attempts: 2 })
    )
    log.write(ControlType.deliver, entries => entries.deliver(id + 2), { flags: joinedFlag })
    log.data()
    const producer = { id: Math.floor(random.next() * 3), epoch: 1, baseSequence: 0 }
    if (random.next() < 0.3) log.append(marker(producer.id, random.next() < 0.5), 1)
    else log.put([1, 2, 3], { flags: transactionFlag, producer })
    apply()
  }
  for (let i = 0; i < 90; i++) step()
  const writer = new SnapshotWriter(store)
  const from = store.settledEnd
  do step()
  while (!writer.step())
  const file = writer.finish()
  const offset = new Uint8Array(file.length + 3)
  offset.set(file, 3)
  for (const bytes of [file, offset.subarray(3)]) {
    const reader = new SnapshotReader(bytes)
    while (!reader.step());
    const read = reader.store
    t.same([read.end, read.slots.countIn(SlotState.open)], [from, 0])
    let at = 0
    for (const batch of log.batches) {
      read.apply(batch, 100, at)
      at += batch.length
    }
    t.equal(JSON.stringify(slotsOf(read)), JSON.stringify(slotsOf(store)))
    t.equal(read.outcomes.of(102), PendingStatus.delivered)
  }
})

t.test('slots of a transaction are there from its commit on, and never after its abort', async t => {
  const log = new WrittenLog()
  const put = (producer: number, due: number): number =>
    log.put([due], { flags: transactionFlag, producer: { id: producer, epoch: 1, baseSequence: 0 } })
  const first = put(7, 1)
  const aborted = put(8, 20)
  const second = put(7, 3)
  const open = applied(log)
  t.same([open.slots.countIn(SlotState.waiting), open.slots.countIn(SlotState.open), open.settledEnd], [0, 3, first])
  t.not(open.slots.findByKey('own-20'), -1, 'nobody else gets its own id')
  log.append(marker(8, false), 1)
  t.same([applied(log).slots.count, applied(log).slots.findByKey('own-20'), applied(log).settledEnd], [2, -1, first])
  log.append(marker(7, true), 1)
  const { slots, settledEnd } = applied(log)
  t.same(
    [slots.due(slots.find(first)), slots.due(slots.find(second)), slots.find(aborted), settledEnd],
    [1, 3, -1, log.end]
  )
  t.equal(slots.countIn(SlotState.waiting), 2)
})

t.test('a transaction begins with the entries before its first batch', async t => {
  const log = new WrittenLog()
  const from = log.put([1], { flags: transactionFlag | joinedFlag, offsets: 1 })
  log.append(
    buildBatch({ attributes: 0x10, producerId: 7, producerEpoch: 1, baseSequence: 0, records: [{ value: 'x' }] }),
    1
  )
  t.equal(applied(log).settledEnd, from)
})

t.test('entries that fail half-way count as not taken in', async t => {
  const log = new WrittenLog()
  const id = log.put([5])
  const from = log.write(ControlType.deliver, entries => {
    entries.deliver(id)
  }, { flags: joinedFlag })
  const store = applied(log)
  store.watcher = {
    set: () => {},
    ended: () => {
      throw new Error('a defect')
    }
  }
  log.data()
  t.throws(() => store.apply(log.batches.at(-1)!, 100, 0), /a defect/)
  t.equal(store.settledEnd, from)
})

t.test('how a message ended is known also where the log begins behind its put', async t => {
  const log = new WrittenLog()
  const first = log.put([1, 2])
  log.write(ControlType.deliver, entries => entries.deliver(first), { flags: joinedFlag })
  const data = log.data()
  log.write(ControlType.end, entries => entries.finish(first + 1, PendingStatus.rolledBack, 0))
  log.batches.shift()
  const { slots, outcomes } = applied(log)
  t.same(
    [slots.count, outcomes.of(first), outcomes.offsetOf(first), outcomes.of(first + 1)],
    [0, PendingStatus.delivered, data, PendingStatus.rolledBack]
  )
})

t.test('a scout changes nothing of the result, wherever it begins and ends', async t => {
  const log = new WrittenLog()
  const first = log.put([10, 20, 30])
  const open = log.put([40, 50], { flags: transactionFlag, producer: { id: 7, epoch: 1, baseSequence: 0 } })
  log.append(marker(7, true), 1)
  log.write(ControlType.change, entries => entries.change(first, Changed.due, { due: fixedDeadline(99) }))
  for (const id of [first, open]) log.write(ControlType.end, entries => entries.finish(id, PendingStatus.cancelled, 0))
  log.write(ControlType.deliver, entries => entries.deliver(first + 1), { flags: joinedFlag })
  log.data()
  const resultOf = (store: PendingStore): unknown => [slotsOf(store), store.outcomes.offsetOf(first + 1)]
  const apply = (store: PendingStore, count: number): void =>
    store.apply(new Uint8Array(Buffer.concat(log.batches.slice(0, count))), 100, 0)
  for (let from = 0; from < log.batches.length; from++) {
    for (let to = from; to <= log.batches.length; to++) {
      const store = new PendingStore(100)
      apply(store, from)
      const { count } = store.slots
      apply(store.scout(), to)
      store.checkInvariants()
      t.equal(store.isPartial, store.slots.count < count)
      apply(store, Infinity)
      t.same(resultOf(store), resultOf(applied(log)))
    }
  }
})
