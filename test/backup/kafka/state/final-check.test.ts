/** A final import names everything that shows Kafka to be in use. */
import t from 'tap'
import { finalObstacles, remainingClients } from '../../../../src/backup/kafka/state/final-check.ts'
import { refuseAll } from '../../../../src/backup/kafka/state/obstacles.ts'
import type { KafkaState } from '../../../../src/backup/kafka/state/state.ts'
import type { Survey } from '../../../../src/backup/kafka/state/survey.ts'
import { allow, group, settings, stateWith, topic } from './kit.ts'

const [billing, acls] = [group('billing', [3]), [allow('User:ann'), allow('User:bob')]]
const survey = (fields: Partial<KafkaState>, end = 5, highWatermark = end): Survey => ({
  state: stateWith({ groups: [billing], acls, ...fields }),
  ends: [{ topic: 'orders', partition: 0, end, highWatermark, logEnd: highWatermark }]
})

function checkFinal (now: Survey, first?: Survey): string | undefined {
  refuseAll('not ready', finalObstacles(now, first))
  return remainingClients(now)
}

t.test('changes that lose nothing are accepted', async t => {
  const later = survey({
    topics: [topic('orders', settings('own', { 'leader.replication.throttled.replicas': '0:1' }), [3])],
    excludedTopics: [topic('logs')],
    groups: [billing, group('empty', [])],
    acls: acls.toReversed(),
    transactions: [{ id: 'pay', isOpen: false }]
  })
  t.equal(checkFinal(later, survey({})), undefined)
})

t.test('the clients of excluded topics may go on', async t => {
  const groups = [{ ...group('canary', []), hasMembers: true }]
  const shared = { excludedNames: ['logs'], groups, transactions: [{ id: 'pay', isOpen: true }] }
  t.match(checkFinal(survey(shared)), /only excluded topics: group canary, transaction pay$/)
  t.throws(() => checkFinal(survey(shared, 4, 5)), /open transactions \(orders-0\)/)
  const crowd = Array.from({ length: 20 }, (_, index) => ({ ...groups[0]!, id: `g${index}` }))
  t.match(
    checkFinal(survey({ ...shared, groups: crowd })),
    /g19, transaction pay$/,
    'the operator can check every name'
  )
  groups.push({ ...billing, hasMembers: true })
  t.throws(() => checkFinal(survey(shared)), /have members.*\(billing\)/)
})

t.test('a group has members, a transaction is open, or a client writes, commits or changes a right', async t => {
  const crowd = Array.from({ length: 1000 }, (_, index) => ({ ...group(`g${index}`, []), hasMembers: true }))
  const cases: Array<[Survey, RegExp]> = [
    [survey({ groups: crowd }), /have members.*g9 and 990 more\); stop .*\n +- the committed offsets.*\(billing\)/],
    [survey({ transactions: [{ id: 'pay', isOpen: true }] }), /transactions are open \(pay\)/],
    [survey({}, 4, 5), /being written to, or have open transactions \(orders-0\)/],
    [survey({}, 6), /written.*\(orders-0\)/],
    [survey({ groups: [group('billing', [4])] }), /offsets.*\(billing\)/],
    [survey({ topics: [topic('new')] }), /topics were.*\(orders, new\)/],
    [survey({ topics: [{ ...topic('again'), name: 'orders' }] }), /topics were.*\(orders\)/],
    [survey({ topics: [topic('orders', {}, [1, 1])] }), /topics were.*\(orders\)/],
    [survey({ topics: [topic('orders', settings('own', { 'retention.ms': '-1' }))] }), /topics were.*\(orders\)/],
    [survey({ acls: acls.slice(1) }), /ACLs.*\(Allow User:ann/],
    [survey({ quotas: [{ entity: { user: 'ann' }, values: { request_percentage: 1 } }] }), /quotas.*\(user=ann\)/],
    [survey({ groupSettings: new Map([['work', settings('own', { a: 'b' })]]) }), /settings of groups.*\(work\)/]
  ]
  for (const [later, message] of cases) t.throws(() => checkFinal(later, survey({})), { problem: 'rejected', message })
})
