import t from 'tap'
import { noActor, noNode } from '../../../src/actors/controller/messages.ts'
import { healthOf, type HealthFacts, readinessOf } from '../../../src/net/http/health.ts'
import { MetadataCache } from '../../../src/net/gateway/metadata-cache.ts'
import { brokerImage, clusterImage } from '../network-kit.ts'

function metadata (controller: number): MetadataCache {
  const cache = new MetadataCache()
  cache.replace([], clusterImage([brokerImage(1)], { controller: controller as never }))
  return cache
}

t.test('a broker is healthy when it can serve what it holds', async t => {
  const isHealthy = (facts: Partial<HealthFacts>): boolean => {
    const { healthy, text } = healthOf({
      node: 'a',
      metadata: metadata(1),
      isAlone: true,
      admitsUsers: true,
      quarantinedPartitions: 0,
      refusingPartitions: 0,
      leaderlessPartitions: 0,
      stalledPartitions: 0,
      ...facts
    })
    t.match(text, { status: healthy ? 'ok' : 'degraded', leaderlessPartitions: facts.leaderlessPartitions ?? 0 })
    return healthy
  }
  t.equal(isHealthy({}), true)
  t.equal(isHealthy({ metadata: new MetadataCache() }), false, 'it does not know its topics yet')
  t.equal(isHealthy({ admitsUsers: false, isAlone: false }), false, 'it rejects all users but the administrator')
  t.equal(isHealthy({ quarantinedPartitions: 1 }), false)
  t.equal(isHealthy({ crashingActors: 1 }), false)
  t.equal(isHealthy({ diskWaitSeconds: 9 }), true)
  t.equal(isHealthy({ diskWaitSeconds: 10 }), false)
  t.equal(isHealthy({ refusingPartitions: 1 }), false)
  t.equal(isHealthy({ stalledPartitions: 1, isAlone: false }), false)
  t.equal(isHealthy({ leaderlessPartitions: 1 }), false, 'a partition is still being opened')
  t.equal(isHealthy({ metadata: metadata(-1) }), false, 'its metadata takes no writes')
  t.equal(
    isHealthy({ metadata: metadata(-1), leaderlessPartitions: 1, isAlone: false }),
    true,
    'in a cluster that may be the fault of others'
  )
})

t.test('a single broker is ready when its start no longer waits for partitions', async t => {
  const metadata = new MetadataCache()
  metadata.replace([], clusterImage([brokerImage(1)], { self: 1 as never }))
  const facts = { node: 'a', metadata, admitsUsers: true, opening: 5, wasReady: false }
  t.notOk(readinessOf({ ...facts, hasStarted: false }).healthy)
  t.ok(readinessOf({ ...facts, hasStarted: true }).healthy, 'one long recovery does not hold up the rest')
})

t.test('a broker is not ready while its start waits for DNS', async t => {
  const metadata = new MetadataCache()
  metadata.replace([], clusterImage([brokerImage(1), brokerImage(2)], { self: 1 as never, awaitsDns: true }))
  t.match(readinessOf({ node: 'a', metadata, admitsUsers: true }), { healthy: false, text: { waitsFor: 'peers' } })
})

t.test('a broker is ready when it has caught up with every leader', async t => {
  const readiness = (
    partition: object,
    { fenced = [] as number[], admitsUsers = true, catchingUp = 0, opening = 0, wasReady = true } = {}
  ) => {
    const brokers = [1, 2, 3].map(id => ({ ...brokerImage(id), fenced: fenced.includes(id) }))
    const partitions = [{ leader: 2, replicas: [1, 2, 3], isr: [1, 2, 3], adding: [], removing: [], ...partition }]
    const cache = new MetadataCache()
    cache.replace(
      [{ name: 't', id: 'id', config: {}, partitions }] as never,
      clusterImage(brokers, { self: 1 as never })
    )
    return readinessOf({ node: 'a', metadata: cache, admitsUsers, catchingUp, opening, wasReady })
  }
  t.strictSame(readiness({}), { healthy: true, behind: 0, text: { status: 'ready', node: 'a', replicasBehind: 0 } })
  t.match(readiness({ isr: [2, 3] }), { healthy: false, text: { status: 'catching-up', replicasBehind: 1 } })
  t.match(readiness({}, { catchingUp: 1 }), { healthy: false, text: { replicasBehind: 1 } }, 'by its own judgement')
  t.notOk(readiness({ actor: noActor }, { wasReady: false }).healthy, 'it has yet to open the replica')
  t.notOk(readiness({ leader: -1 }, { opening: 1, wasReady: false }).healthy, 'it knows no leader yet either')
  t.ok(readiness({ actor: noActor }, { opening: 1 }).healthy, 'a new topic does not end its readiness')
  t.ok(readiness({ isr: [1, 2] }).healthy, 'another broker is behind')
  t.ok(readiness({ isr: [2, 3], adding: [1] }).healthy, 'a move is still copying')
  t.ok(readiness({ isr: [2] }, { fenced: [2, 3] }).healthy, 'there is no leader to catch up with')
  t.match(readiness({}, { fenced: [1] }), { healthy: false, text: { waitsFor: 'controller' } })
  t.notOk(readiness({}, { admitsUsers: false }).healthy)
  t.notOk(readinessOf({ node: 'a', metadata: new MetadataCache(), admitsUsers: true }).healthy)
})

t.test('a restarted broker is not ready before it hears from a controller, but stays ready without one', async t => {
  const cache = metadata(noNode)
  const readiness = () => readinessOf({ node: 'a', metadata: cache, admitsUsers: true })
  t.match(readiness(), { healthy: false, text: { waitsFor: 'controller' } })
  for (const controller of [1, noNode]) {
    cache.replace([], metadata(controller).cluster)
    t.ok(readiness().healthy)
  }
})
