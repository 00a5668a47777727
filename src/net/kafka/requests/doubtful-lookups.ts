/**
 * Gets clients to look up leaders and coordinators elsewhere while this broker's knowledge is in doubt. Kafka's
 * protocol has no way to say so, and most clients keep asking on a connection for as long as it works. So the broker
 * responds as well as it can. If a client keeps asking, it leaves itself out of the list of brokers, and later closes
 * the connection. A client that finds no other broker comes back, and is served again.
 *
 * A connection that also produces or fetches is left alone. An unfit broker is not in doubt if it only lacks space, or
 * once its fault has been absent for five seconds: it hears all news then, and a closed connection can fail a call of
 * KafkaJS.
 */
import { type BrokerImage, noNode } from '../../../actors/controller/messages.ts'
import { brokerIdOf } from '../../../protocol/domain/thread-node.ts'
import type { ResponseOf } from '../../../protocol/api.ts'
import type { metadata } from '../../../protocol/apis/metadata.ts'
import type { RequestContext } from '../request-context.ts'
import type { Exchange } from '../session.ts'

/**
 * How long a connection may repeat its lookups, so that a client can finish what it began with the first one. A lookup
 * after `pauseMs` is no retry. Until then, the client may have waited for a frozen broker that this one has named.
 */
const patience = { lookupsMs: 1000, pauseMs: 75_000 }
/** The same for a broker that seems to be the last one. It cannot be sure, because a firewall may reject its links. */
const patienceOfLast = { lookupsMs: 10_000, pauseMs: 3000 }
/** How long librdkafka gets to ask for Metadata by itself. */
const metadataWaitMs = 3000

/**
 * Whether to report a partition's broker as up. No broker is fenced without a controller, so this broker's own links
 * decide then. If a silent leader still has a majority, the brokers of that majority name it. A sole replica needs no
 * other broker, and clients may still reach it, so it is named as the leader although it is listed as offline.
 */
export function seemsUp (broker: BrokerImage | undefined, isSoleReplica: boolean, context: RequestContext): boolean {
  if (broker?.fenced !== false) return false
  const outage = context.metadata.cluster.controller === noNode
    ? context.options.outages?.get(broker.member)
    : undefined
  return outage === undefined || (outage !== 'absent' && isSoleReplica)
}

/** Responds to Metadata. */
export function respondWithBrokers (
  exchange: Exchange,
  response: ResponseOf<typeof metadata>,
  context: RequestContext
): void {
  const { session } = exchange
  const { self } = context.metadata.cluster
  // librdkafka reconnects at once to repeat its request, and leaves only a broker that is not listed. Java's client
  // needs no such help, and before version 4 it would never come back.
  if (!session.isJava && !session.wasSentAway && keepsAsking(exchange, context) && needsOthers(response, self)) {
    const brokers = response.brokers.filter(({ nodeId }) => brokerIdOf(nodeId) !== self)
    if (brokers.length > 0) {
      session.wasSentAway = true
      session.doubtedSince = exchange.startedAt
      const controllerId = response.controllerId === self ? brokers[0]!.nodeId : response.controllerId
      return exchange.respond({ ...response, brokers, controllerId })
    }
  }
  exchange.respond(response)
  sendElsewhere(exchange, context)
}

/** Call it after the response to a lookup. */
export function sendElsewhere (exchange: Exchange, context: RequestContext): void {
  const { session } = exchange
  if (!keepsAsking(exchange, context)) return
  const hasWaited = !session.isLibrdkafka || exchange.startedAt - session.doubtedSince! >= metadataWaitMs
  // librdkafka would only reconnect, and report all brokers as down if this is the last. But while it looks for a
  // coordinator, it asks for the Metadata that sends it away only after it has lost its connection.
  if (session.isLibrdkafka && exchange.api.name === 'metadata') session.wasSentAway = false
  else if (hasWaited && session.exchanges().every(({ done }) => done)) {
    session.endsWhenIdle = "this broker's metadata is in doubt, so the client should ask another broker"
  }
}

function keepsAsking ({ session, startedAt }: Exchange, context: RequestContext): boolean {
  const { isInDoubt, live, cluster } = context.metadata
  if (!isInDoubt || session.comparesBrokers || live.every(({ nodeId }) => nodeId === cluster.self)) {
    session.doubtedSince = undefined
    session.wasSentAway = false
    return false
  }
  const { lookupsMs, pauseMs } = seemsLast(context) ? patienceOfLast : patience
  if (startedAt - session.doubtedAt > pauseMs) session.doubtedSince = undefined
  session.doubtedAt = startedAt
  return startedAt - (session.doubtedSince ??= startedAt) >= lookupsMs
}

/** Without a majority nobody is fenced, so the metadata alone does not show that the others have stopped. */
function seemsLast ({ metadata: { live, cluster }, options }: RequestContext): boolean {
  return live.every(({ nodeId, member }) => nodeId === cluster.self || options.outages?.get(member) === 'absent')
}

/** Whether the response lacks a topic or a leader, and names this broker as no partition's leader. */
function needsOthers ({ topics }: ResponseOf<typeof metadata>, self: number): boolean {
  const leaders = new Set(topics.flatMap(({ partitions }) => partitions.map(({ leaderId }) => brokerIdOf(leaderId))))
  return !leaders.has(self) && (leaders.has(-1) || topics.some(({ partitions }) => partitions.length === 0))
}
