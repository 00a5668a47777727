/** The node ids under which clients see individual threads of a broker; see net/kafka/thread-addresses.ts. */

/** Broker ids count up from 1 and stay far below this number. */
const idsPerThread = 1_000_000

export const threadNodeId = (broker: number, thread: number): number => (thread + 1) * idsPerThread + broker

/** Returns the broker id for the node id of a broker or of one of its threads. -1 is returned unchanged. */
export const brokerIdOf = (nodeId: number): number => nodeId % idsPerThread

/**
 * Returns the broker that leads a partition. A leader that is in the replica list is a broker, because thread ids never
 * are. The size of an id does not tell: a Kafka cluster can have broker ids as high as RingMQ's thread ids.
 */
export const leadingBroker = (
  { leader, replicas }: { readonly leader: number, readonly replicas: readonly number[] }
): number => replicas.includes(leader) ? leader : brokerIdOf(leader)
