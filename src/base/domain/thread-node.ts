/** The ids under which clients see single threads of brokers, see net/kafka/thread-addresses.ts. */

/** Ids of brokers count up from 1 and stay far below. */
const idsPerThread = 1_000_000

export const threadNodeId = (broker: number, thread: number): number => (thread + 1) * idsPerThread + broker

/** The broker that an id means, which may be that of a thread; -1 stays what it is. */
export const brokerIdOf = (nodeId: number): number => nodeId % idsPerThread

/** The broker that leads a partition. Its threads have no replicas; other clusters can have brokers with ids as high as those of threads. */
export const leadingBroker = (
  { leader, replicas }: { readonly leader: number, readonly replicas: readonly number[] }
): number => replicas.includes(leader) ? leader : brokerIdOf(leader)
