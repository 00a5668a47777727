/** A parked key does not wait for one that has stopped. */
import t from 'tap'
import { formScanGroups } from '../../../../src/actors/partition/share/parking/scan-groups.ts'
import { type RecordState, undelivered } from '../../../../src/actors/partition/share/record-state.ts'
import { Window } from '../../../../src/actors/partition/share/window.ts'

/** Parks a key, whose head gets this state, and a busier one ahead of it. Returns when the latter waits. */
function waitsAt (head: Partial<RecordState>): number[] {
  const window = new Window(1_000_000, new Map([[0, undelivered]]), [
    { hash: 1, first: 100_000, end: 1_000_000, count: 300_000 },
    { hash: 2, first: 110_000, end: 1_000_000, count: 445_000 }
  ])
  window.add(1)
  window.set(0, { ...undelivered, until: Infinity, ...head })
  const { parked } = window
  parked.peakSize = 64
  for (const key of parked.values()) key.logRecordMs = Math.log2(100)
  return [100, 900, 2000, 30_000].filter(now => {
    parked.get(2)!.headSince = now
    formScanGroups(parked, 2000, now)
    return parked.get(2)!.isAhead
  })
}

t.test('a key waits for a second behind a head that hangs, and not at all for a postponed or failed one', async t => {
  t.same(waitsAt({ deliveryCount: 1, memberId: 'x' }), [100, 900])
  t.same(waitsAt({ postponements: 1 }), [])
  t.same(waitsAt({ deliveryCount: 1, failedAt: 0 }), [])
})
