/** Computes the responses to GET /health and /ready. */
import { diskStalledSeconds } from '../../protocol/domain/unfitness.ts'
import { noNode } from '../../actors/controller/messages.ts'
import { replicasBehind } from '../gateway/cluster-status.ts'
import type { MetadataCache } from '../gateway/metadata-cache.ts'

export interface HealthFacts {
  readonly node: string
  readonly metadata: MetadataCache
  /** Whether the broker runs standalone, without peers. */
  readonly isAlone: boolean
  /** False while a starting broker with security on waits for the controller to confirm its users and ACLs. */
  readonly admitsUsers: boolean
  readonly quarantinedPartitions: number
  readonly refusingPartitions: number
  readonly leaderlessPartitions: number
  /** The number of job queue and coordinator partitions that lead on this broker but complete no requests. */
  readonly stalledPartitions: number
  readonly crashingActors?: number
  /** The age of the oldest unfinished disk operation. */
  readonly diskWaitSeconds?: number
  /** A partition notices a full disk only when a write fails, and a job queue then begins none. */
  readonly isDiskFull?: boolean
  readonly isMemoryFull?: boolean
}

interface ReadinessFacts extends Pick<HealthFacts, 'node' | 'metadata' | 'admitsUsers'> {
  /** The number of replicas that are behind by their own judgement, whatever their leaders say. */
  readonly catchingUp?: number
  readonly opening?: number
  /** Whether the start has ceased to wait for partitions. A single broker then serves those that are open. */
  readonly hasStarted?: boolean
  /** Whether the broker has been ready since its start. If so, the replicas that it is opening are new and empty. */
  readonly wasReady?: boolean
}

export interface Health {
  readonly healthy: boolean
  readonly text: object
}

export interface Readiness extends Health {
  /** The number of replicas that keep the broker from being ready. */
  readonly behind: number
}

export function healthOf (facts: HealthFacts): Health {
  const { node, metadata, isAlone, quarantinedPartitions, refusingPartitions, leaderlessPartitions } = facts
  const { stalledPartitions, admitsUsers, crashingActors = 0, diskWaitSeconds = 0 } = facts
  const unfit = metadata.broker(metadata.cluster.self)?.unfit
  // These are omitted while all is well, because some health checks compare the whole body to a fixed text.
  const faults = {
    ...stalledPartitions > 0 && { stalledPartitions },
    ...crashingActors > 0 && { crashingActors },
    ...diskWaitSeconds >= diskStalledSeconds && { diskWaitSeconds },
    ...facts.isDiskFull === true && { diskFull: true },
    // A failing archive stops no producer, so it must not make a supervisor restart the broker.
    ...unfit !== undefined && unfit !== 'archive' && { unfit }
  }
  // In a cluster, an election may depend on other brokers, so a missing leader does not make this broker unhealthy.
  const isLed = !isAlone || (leaderlessPartitions === 0 && metadata.cluster.controller !== noNode)
  const healthy = metadata.ready && admitsUsers &&
    quarantinedPartitions + refusingPartitions + Object.keys(faults).length === 0 && isLed
  const counts = { quarantinedPartitions, refusingPartitions, leaderlessPartitions }
  const waiting = admitsUsers ? {} : { waitsFor: 'controller' }
  // This is no fault, because workers must still reach the broker to drain it, and a restart would not help.
  const memory = facts.isMemoryFull === true && { memoryFull: true }
  return { healthy, text: { status: healthy ? 'ok' : 'degraded', node, ...counts, ...faults, ...memory, ...waiting } }
}

/**
 * A broker is ready once it has caught up, which tells a rolling restart that it may stop the next broker. It must also
 * have heard from a controller, to prove that it is reachable: DNS may still have a replaced pod's old address. It
 * stays ready if the cluster loses its majority or the disk fills up. Otherwise a load balancer would drop all brokers,
 * and the web console with them, just when an operator needs it.
 */
export function readinessOf (
  { node, metadata, admitsUsers, catchingUp = 0, opening = 0, hasStarted = true, wasReady = true }: ReadinessFacts
): Readiness {
  const { cluster } = metadata
  // Just after a start, the broker knows no leaders, and has no open replica that could call itself behind.
  const unopened = (cluster.brokers.length === 1 ? hasStarted : wasReady) ? 0 : opening
  const behind = Math.max(catchingUp + unopened, replicasBehind(cluster, metadata.topics(), !wasReady))
  const isMember = metadata.hasSeenController && admitsUsers && metadata.broker(cluster.self)?.fenced === false
  const healthy = isMember && behind === 0 && cluster.awaitsDns !== true
  const waiting = isMember ? cluster.awaitsDns && { waitsFor: 'peers' } : { waitsFor: 'controller' }
  return {
    healthy,
    behind,
    text: { status: healthy ? 'ready' : 'catching-up', node, replicasBehind: behind, ...waiting }
  }
}
