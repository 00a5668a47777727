import t from 'tap'
import { shrinkLimits } from '../../../../src/storage/pending/slots.ts'
import type { Term } from '../../../../src/base/ids.ts'
import { replayLimits } from '../../../../src/actors/partition/pending/log-replay.ts'
import { PendingMessages } from '../../../../src/actors/partition/pending/pending-messages.ts'
import { override } from '../../../support/override.ts'
import { Site } from './model/site.ts'
import { arrive, commitAll, leaderWith } from './site-kit.ts'

t.test('a store snapshot that was read before the log was cut is not taken: bodies may stand elsewhere since', async t => {
  override(t, replayLimits, { unsavedBytesMax: 0 })
  const site = new Site(PendingMessages, 1)
  site.lead(1 as Term)
  site.commit(1)
  site.put('a', false)
  arrive(site)
  site.commit(2)
  const put = site.log.batches[1]!
  site.restart(true)
  t.equal(site.log.snapshot?.offset, 2)
  site.cut(1)
  site.hear(2 as Term, 1, put, 2)
  arrive(site)
  t.equal(site.slots, '1 due 5: a')
})

t.test('a store snapshot is written when the log has grown enough, also in relation to the last file', async t => {
  const site = leaderWith('')
  const putAll = (count: number): Array<number | undefined> => Array.from({ length: count }, () => {
    site.put('a', false)
    commitAll(site)
    return site.log.snapshot?.offset
  })
  putAll(2)
  const putBytes = site.log.batches[1]!.length
  override(t, replayLimits, { fileEveryBytes: 4 * putBytes, fileTimes: 0 })
  t.same(putAll(6), [undefined, 4, 4, 4, 4, 8])
  override(t, replayLimits, { fileTimes: 6.5 * putBytes / site.log.snapshot!.bytes.length })
  t.same(putAll(7), [8, 8, 8, 8, 8, 8, 15])
})

t.test('a clean stop writes a store snapshot if the next start would replay much, and that start uses it', async t => {
  for (const [extraBytes, offset] of [[0, 3], [1, undefined]] as const) {
    const site = leaderWith('ab', { isCold: true })
    override(t, replayLimits, { unsavedBytesMax: 2 * site.log.batches[1]!.length + extraBytes })
    site.restart(true)
    site.receive(0)
    t.same([site.log.snapshot?.offset, site.pending.store!.slots.count], [offset, offset === undefined ? 0 : 2])
    arrive(site)
    t.equal(site.slots, '1 due 5: a; 2 due 5: b')
  }
})

t.test('a store snapshot is replaced once the store has become a quarter of it', async t => {
  override(t, replayLimits, { unsavedBytesMax: 0 })
  override(t, shrinkLimits, { keptSizeMax: 4 })
  const site = leaderWith('abcdefgh')
  site.restart(true)
  site.lead(2 as Term)
  commitAll(site)
  const offsets = [[8, 7, 6, 5, 4, 3], [2], [1]].map(cancelled => {
    for (const offset of cancelled) site.ask('cancel', offset, false)
    site.confirm()
    commitAll(site)
    site.pending.shrink(site.out)
    return site.log.snapshot!.offset
  })
  t.same(offsets, [9, 12, 12])
})

t.test('a truncation resets the store only if it takes back what the store has applied', async t => {
  const site = leaderWith('ab')
  site.put('c', false)
  const { store } = site.pending
  site.state.bodiesFrom = 1
  site.cut(3)
  t.same([site.pending.store === store, site.state.bodiesFrom], [true, 1])
  site.cut(2)
  t.equal(site.state.bodiesFrom, 0)
  arrive(site)
  t.same([site.pending.store === store, site.slots], [false, '1 due 5: a'])
})

t.test('a replica that stops while it loads its store snapshot keeps that file', async t => {
  override(t, replayLimits, { unsavedBytesMax: 0 })
  const site = leaderWith('a')
  site.restart(true)
  const { snapshot } = site.log
  site.restart(true)
  t.equal(site.log.snapshot, snapshot)
})
