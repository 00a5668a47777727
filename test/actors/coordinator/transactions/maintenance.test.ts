/** When the coordinator logs that transactions have ended, and when it removes transactional ids. */
import t from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { unlimitedMemory } from '../../../../src/actors/common/state-memory.ts'
import { QuotaIndex } from '../../../../src/protocol/domain/prefix-quota.ts'
import { atAndBelow } from '../limits.ts'
import { parts, TransactionKit } from './transaction-kit.ts'

const { NONE, COORDINATOR_NOT_AVAILABLE } = ErrorCode
const idsOf = (kit: TransactionKit): string[] => [...kit.log.table.byId.keys()]

t.test('an end is logged after a second, and at most ten times in a second', async t => {
  const kit = new TransactionKit()
  const startMs = 1e12 + kit.now
  for (const [transactionalId, pauseMs] of [['a', 50], ['b', 450], ['c', 5000]] as const) {
    const producer = kit.begin(transactionalId)
    kit.join(producer, { transactionalId })
    kit.end(producer, { transactionalId })
    kit.advance(pauseMs)
  }
  const ended = kit.log.entries.filter(({ kind }) => kind === 'ended').map(({ id, at }) => [id, at - startMs])
  t.same(ended, [['a', 1000], ['b', 1100], ['c', 1500]])
})

t.test('an end is not logged once the next transaction has proved it', async t => {
  const kit = new TransactionKit()
  const producer = kit.begin()
  kit.join(producer)
  kit.end(producer)
  kit.participant = undefined
  kit.join(producer)
  kit.end(producer)
  kit.commits = false
  kit.advance(2000)
  t.same(kit.log.pending, [])
})

t.test('each coordinator looks for expired ids once a minute', async t => {
  const kit = new TransactionKit({ config: { expirationMs: 60_000 } })
  kit.begin('a')
  kit.advance(1)
  kit.begin('b')
  kit.advance(59_999)
  t.same(idsOf(kit), ['b'])
  kit.advance(1000)
  kit.takeOver()
  kit.advance(59_999)
  t.same(idsOf(kit), ['b'])
  kit.advance(1)
  t.same(idsOf(kit), [])
})

t.test('a moved date is followed once, and an id that is being removed makes room', async t => {
  const kit = new TransactionKit({ config: { expirationMs: 1000, idsMax: 2 } })
  const follow = (): boolean => kit.coordinator.followDate(kit.outbox, kit.now)
  kit.begin('old')
  kit.advance(1000)
  kit.begin('recent')
  kit.commits = false
  t.same([follow(), follow()], [true, true], 'until the removal is committed')
  const requesting = kit.sendInit({ transactionalId: 'new' })
  kit.commitAll()
  t.same([kit.respond('producer-ready', requesting).errorCode, idsOf(kit), follow()], [NONE, ['recent', 'new'], false])
})

t.test('a full table evicts its oldest id only after 15 minutes', async t => {
  const kit = new TransactionKit({ config: { idsMax: 2 } })
  for (const id of ['a', 'b']) kit.begin(id)
  kit.advance(15 * 60_000)
  t.equal(kit.init({ transactionalId: 'c' }).errorCode, COORDINATOR_NOT_AVAILABLE)
  kit.advance(1)
  t.same([kit.init({ transactionalId: 'c' }).errorCode, idsOf(kit)], [NONE, ['b', 'c']])
})

t.test('a full quota evicts only its own ids, and refuses no others', async t => {
  const quotas = [{ name: 'shop/*', limits: { transactionalIds: 2 } }, { name: 'off', limits: { transactionalIds: 0 } }]
  const index = new QuotaIndex({ version: 1, quotas })
  const kit = new TransactionKit({ stateMemory: { ...unlimitedMemory, quotas: () => index } })
  const init = (transactionalId: string): number => kit.init({ transactionalId }).errorCode
  t.same(['bank', 'shop/1', 'shop/2'].map(init), [NONE, NONE, NONE])
  kit.advance(1)
  t.same(['shop/3', 'off', 'shop/1', 'bank/2'].map(init), [COORDINATOR_NOT_AVAILABLE, COORDINATOR_NOT_AVAILABLE, 0, 0])
  kit.advance(15 * 60_000)
  t.same(['shop/3', 'shop/4'].map(init), [NONE, COORDINATOR_NOT_AVAILABLE])
  t.same(idsOf(kit), ['bank', 'shop/1', 'bank/2', 'shop/3'])
})

t.test('new ids may use three quarters of the bytes, and participants all of them', async t => {
  // An id takes 400 bytes and its name, and a participant 20.
  const addId = (bytesMax: number): number => {
    const kit = new TransactionKit({ config: { bytesMax } })
    kit.begin('ab')
    return kit.init().errorCode
  }
  const addParticipants = (bytesMax: number): number => {
    const kit = new TransactionKit({ config: { bytesMax } })
    return kit.join(kit.begin(), { topics: parts('a', 0, 1) })
  }
  t.same(atAndBelow(402 / 0.75 + 1, addId), [NONE, COORDINATOR_NOT_AVAILABLE])
  t.same(atAndBelow(441, addParticipants), [NONE, COORDINATOR_NOT_AVAILABLE])
})

t.test('evictions share one pass over the table, and spare an id that was used since', async t => {
  const kit = new TransactionKit({ config: { idsMax: 4 } })
  for (const id of ['a', 'b', 'c', 'd']) kit.begin(id)
  kit.advance(15 * 60_000 + 1)
  kit.begin('e')
  kit.begin('b')
  const last = kit.log.table.byId.get('d')!
  const { at } = last
  let reads = 0
  Object.defineProperty(last, 'at', {
    get: () => {
      reads++
      return at
    }
  })
  kit.begin('f')
  t.same(idsOf(kit), ['b', 'd', 'e', 'f'])
  t.equal(reads, 0)
})
