/**
 * Returns the coordinator partition of a consumer group. It uses Java's `String.hashCode`, as Kafka does, so clients
 * and tools that compute the partition themselves get the same result.
 */
export function groupPartition (groupId: string, partitions: number): number {
  let hash = 0
  for (let i = 0; i < groupId.length; i++) hash = Math.imul(31, hash) + groupId.charCodeAt(i) | 0
  // Like Kafka, map the smallest int32 to 0, because in Java it has no positive counterpart.
  return (hash === -0x80000000 ? 0 : Math.abs(hash)) % partitions
}
