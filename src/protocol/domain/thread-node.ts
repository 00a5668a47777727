/** The node ids under which clients see individual threads of a broker; see net/kafka/thread-addresses.ts. */

/** The spacing of the node ids of a broker's threads. Broker ids count up from 1 and stay far below it. */
const idsPerThread = 1_000_000

export const threadNodeId = (broker: number, thread: number): number => (thread + 1) * idsPerThread + broker

/** Returns the broker id for the node id of a broker or of one of its threads. -1 is returned unchanged. */
export const brokerIdOf = (nodeId: number): number => nodeId % idsPerThread

/**
 * Returns the id of the broker that leads a partition. `replicas` lists only brokers, so a leader that is not listed
 * must be a thread. A high id alone does not prove that, because Apache Kafka's broker ids can be just as high.
 */
export const leadingBroker = (
  { leader, replicas }: { readonly leader: number, readonly replicas: readonly number[] }
): number => replicas.includes(leader) ? leader : brokerIdOf(leader)
