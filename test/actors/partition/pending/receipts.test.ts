/** Which calls about schedules a leader remembers when it has as many receipts as it may keep. */
import t from 'tap'
import { BusySlots } from '../../../../src/actors/partition/pending/busy-slots.ts'
import type { ScheduleDependencies } from '../../../../src/actors/partition/pending/schedules/dependencies.ts'
import { Receipts } from '../../../../src/actors/partition/pending/schedules/receipts.ts'
import { EntryWriter } from '../../../../src/storage/pending/entries.ts'
import { PendingStore } from '../../../../src/storage/pending/store.ts'
import { addSlot } from './site-kit.ts'

const callOf = (sequence: number, ageMs = 0) => ({ sender: 'anna', sequence, ageMs, timeoutMs: 1000 })

t.test('the oldest unlocked receipt makes room, and a retry that may be older than all is not run', async t => {
  const [store, busy] = [new PendingStore(0), new BusySlots()]
  const slots = Array.from({ length: 10_000 }, (_, sequence) => {
    const slot = addSlot(store.slots, 0, 1)
    store.slots.optional.change(slot, { name: `anna ${sequence}`, sinceMs: 5000 + sequence, lastRun: sequence })
    return slot
  })
  const receipts = new Receipts({ store: () => store, busy, entries: new EntryWriter() } as ScheduleDependencies)
  const outcomesOf = (...calls: Array<ReturnType<typeof callOf>>) => calls.map(call => receipts.find(call, 5000 + 60))
  receipts.load(slots.slice(0, -1).reverse())
  t.same(outcomesOf(callOf(7), callOf(-1, 60)), [7, 'new'])
  receipts.load(slots.slice(-1))
  t.same(outcomesOf(callOf(-1, 59), callOf(-1, 60)), ['new', 'forgotten'])
  t.equal(receipts.find(callOf(-1), 5000), 'new', 'a first attempt has no earlier one')
  busy.add(0)
  receipts.write(callOf(-1), { id: 20_000, tube: '', run: 0 }, 5000)
  t.same(
    [receipts.count, outcomesOf(callOf(-1), callOf(0), callOf(1), callOf(2))],
    [10_000, ['in-flight', 0, 'new', 2]]
  )
})
