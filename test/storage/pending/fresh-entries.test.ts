/** A store that applies cached appends has the same slots as one that reads the log, whatever happens to the log. */
import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import { PendingStatus } from '../../../src/protocol/domain/pending-status.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { joinedFlag } from '../../../src/storage/pending/entries.ts'
import { FreshEntries } from '../../../src/storage/pending/fresh-entries.ts'
import { PendingStore } from '../../../src/storage/pending/store.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { baseOffsetOf, leaderEpochOf, nextOffsetOf } from '../../../src/protocol/record/record-batch.ts'
import { applied, slotsOf, WrittenLog } from './written-log.ts'

t.test('with commits that come late, cuts, and more than is kept', async t => {
  const random = seededRandom(11)
  const log = new WrittenLog()
  let fresh = new FreshEntries(log.end, 1000)
  const store = new PendingStore(log.end)
  let told = 0
  let term = 1
  let reads = 0
  const positionOf = (index: number): number => log.batches.slice(0, index).reduce((sum, { length }) => sum + length, 0)
  const tell = (): void => {
    for (; told < log.batches.length; told++) {
      const batch = log.batches[told]!
      // The leader tells of a batch before it has its offset.
      fresh.add(batch.slice().fill(0, 0, 8), baseOffsetOf(batch, 0), leaderEpochOf(batch, 0), 100, positionOf(told))
    }
  }
  const commit = (end: number): void => {
    while (store.end < end) {
      if (fresh.applyTo(store, end)) continue
      reads++
      const index = log.batches.findIndex(batch => nextOffsetOf(batch, 0) > store.end)
      t.ok(nextOffsetOf(log.batches[index]!, 0) <= fresh.readEnd(store.end, end as Offset))
      store.apply(log.batches[index]!, 100, positionOf(index))
    }
  }
  const ids: number[] = []
  for (let step = 0; step < 600; step++) {
    const kind = random.next()
    if (kind < 0.4) {
      const count = 1 + Math.floor(random.next() * 20)
      const flags = random.next() < 0.5 ? joinedFlag : 0
      const offset = log.put(Array.from({ length: count }, (_, i) => step + i), { flags, term })
      for (let i = 0; i < count; i++) ids.push(offset + i + (flags === joinedFlag ? 1 : 0))
    } else if (kind < 0.6) {
      log.write(ControlType.deliver, entries => entries.deliver(ids[Math.floor(random.next() * ids.length)] ?? 0), {
        flags: joinedFlag,
        term
      })
    } else if (kind < 0.7) {
      log.write(
        ControlType.end,
        entries => entries.finish(ids[Math.floor(random.next() * ids.length)] ?? 0, PendingStatus.cancelled, 0),
        { term }
      )
    } else if (kind < 0.95) log.data(term)
    else {
      term++
      while (log.batches.length > 0 && log.end > store.end && random.next() < 0.7) {
        log.end = baseOffsetOf(log.batches.pop()!, 0)
      }
      told = Math.min(told, log.batches.length)
      // As after a start.
      if (random.next() < 0.3) {
        fresh = new FreshEntries(log.end, 1000)
        told = log.batches.length
      }
    }
    tell()
    if (random.next() < 0.3 && log.batches.length > 0) {
      commit(baseOffsetOf(log.batches[Math.max(0, log.batches.length - 1 - Math.floor(random.next() * 3))]!, 0))
    }
  }
  commit(log.end)
  t.ok(reads > 0 && reads < log.batches.length / 2, `${reads} of ${log.batches.length} batches were read`)
  t.ok(store.slots.count > 100)
  t.equal(JSON.stringify(slotsOf(store)), JSON.stringify(slotsOf(applied(log))))
})

t.test('a store that begins anew reads what another has taken in', t => {
  const log = new WrittenLog()
  const fresh = new FreshEntries(log.end)
  for (let i = 0; i < 3; i++) {
    log.put([i])
    fresh.add(log.batches[i]!, baseOffsetOf(log.batches[i]!, 0), 1, 100, 0)
  }
  fresh.applyTo(new PendingStore(100), 102)
  const store = new PendingStore(100)
  t.equal(fresh.applyTo(store, 102), false)
  t.equal(fresh.readEnd(100, 103 as Offset), 102)
  store.apply(Buffer.concat(log.batches.slice(0, 2)), 100, 0)
  t.equal(fresh.applyTo(store, 103), true)
  t.same([store.end, store.slots.count], [103, 3])
  t.end()
})
