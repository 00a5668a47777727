/** The exact bounds of compaction, computed from a description of a log. */
import t from 'tap'
import { CompactionBounds } from '../../../src/actors/partition/cleanup/compaction-bounds.ts'
import { CompactionEntries, noEntry } from '../../../src/actors/partition/cleanup/compaction-entries.ts'
import type { CompactionConfig } from '../../../src/actors/partition/messages.ts'
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import { Transactions } from '../../../src/actors/partition/transactions/transactions.ts'
import type { Replica } from '../../../src/replication/replica/replica.ts'

/** Segments of 10 offsets and 100 bytes, written at 1000, 2000 and 3000, and an active one. */
function setUp (cleaned: object = {}, entry = { cleanTo: 10, purgeTo: 0 }, followerEnd = 40) {
  const state = new PartitionState()
  state.compactions.add(35, entry)
  state.compactions.commit(40)
  const readableSegments = [1000, 2000, 3000, 4000].map((ms, index) => ({
    base: 10 * index,
    size: 100,
    firstMs: ms,
    writtenMs: ms,
    maxTimestamp: ms
  }))
  const log = {
    readableSegments,
    firstOffset: 0,
    closedEnd: 30,
    visibleEnd: (end: number) => end,
    compaction: { cleaned: { cleanEnd: 10, agedEnd: 0, agingEnd: 0, agingSinceMs: 0, purgeFrom: 0, ...cleaned } }
  }
  const replica = { log, highWatermark: 40, progress: () => [{ endOffset: 40 }, { endOffset: followerEnd }] }
  return { state, readableSegments, bounds: new CompactionBounds(replica as unknown as Replica, state) }
}

t.test('compaction stops at the active segment, an open transaction, and aborted ranges that are not filed', async t => {
  const { state, bounds } = setUp({ agedEnd: 30, cleanEnd: 30 }, { cleanTo: 30, purgeTo: 0 })
  t.equal(bounds.limit(), 30)
  state.transactions = new Transactions()
  state.transactions.wrote(7, 0, 25)
  state.transactions.filed(0, 20, false)
  t.same([bounds.limit(), bounds.wantedPurgeTo()], [20, 24], 'the last batch before the transaction stays')
})

t.test('a round is due at the dirty ratio or the maximum lag, and spares what is younger than the minimum', async t => {
  const next = (config: Partial<CompactionConfig>, expiryMs = 5000, { bounds } = setUp()): number =>
    bounds.nextCleanTo(
      { dirtyRatioMin: 0, lagMsMin: 0, lagMsMax: Infinity, ...config } as CompactionConfig,
      5000,
      expiryMs
    )
  t.same([2000, 2001].map(lagMsMin => next({ lagMsMin })), [30, 20])
  t.same([0.5, 0.51].map(dirtyRatioMin => next({ dirtyRatioMin, lagMsMin: 2001 })), [20, 10])
  t.same([3000, 3001].map(lagMsMax => next({ dirtyRatioMin: 1, lagMsMax })), [30, 10])
  t.equal(next({}, 0), 30, 'without a minimum, no clock holds a round back')
  const internal = setUp()
  for (const segment of internal.readableSegments) segment.maxTimestamp = -1
  t.same([next({}, 5000, internal), internal.bounds.dirtyShare()], [10, 0], 'internal batches cause no round')
  t.equal(setUp({ cleanEnd: 15 }).bounds.dirtyShare(), 0.5)
})

t.test('tombstones age from the round that cleaned their keys, in one range at a time', async t => {
  const aged = (cleaned: object, wallMs: number) => setUp(cleaned).bounds.aged(wallMs, 500, wallMs)
  t.same(aged({ agingSinceMs: 1000 }, 900), { agedEnd: 0, agingEnd: 10, agingSinceMs: 900 })
  const ageing = { agingEnd: 5, agingSinceMs: 1000 }
  t.same([aged(ageing, 1000), aged(ageing, 1499)], [undefined, undefined])
  t.same(aged(ageing, 1500), { agedEnd: 5, agingEnd: 10, agingSinceMs: 1500 })
  t.same(aged(ageing, 999), { agedEnd: 0, agingEnd: 5, agingSinceMs: 999 }, 'the clock was ahead')
  t.equal(aged({ agedEnd: 10, agingEnd: 10 }, 9000), undefined, 'all have aged')
})

t.test('a purge needs something aged to remove, and every replica to have the last command', async t => {
  t.same([7, 8].map(purgeFrom => setUp({ agedEnd: 8, purgeFrom }).bounds.nextPurgeTo()), [8, 0])
  t.same([36, 35].map(end => setUp({ agedEnd: 8 }, undefined, end).bounds.nextPurgeTo()), [8, 0])
  t.same([3, 8].map(agedEnd => setUp({ agedEnd }, { cleanTo: 10, purgeTo: 5 }).bounds.purgeBelow()), [3, 5])
})

t.test('a command counts only below the offset of a commit, a snapshot or a truncation', async t => {
  const entries = new CompactionEntries()
  for (const offset of [10, 20]) entries.add(offset, { cleanTo: offset, purgeTo: 0 })
  entries.commit(20)
  t.same([entries.committed.offset, entries.snapshot(20)], [10, [[10, 10, 0]]])
  entries.truncate(20)
  t.equal(entries.last.offset, 10)
  entries.truncate(10)
  t.equal(entries.last, noEntry)
})
