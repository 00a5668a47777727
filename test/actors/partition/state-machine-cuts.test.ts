/** The holds of state machines, whose snapshots a backup reads, and the pause of a transaction coordinator. */
import assert from 'node:assert/strict'
import t from 'tap'
import { TransactionCuts } from '../../../src/actors/common/backup/coordinator-cuts.ts'
import { isBackupMessage } from '../../../src/actors/common/backup/messages.ts'
import { cutLimits } from '../../../src/protocol/domain/cut-steps.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { Replica } from '../../../src/replication/replica/replica.ts'
import { ActorKit } from '../../runtime/kit.ts'

const { NONE, RESOURCE_NOT_FOUND, CONCURRENT_TRANSACTIONS, INVALID_TXN_STATE, NOT_LEADER_OR_FOLLOWER } = ErrorCode
const { pauseMsMax, holdMs, pieceBytesMax, snapshotBytesMax } = cutLimits

function setUp (snapshot = Uint8Array.of(1, 2, 3, 4, 5)) {
  const replica = {
    role: 'leader',
    established: true,
    term: 3,
    state: { appliedEnd: 10, purgeTo: 0 },
    log: { firstOffset: 0, termAt: () => 2, compaction: { cleaned: { cleanEnd: 0 } } },
    snapshot: () => snapshot
  }
  const entries = { uncommittedCount: 0, ifCommitted: () => assert.fail('the leader can commit') }
  const host = {
    isPaused: false,
    deferWrites: (defers: boolean): void => {
      host.isPaused = defers
    }
  }
  const kit = new ActorKit<any>(new TransactionCuts(replica as unknown as Replica, { host, entries }))
  const ask = (message: object): any => kit.feed({ replyTo: 2, correlation: 1, ...message }).told[0]?.message
  const step = (step: string, cutId = 1): number | undefined => ask({ kind: 'backup-step', step, cutId })?.errorCode
  const read = (more: object): any => ask({ kind: 'backup-read', cutId: 1, isSnapshot: true, offset: 0, ...more })
  return { replica, entries, host, kit, step, read }
}

t.test('a marked hold serves its snapshot in pieces, and an empty log that ends where the snapshot does', async t => {
  const { step, read } = setUp()
  step('hold')
  for (const isSnapshot of [true, false]) t.has(read({ isSnapshot }), { errorCode: RESOURCE_NOT_FOUND })
  step('mark')
  t.has(read({ offset: 1, bytesMax: 3 }), { errorCode: NONE, bytes: 5, data: Uint8Array.of(2, 3, 4) })
  t.equal(read({ offset: 1, bytesMax: 3 }).data.length, 3)
  t.has(read({ isSnapshot: false, offset: 10 }), { errorCode: NONE, firstOffset: 10, end: 10, previousTerm: 2 })
  t.has(read({ isSnapshot: false, offset: 9 }), { previousTerm: -1 })
})

t.test('the oldest holds end when the snapshots together exceed their limit', async t => {
  const { step, read } = setUp(new Uint8Array(snapshotBytesMax / 2))
  const add = (cutId: number): unknown => [step('hold', cutId), step('mark', cutId)]
  for (const cutId of [1, 2]) add(cutId)
  t.equal(read({ bytesMax: Infinity }).data.length, pieceBytesMax)
  add(3)
  t.same([1, 2, 3].map(cutId => step('renew', cutId)), [RESOURCE_NOT_FOUND, NONE, NONE])
})

t.test('holds share one timer, and each ends when it has not been renewed', async t => {
  const { kit, step, read } = setUp()
  for (const cutId of [1, 2]) step('hold', cutId)
  t.equal(kit.timers.length, 1)
  step('mark')
  kit.advance(holdMs - 1)
  t.has(read({ bytesMax: 1 }), { errorCode: NONE })
  kit.advance(1)
  t.same([step('renew'), kit.timers.length], [RESOURCE_NOT_FOUND, 0])
})

t.test('overlapping cuts share one pause, which waits for writes in flight and ends at the last resume', async t => {
  const { entries, host, kit, step } = setUp()
  t.same([step('mark'), step('resume'), step('hold'), step('renew')], [RESOURCE_NOT_FOUND, RESOURCE_NOT_FOUND, 0, 0])
  t.notOk(host.isPaused)
  entries.uncommittedCount = 1
  t.same([step('mark'), host.isPaused], [undefined, true])
  entries.uncommittedCount = 0
  t.match(kit.feed({ kind: 'backup-check', cause: 'tick' }).told, [{ message: { errorCode: 0, bounds: { end: 10 } } }])
  kit.advance(400)
  t.same([step('hold', 2), step('mark', 2), step('resume'), host.isPaused], [NONE, NONE, NONE, true])
  t.same([step('resume', 2), host.isPaused], [NONE, false])
  t.same([step('mark'), host.isPaused], [NONE, false], 'a doubled mark does not pause again')
  step('hold', 3)
  kit.advance(399)
  t.equal(step('mark', 3), CONCURRENT_TRANSACTIONS, 'writes go on for as long as they were paused')
  kit.advance(1)
  t.same([step('mark', 3), host.isPaused], [NONE, true])
  t.same([step('release', 3), host.isPaused], [NONE, false])
})

t.test('a pause ends at its limit, and a resume then fails if the table has changed', async t => {
  const { replica, entries, host, kit, step } = setUp()
  entries.uncommittedCount = 1
  step('hold')
  step('mark')
  kit.advance(pauseMsMax - 1)
  t.ok(host.isPaused)
  kit.advance(1)
  t.notOk(host.isPaused)
  kit.advance(1000)
  t.equal(step('resume'), NONE, 'the mark has not waited for the writes in flight any longer')
  replica.state.appliedEnd++
  t.equal(step('resume'), INVALID_TXN_STATE)
})

t.test('a replica that no longer leads does not pause', async t => {
  const { replica, host, step } = setUp()
  step('hold')
  replica.established = false
  t.same([step('mark'), host.isPaused], [NOT_LEADER_OR_FOLLOWER, false])
})

t.test('the messages of backups are told from others', async t => {
  const kinds = ['backup-step', 'backup-read', 'backup-check', 'fetch']
  t.same(kinds.map(kind => isBackupMessage({ kind })), [true, true, true, false])
})
