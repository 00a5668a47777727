/** The invariants about compaction, each shown a log that keeps it and one that does not. */
import t from 'tap'
import type { MemberId, Offset } from '../../src/base/ids.ts'
import type { Log } from '../../src/storage/log/log.ts'
import { compactionBatch } from '../../src/protocol/record/control-record.ts'
import { gapBatch } from '../../src/protocol/record/gap-batch.ts'
import { buildBatch } from '../../src/protocol/record/records.ts'
import { markerBatch } from '../../src/protocol/record/transaction-marker.ts'
import { recordsOf } from './compaction-view.ts'
import { entryOf } from './entries.ts'
import { type Entry, GroupView, ReplicaView } from './group-view.ts'
import { CopyEnds } from './invariants/copy-ends.ts'
import { LogMatching } from './invariants/log-matching.ts'
import { SameTable } from './invariants/same-table.ts'
import { SameTransactions } from './invariants/same-transactions.ts'
import { TombstoneSeen } from './invariants/tombstone-seen.ts'
import { VotersKeepTheirLogs } from './invariants/voters-keep-their-logs.ts'
import type { Violate } from './invariant.ts'
import { plainPromises } from './plain-promises.ts'

const at = (base: number, batch: Uint8Array): Entry => entryOf(batch, 0, base, 1, true)
const gap = (offset: number, endOffset: number, term = 1): Entry =>
  entryOf(gapBatch({ offset, endOffset, term, forgottenMax: -1 }), 0, offset, term, true)

const value = at(0, buildBatch({ records: [{ key: 'a', value: 'old' }] }))
const tombstone = at(1, buildBatch({ records: [{ key: 'a', value: null }] }))
const inTransaction = at(2, buildBatch({ records: [{ key: 'b', value: 'new' }], attributes: 0x10, producerId: 7 }))
const marker = at(3, markerBatch({ producerId: 7, epoch: 0, number: 1, isCommit: true, coordinatorTerm: 1 }, 0))
const entry = at(4, compactionBatch({ cleanTo: 4, purgeTo: 4 }))
const plain = at(2, buildBatch({ records: [{ key: 'b', value: 'new' }], producerId: 7 }))

/** Returns what an invariant says in a group that has committed the five entries above. */
function said (tell: (violate: Violate, group: GroupView) => void): string[] {
  const group = Object.assign(new GroupView('g'), { cleanTo: 4, purgeTo: 4 })
  group.committed.push(value, tombstone, inTransaction, marker, entry)
  const messages: string[] = []
  tell((name, message) => messages.push(`${name}: ${message}`), group)
  return messages
}

function replicaOf (group: GroupView, broker: number, stored: readonly Entry[], cleanEnd = 4): ReplicaView {
  const log = { durableEndOffset: 5, logEndOffset: 0, compaction: { cleaned: { cleanEnd } } } as unknown as Log
  const replica = new ReplicaView(group, broker, log)
  replica.stored.push(...stored)
  replica.entries.push(...group.committed.filter(({ end }) => end <= (stored.at(-1)?.end ?? 0)))
  replica.highWatermark = replica.logEnd
  group.replicas.set(broker, replica)
  return replica
}

t.test('a replica with another table', async t => {
  const check = (...stored: Entry[]): string[] => said((violate, group) => {
    const [invariant, replica] = [new SameTable(violate), replicaOf(group, 1, stored)]
    invariant.rewritten(group, replica)
    invariant.moved(group, replica)
  })
  t.same(check(gap(0, 2), plain, gap(3, 4)), [])
  t.same(check(value), [], 'it is not complete yet')
  t.same(check(value, gap(1, 2), plain, marker), [
    'SameTable: g: below 4 on broker 1, key a has the value at offset 0 instead of no value'
  ])
  t.match(check(gap(0, 2), inTransaction, gap(3, 4)), [/key b has no value instead of the value at offset 2/])
})

t.test('a consumer with another table', async t => {
  const check = (isTimely: boolean, ...read: Entry[]): string[] =>
    said((violate, group) =>
      new TombstoneSeen(violate).tableRead(group, {
        who: 'c',
        from: 0,
        end: 4,
        records: read.flatMap(recordsOf),
        isTimely
      })
    )
  t.same(check(true, value, tombstone, plain), [])
  t.match(check(true, value, plain), [/^TombstoneSeen: g: c has read up to 4, and key a has the value at offset 0/])
  t.same(check(false, value, plain), [], 'a slow one may miss a tombstone')
  t.match(check(false, tombstone), [/key b has no value/], 'but no value')
})

t.test('a batch that compaction has changed too much', async t => {
  const check = (stored: Entry, ...originals: Entry[]): string[] =>
    said((violate, group) => new LogMatching(violate).rewritten(group, replicaOf(group, 1, []), stored, originals))
  t.same([...check(gap(0, 2), value, tombstone), ...check(plain, inTransaction)], [])
  t.match(check(gap(0, 2, 2), value, tombstone), [/^LogMatching: .* changed a term/])
  t.match(check(gap(0, 3), value, tombstone), [/moved offsets/])
  t.match(check({ ...plain, producerId: 8 }, inTransaction), [/changed the producer/])
  t.match(check({ ...value, batch: tombstone.batch }, value), [/put another record at 0/])
})

t.test('a marker that is purged too early', async t => {
  const check = (batch: Entry, ...snapshots: number[]): string[] => said((violate, group) => {
    const replica = replicaOf(group, 1, [gap(0, 2), batch, gap(3, 4)])
    new SameTransactions(violate, plainPromises).swapped(group, replica, [marker], snapshots)
  })
  t.same(check(plain, 2, 4), [])
  t.match(check(inTransaction, 4), [/^SameTransactions: .* batch at 2 without its marker at 3/])
  t.match(check(plain, 3, 5), [/purged the marker at 3, which its snapshot at 3 needs/])
})

t.test('an intact member that starts over', async t => {
  const check = (...voters: number[]): string[] => said((violate, group) => {
    const invariant = new VotersKeepTheirLogs(violate)
    const [leader, follower] = [replicaOf(group, 1, [gap(0, 4)]), replicaOf(group, 2, [value])]
    group.purgeTo = 0
    invariant.opened(group, follower, undefined)
    const configuration = { voters: voters as MemberId[], outgoing: [], learners: [] }
    Object.assign(leader, { role: 'leader', configurations: [{ offset: -1 as Offset, configuration }] })
    invariant.appended(group, leader, entry)
    invariant.copyRestarted(group, follower)
  })
  t.match(check(1, 2), [/^VotersKeepTheirLogs: g: broker 2 is an intact member/])
  t.same(check(1, 3), [], 'it was no member when the leader purged')
})

t.test('a copy that starts over without a reason', async t => {
  const check = (...cleanEnds: number[]): string[] => said((violate, group) => {
    const invariant = new CopyEnds(violate)
    for (const [index, cleanEnd] of cleanEnds.entries()) {
      const leader = replicaOf(group, index + 1, [gap(0, 4), entry], cleanEnd)
      const before = { ...leader }
      group.leaders.set(Object.assign(leader, { role: 'leader', term: index + 1 }).term, leader.broker)
      invariant.moved(group, leader, before)
    }
    invariant.copyRestarted(group, replicaOf(group, 3, [value]))
  })
  t.match(check(4, 4), [/^CopyEnds: g: broker 3 starts its copy over/])
  t.same(check(4, 3), [], 'a leader was behind')
})
