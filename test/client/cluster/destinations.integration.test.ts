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

/** The client is given the first `givenCount` addresses. Heartbeats are denied once `gate` is open. */
async function open (t: Test, givenCount = 1) {
  override(t, misrouting, { redialMs: 0, lookBack: { firstMs: 10, msMax: 10 } })
  warned.clear()
  const calls = t.capture(process, 'emitWarning', () => {})
  const gate = Promise.withResolvers<void>()
  const views = [1, 2].map(responderId => ({ responderId, clusterId: 'a', isInDoubt: false, isDown: false }))
  const requestCounts = new Map(views.map(view => [view, 0]))
  const addresses: Array<{ host: string, port: number }> = await Promise.all(views.map(view =>
    serveApis(t, api => {
      requestCounts.set(view, requestCounts.get(view)! + 1)
      if (view.isDown) return 'end'
      if (api === 'heartbeat') return gate.promise.then(() => ({ errorCode: ErrorCode.NOT_COORDINATOR }))
      return { brokers: addresses.map((address, index) => ({ nodeId: index + 1, ...address })), topics: [], ...view }
    })
  ))
  const cluster = new Cluster({ brokers: addresses.slice(0, givenCount), timeoutMs: 600_000 })
  t.teardown(() => cluster.close())
  await cluster.brokers()
  const set = (id: number, change: object): unknown => Object.assign(views[id - 1]!, change)
  /** Waits until the client has begun and finished a look at the first address. */
  const look = async (): Promise<void> => {
    requestCounts.set(views[0]!, 0)
    await until(() => requestCounts.get(views[0]!)! > 2)
  }
  return { cluster, set, gate, look, warnings: () => calls().map(({ args }) => args[0]) }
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

for (const change of [{ isDown: true }, { isInDoubt: true }, { clusterId: 'b' }]) {
  t.test(`the client follows a new cluster if the other broker has ${JSON.stringify(change)}`, async t => {
    const { cluster, set, warnings } = await open(t)
    const old = await cluster.to(1)
    set(1, change)
    set(2, { clusterId: 'b' })
    await Promise.all([cluster.to(2), cluster.lane('groups').to(2)])
    t.equal(cluster.id, 'b')
    t.equal(old.hasEnded, true)
    t.match(warnings(), [/^cluster b has replaced cluster a/])
  })
}

/** Cluster a has an outage, in which cluster b takes the second address. */
async function stray (t: Test, givenCount?: number) {
  const story = await open(t, givenCount)
  story.set(1, { isDown: true })
  story.set(2, { clusterId: 'b' })
  return { ...story, foreign: await story.cluster.to(2) }
}

for (const [givenCount, clusterId] of [[1, 'a'], [2, 'a'], [1, 'recreated']] as const) {
  t.test(`a client with ${givenCount} addresses leaves the heir of an address for cluster ${clusterId}`, async t => {
    const { cluster, set, look, foreign, warnings } = await stray(t, givenCount)
    set(1, { clusterId, isDown: false, isInDoubt: true })
    await look()
    t.equal(cluster.id, 'b', 'a lone broker does not suffice')
    set(1, { isInDoubt: false })
    await until(() => cluster.id === clusterId)
    t.equal(foreign.hasEnded, true)
    t.match(warnings(), [/^cluster b has replaced cluster a/, `cluster ${clusterId} has replaced cluster b`])
    await t.rejects(cluster.to(2), { code: 'MISROUTED' })
  })
}

t.test('a client stays with a recreated cluster if the former one returns only at an advertised address', async t => {
  const { cluster, set, look } = await open(t)
  set(1, { clusterId: 'b' })
  set(2, { isDown: true })
  await cluster.openTo(1)
  set(2, { isDown: false })
  await look()
  t.equal(cluster.id, 'b')
  set(1, { clusterId: 'c' })
  await look()
  t.equal(cluster.id, 'b', 'a third cluster does not attract it')
})
