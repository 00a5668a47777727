/**
 * Gets clients to look up leaders and coordinators elsewhere while this broker's knowledge is in doubt. Kafka's
 * protocol has no way to say so, and most clients keep asking on a connection for as long as it works. So the broker
 * responds as well as it can, and then closes the connection of a client that keeps asking. A client that finds no
 * other broker comes back, and is served again.
 */
import type { RequestContext } from '../request-context.ts'
import type { Exchange } from '../session.ts'

/** How long a connection may repeat its lookups, so that a client can finish what it began with the first one. */
const lookupsMsMax = 1000

/** Call it after the response to Metadata or FindCoordinator. */
export function sendElsewhere ({ session, startedAt }: Exchange, { metadata }: RequestContext): void {
  const { isInDoubt, live, cluster: { self } } = metadata
  if (!isInDoubt || session.comparesBrokers || live.every(({ nodeId }) => nodeId === self)) {
    session.doubtedSince = undefined
    return
  }
  session.doubtedSince ??= startedAt
  // Another request in flight may be a write to a partition that only this broker can lead.
  if (startedAt - session.doubtedSince >= lookupsMsMax && session.exchanges().every(({ done }) => done)) {
    session.end("this broker's metadata is in doubt, so the client should ask another broker")
  }
}
