/** Which quota applies to a client, and how the threads' buckets and connection counts add up. */
import t from 'tap'
import { ConnectionCounts, createConnectionCounts } from '../../src/runtime/threads/connection-counts.ts'
import { entityKey, type Quota, type QuotaEntity } from '../../src/security/quota.ts'
import { bucketsMax, QuotaBuckets } from '../../src/security/quota-buckets.ts'
import { clientLimits, type Limit } from '../../src/security/quota-limits.ts'

const tableOf = (quotas: readonly Quota[]) => new Map(quotas.map(quota => [entityKey(quota.entity), quota]))

function limitOf (entity: QuotaEntity, user: string, clientId: string): Limit {
  const table = tableOf([{ entity, values: { producer_byte_rate: 1000 } }])
  return clientLimits(table, { user, clientId }).get('producer_byte_rate')!
}

t.test("the most specific entity applies, in Kafka's order", async t => {
  const entities: QuotaEntity[] = [
    ...['u', null].flatMap(user => [{ user, 'client-id': 'c' }, { user, 'client-id': null }, { user }]),
    { 'client-id': 'c' },
    { 'client-id': null }
  ]
  const quotas: Quota[] = entities.map((entity, rank) => ({ entity, values: { producer_byte_rate: rank + 1 } }))
  const applying = (quotas: readonly Quota[]) => clientLimits(tableOf(quotas), { user: 'u', clientId: 'c' })
  t.same(quotas.map((_, rank) => applying(quotas.slice(rank)).get('producer_byte_rate')!.value), [
    1,
    2,
    3,
    4,
    5,
    6,
    7,
    8
  ])
  const mixed = applying([quotas[0]!, { entity: { user: null }, values: { consumer_byte_rate: 9 } }])
  t.same([...mixed.values()].map(({ value }) => value), [1, 9], 'for each quota separately')
})

t.test('clients share a quota if they agree in the types of its entity', async t => {
  const shares = (entity: QuotaEntity): boolean[] =>
    [limitOf(entity, 'u', 'other'), limitOf(entity, 'other', 'c')].map(({ key }) =>
      key === limitOf(entity, 'u', 'c').key
    )
  t.same(shares({ user: null }), [true, false])
  t.same(shares({ 'client-id': null }), [false, true])
  t.same(shares({ user: null, 'client-id': null }), [false, false])
})

t.test('what two threads overspend becomes debt on both', async t => {
  const limit = limitOf({ user: 'u' }, 'u', '')
  const [a, b] = [new QuotaBuckets(), new QuotaBuckets()]
  t.same([a.charge(limit, 1000, 0), b.charge(limit, 1000, 0)], [0, 0])
  a.subtract(b.report(), 100)
  b.subtract(a.report(), 100)
  t.same([a.charge(limit, 0, 100), b.charge(limit, 0, 100)], [900, 900])
  t.same(a.report(), [], 'reports are not passed on, and an idle bucket reports nothing')
  t.equal(a.charge({ ...limit, value: 9000 }, 0, 100), 100, 'a new rate applies to the debt')
  t.equal(b.charge(limit, 1500, 1e9), 500, 'a week of idleness saves up one second')
})

t.test('too many client ids share a bucket of their user, and idle buckets are dropped', async t => {
  const buckets = new QuotaBuckets()
  const limit = (user: string, clientId: string): Limit => limitOf({ 'client-id': null }, user, clientId)
  const some = limit('u', '')
  for (let i = 0; i < bucketsMax; i++) buckets.charge({ ...some, key: String(i) }, 1, 0)
  const debts = [limit('u', 'a'), limit('u', 'b'), limit('v', 'c')].map(one => buckets.charge(one, 1000, 0))
  t.same(debts, [0, 1000, 0])
  for (let i = 0; i < 2 * bucketsMax; i++) buckets.charge({ ...some, fallbackKey: `user ${i}` }, 0, 0)
  t.equal(buckets.count, 2 * bucketsMax + 1)
  buckets.report()
  buckets.sweep(1500)
  t.equal(buckets.count, 1, 'only the one that is not full stays')
})

t.test('a thread sees the connections of another at once, until that restarts', async t => {
  const shared = createConnectionCounts(2)
  const [first, second] = [new ConnectionCounts(shared, 0), new ConnectionCounts(shared, 1)]
  t.same([first.change('u', 1), second.change('u', 1), second.change('v', 1), first.change('u', 1)], [1, 2, 1, 3])
  t.equal(first.change('u', -1), 2)
  t.equal(new ConnectionCounts(shared, 1).change('u', 1), 2)
  t.equal(first.change('v', 1), 1)
})

t.test('users that share a bucket keep their own counts', async t => {
  const shared = createConnectionCounts(2)
  const users = Array.from({ length: 3000 }, (_, n) => `User:${n}`)
  for (const thread of [0, 1]) {
    const counts = new ConnectionCounts(shared, thread)
    t.same(users.filter(user => counts.change(user, 1) !== thread + 1), [])
  }
})
