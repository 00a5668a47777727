/** Addresses that come to lead elsewhere, with two scripted brokers. */
import t, { type Test } from 'tap'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { Denials, misrouting } from '../../../src/client/cluster/denials.ts'
import { warned } from '../../../src/client/warnings.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { override } from '../../support/override.ts'
import { until } from '../../support/until.ts'
import { serveApis } from '../kit.ts'

const beat = { groupId: 'g', generationId: 1, memberId: 'm' }

/** The client is given the first address. Heartbeats are denied once `gate` is open. */
async function open (t: Test) {
  override(t, misrouting, { redialMs: 0 })
  warned.clear()
  const calls = t.capture(process, 'emitWarning', () => {})
  const gate = Promise.withResolvers<void>()
  const views = [1, 2].map(responderId => ({ responderId, clusterId: 'a', isInDoubt: false, isDown: false }))
  const addresses: Array<{ host: string, port: number }> = await Promise.all(views.map(view =>
    serveApis(t, api => {
      if (view.isDown) return 'end'
      if (api === 'heartbeat') return gate.promise.then(() => ({ errorCode: ErrorCode.NOT_COORDINATOR }))
      return { brokers: addresses.map((address, index) => ({ nodeId: index + 1, ...address })), topics: [], ...view }
    })
  ))
  const cluster = new Cluster({ brokers: addresses.slice(0, 1), timeoutMs: 600_000 })
  t.teardown(() => cluster.close())
  await cluster.brokers()
  const set = (id: number, change: object): unknown => Object.assign(views[id - 1]!, change)
  return { cluster, set, gate, warnings: () => calls().map(({ args }) => args[0]) }
}

t.test('a connection to the wrong broker is replaced, and finishes its request', async t => {
  const { cluster, set, gate, warnings } = await open(t)
  set(2, { responderId: 1 })
  const wrong = await cluster.to(2)
  const response = wrong.request(apis.heartbeat, 4, beat)
  set(2, { responderId: 2 })
  await until(async () => await cluster.to(2) !== wrong)
  gate.resolve()
  t.equal((await response).errorCode, ErrorCode.NOT_COORDINATOR)
  t.match(warnings(), [/leads to broker 1 instead of broker 2/])
})

t.test('a retired connection still sends the request that a quota holds back', async t => {
  const { cluster, set, gate } = await open(t)
  set(2, { throttleTimeMs: 200 })
  gate.resolve()
  const connection = await cluster.to(2)
  const response = connection.request(apis.heartbeat, 4, beat)
  connection.retire(new Error('retired'))
  t.equal((await response).errorCode, ErrorCode.NOT_COORDINATOR)
})

t.test('denials replace a connection only if its broker does not tell its id', async t => {
  const { cluster, set, gate } = await open(t)
  set(2, { responderId: -1 })
  gate.resolve()
  const [named, unnamed] = [await cluster.to(1), await cluster.to(2)]
  for (const connection of [named, unnamed]) await connection.request(apis.heartbeat, 4, beat)
  t.equal(named.isOpen, true)
  t.equal(unnamed.isOpen, false)
})

t.test('only a success of the denied kind ends a series of denials', async t => {
  const [denials, { redialMs }] = [new Denials(), misrouting]
  const denial = { topics: [{ partitions: [{ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }] }] }
  denials.persist(apis.produce, denial, 0)
  denials.persist(apis.produce, {}, 0)
  t.equal(denials.persist(apis.produce, denial, redialMs), false)
  denials.persist(apis.metadata, {}, redialMs)
  t.equal(denials.persist(apis.produce, denial, 2 * redialMs), true)
})

t.test("a load balancer's address may lead to any broker", async t => {
  const { cluster, set, warnings } = await open(t)
  set(1, { responderId: 2, brokers: [] })
  await cluster.openAny()
  t.same(warnings(), [])
})

t.test('another cluster is refused while the own one responds elsewhere', async t => {
  const { cluster, set, warnings } = await open(t)
  set(1, { clusterId: 'b' })
  await t.rejects(cluster.openTo(1), { code: 'MISROUTED', canRetry: true })
  t.same((await cluster.lane('groups').any()).address, (await cluster.to(2)).address)
  t.match(warnings(), [/leads to cluster b instead of cluster a/])
})

t.test("in an outage, a cluster that has only inherited a broker's address is refused", async t => {
  const { cluster, set } = await open(t)
  set(1, { isDown: true })
  set(2, { clusterId: 'b', brokers: [] })
  await t.rejects(cluster.to(2), { code: 'MISROUTED' })
})

for (const change of [{ isDown: true }, { isInDoubt: true }, { clusterId: 'b', originId: 'a' }]) {
  t.test(`the client follows a restored cluster if the other broker has ${JSON.stringify(change)}`, async t => {
    const { cluster, set, warnings } = await open(t)
    const old = await cluster.to(1)
    set(1, change)
    set(2, { clusterId: 'b', originId: 'a' })
    await Promise.all([cluster.to(2), cluster.lane('groups').to(2)])
    t.equal(cluster.id, 'b')
    t.equal(old.hasEnded, true)
    t.match(warnings(), [/^cluster b has replaced cluster a/])
  })
}

t.test('an unrelated cluster is refused, until the own one returns', async t => {
  const { cluster, set } = await open(t)
  for (const originId of [null, 'other']) {
    for (const id of [1, 2]) set(id, { clusterId: 'b', originId })
    await t.rejects(cluster.brokers(), { code: 'CLUSTER_CHANGED', canRetry: false })
  }
  for (const id of [1, 2]) set(id, { clusterId: 'a', originId: null })
  await t.resolves(cluster.brokers())
})

t.test('a broker that does not know its origin yet is tried again', async t => {
  const { cluster, set } = await open(t)
  for (const id of [1, 2]) set(id, { clusterId: 'b', originId: '' })
  await t.rejects(cluster.openTo(1), { code: 'MISROUTED', canRetry: true })
})

t.test('the client follows a second restore, and a return to the original', async t => {
  const { cluster, set } = await open(t)
  for (const [clusterId, originId] of [['b', 'a'], ['c', 'a'], ['a', null]]) {
    for (const id of [1, 2]) set(id, { clusterId, originId })
    await cluster.openTo(1)
    t.equal(cluster.id, clusterId)
  }
})
