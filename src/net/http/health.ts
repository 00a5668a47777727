/** What GET /health answers. */
import { noNode } from '../../actors/controller/messages.ts'
import type { MetadataCache } from '../gateway/metadata-cache.ts'

export interface HealthFacts {
  readonly node: string
  readonly metadata: MetadataCache
  /** The broker is no member of a cluster of several. */
  readonly isAlone: boolean
  readonly quarantinedPartitions: number
  readonly refusingPartitions: number
  readonly leaderlessPartitions: number
  /** The job queue and coordinators that lead here and serve nobody. */
  readonly stalledPartitions: number
}

export interface Health {
  readonly healthy: boolean
  readonly text: object
}

export function healthOf (facts: HealthFacts): Health {
  const { node, metadata, isAlone, quarantinedPartitions, refusingPartitions, leaderlessPartitions } = facts
  const { stalledPartitions } = facts
  // In a cluster leaders may wait for other brokers, while this one is healthy.
  const isLed = !isAlone || (leaderlessPartitions === 0 && metadata.cluster.controller !== noNode)
  const healthy = metadata.ready && quarantinedPartitions + refusingPartitions + stalledPartitions === 0 && isLed
  const counts = { quarantinedPartitions, refusingPartitions, leaderlessPartitions }
  // The text of a healthy broker stays as it is, for checks that compare all of it.
  const stalled = stalledPartitions > 0 ? { stalledPartitions } : {}
  return { healthy, text: { status: healthy ? 'ok' : 'degraded', node, ...counts, ...stalled } }
}
