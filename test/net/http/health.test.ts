import t from 'tap'
import { healthOf, type HealthFacts } from '../../../src/net/http/health.ts'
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
