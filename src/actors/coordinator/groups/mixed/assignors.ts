/**
 * Decides whether the coordinator can stand in for the assignor of classic members. It cannot if the members need user
 * data in their assignments, as those of Kafka Streams do.
 */
import { parseSubscription, type Assignment } from '../subscription.ts'

/** In these, librdkafka and Sarama put a hint for the next rebalance into the assignment. Members work without it. */
const sticky: ReadonlySet<string> = new Set(['sticky', 'cooperative-sticky'])
const builtIn: ReadonlySet<string> = new Set([...sticky, 'range', 'roundrobin', 'RoundRobinAssigner', 'rack-affinity'])

export function needsLeader (assignor: string, { hasUserData }: Assignment): boolean {
  return hasUserData && !sticky.has(assignor)
}

/** Judges an assignor before any of its assignments is known. One that sends user data may also expect some. */
export function mayNeedLeader (assignor: string, metadata: Uint8Array): boolean {
  const subscription = parseSubscription(metadata)
  return subscription === null || (subscription.hasUserData && !builtIn.has(assignor))
}
