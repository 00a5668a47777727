/** What the coordinator makes of the reports of partition leaders, and what it tells them and the metrics. */
import t from 'tap'
import type { TopicId } from '../../../../../src/base/ids.ts'
import { ErrorCode } from '../../../../../src/protocol/domain/error-code.ts'
import { join, key, Kit, leave, open, reset, save, set, topicId } from './share-kit.ts'

t.test('losses add up until a quarter of an hour has passed without one', async t => {
  const kit = new Kit()
  kit.send(reset)
  const report = (lostCount: number, fields = {}): number =>
    kit.send({ kind: 'check-share-state', ...key, stateEpoch: 1, report: { fetchers: [], lostCount }, ...fields })
  const lost = (): unknown => kit.ask('committed-listed', { kind: 'list-committed' }).groups[0]!.lostCount
  report(9, { groupId: 'none' })
  t.equal(lost(), 0)
  for (const lostCount of [2, 3, 0]) {
    report(lostCount)
    kit.advance(60_000)
  }
  kit.advance(13 * 60_000 - 1)
  t.equal(lost(), 5)
  kit.advance(1)
  t.equal(lost(), 0)
})

t.test('finished offsets are counted once for each saved state and log start', async t => {
  const counted: string[] = []
  const kit = new Kit(
    {},
    { countFinished: (whole, changes, from) => counted.push(`${Buffer.concat([whole, changes]).toString()} ${from}`) }
  )
  const count = (from: number): number =>
    kit.ask('share-finished-counted', { kind: 'count-share-finished', ...key, from }).count
  t.equal(count(5), 0, 'without a state')
  const epoch = kit.start()
  t.equal(count(5), 0, 'before the first save')
  kit.send(save(epoch, 1, 'a'))
  t.same([5, 5, 6].map(count), [1, 1, 2])
  kit.send(save(epoch, 2, 'b', 1))
  t.same([count(6), counted], [3, ['a 5', 'a 6', 'ab 6']])
})

t.test('a holder counts as renewing for one lock duration, and new leaders are counted at once', async t => {
  const kit = new Kit()
  kit.send(set({ 'ringmq.share.order': 'key', 'share.record.lock.duration.ms': '2000' }))
  const epoch = kit.start()
  let sequence = 0
  const factsAfter = (ms: number, renewing: string[] = []) => {
    kit.advance(ms)
    const holders = { overdue: ['m'], renewing }
    return kit.ask('share-state-checked', { ...save(epoch, ++sequence, 'a'), holders }).holders!
  }
  const facts = [factsAfter(0), factsAfter(0, ['m']), factsAfter(1999), factsAfter(1)]
  t.same(facts.map(({ renewing }) => renewing), [[], ['m'], ['m'], []])
  t.equal(factsAfter(0).leaders, 2)
  kit.metadata.leaders = ['one', 'one']
  t.equal(factsAfter(0).leaders, 1)
})

t.test('a state opens without a member only on request, and only where the group has an offset', async t => {
  const kit = new Kit()
  kit.send({ ...reset, topics: [[topicId, [[0, 0]]]] })
  const alone = { ...open, needsNoMember: true }
  const { NONE, GROUP_ID_NOT_FOUND: notFound } = ErrorCode
  t.same(kit.codes(open, alone, { ...alone, partition: 1 }), [notFound, NONE, notFound])
})

t.test('a repeated save changes nothing, and a reset spares the states of other topics', async t => {
  const kit = new Kit()
  const epoch = kit.start()
  kit.codes(save(epoch, 1, 'first'), save(epoch, 1, 'other'), leave)
  kit.codes({ ...reset, topics: [['b' as TopicId, [[0, 3]]]] }, join)
  t.same(kit.reopen(), [10, 'first', ''])
})
