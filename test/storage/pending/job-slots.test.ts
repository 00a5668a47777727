/** Slots that hold jobs: what only they have is there again after a start from the store snapshot. */
import t from 'tap'
import { ttrMsMax } from '../../../src/actors/partition/jobs/messages.ts'
import { PendingStatus } from '../../../src/protocol/domain/pending-status.ts'
import { Changed, crashesMax, EntryWriter, type JobColumns } from '../../../src/storage/pending/entries.ts'
import { SlotState } from '../../../src/storage/pending/slots.ts'
import { SnapshotReader, SnapshotWriter } from '../../../src/storage/pending/store-snapshot.ts'
import { PendingStore } from '../../../src/storage/pending/store.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'

const job: JobColumns & { due: 0 } = {
  due: 0,
  state: SlotState.job,
  priority: 5,
  attempts: 0,
  crashes: 0,
  token: 0,
  idempotencyKey: '',
  ttrMs: 1000,
  tube: 'a'
}

t.test('own ids are unique in their tube and end with their job; crashes are kept', t => {
  const store = new PendingStore(0, true)
  const entries = new EntryWriter(true)
  const apply = (type: number): void => {
    const batch = entries.frame(0, { type, offsets: 1, timestampMs: 1 }, 9).slice()
    stamp(batch, 0, store.end, 1)
    store.apply(batch, 0, 0)
  }
  for (
    const [id, columns] of [
      [1, { idempotencyKey: 'x' }],
      [2, { idempotencyKey: 'x', tube: 'b' }],
      [3, { idempotencyKey: 'bx', tube: '' }],
      [4, {}]
    ] as const
  ) entries.putJob(id, { ...job, ...columns }, 0)
  apply(ControlType.put)
  entries.change(4, Changed.crashes | Changed.token, { crashes: 2, token: 7 })
  entries.change(1, 0, {})
  apply(ControlType.change)
  entries.finish(2, PendingStatus.ended, 0)
  apply(ControlType.end)
  const relocated = { ...job, idempotencyKey: 'x', priority: 6, crashes: crashesMax, ttrMs: ttrMsMax }
  entries.relocated(1, relocated, 0)
  apply(ControlType.relocated)

  const writer = new SnapshotWriter(store)
  while (!writer.step());
  const reader = new SnapshotReader(writer.finish(), true)
  while (!reader.step());
  for (const { slots } of [store, reader.store]) {
    const { jobs } = slots
    t.equal(jobs!.findByKey('a', 'x'), slots.find(1))
    t.equal(jobs!.findByKey('', 'bx'), slots.find(3))
    t.equal(jobs!.findByKey('b', 'x'), -1)
    const expected = [relocated, { ...job, crashes: 2, token: 7 }].map(({ due, state, ...rare }) => rare)
    t.same([1, 4].map(id => slots.rare(slots.find(id))), expected)
  }
  t.end()
})
