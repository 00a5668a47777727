/** When the receipts of the job queue are removed. control.test.ts has what they are for. */
import t from 'tap'
import { jobLimitsOf } from '../../../../src/actors/partition/jobs/job-limits.ts'
import { Receipts, type ReceiptsOptions } from '../../../../src/actors/partition/jobs/queue/receipts.ts'
import { PendingSlots, SlotState } from '../../../../src/storage/pending/slots.ts'

t.test('receipts expire together at a whole second, and a turn removes at most 8,192', async t => {
  const slots = new PendingSlots(true)
  const time = { now: 0, wallMs: 0 }
  const discarded: number[] = []
  const entries = { discard: (slot: number) => discarded.push(slot) }
  const parts = { tables: { slots }, busy: new Set(), jobLimits: jobLimitsOf(), time, entries }
  const receipts = new Receipts(parts as unknown as ReceiptsOptions)
  for (let id = 0; id < 8200; id++) {
    const due = id === 0 ? 61_001 : 60_500
    const columns = { due, ttrMs: due, state: SlotState.receipt, idempotencyKey: '', tube: '' }
    const place = { segment: 0, position: id, bytes: 1 }
    receipts.place(slots.set(id, { ...columns, priority: 0, attempts: 0, token: 0 }, place))
  }
  const turnAt = (now: number): number[] => {
    time.now = time.wallMs = now
    receipts.processDue()
    return [discarded.splice(0).length, receipts.waitMs]
  }
  t.same([60_999, 61_000, 61_000, 62_000].map(turnAt), [[0, 1], [8192, 0], [7, 1000], [1, Infinity]])
})
