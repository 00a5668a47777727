/**
 * The partition that a consumer group lives in, as Kafka chooses it: by the hash that Java gives a string. Clients and tools that work it out by
 * themselves are right.
 */
export function groupPartition (groupId: string, partitions: number): number {
  let hash = 0
  for (let i = 0; i < groupId.length; i++) hash = Math.imul(31, hash) + groupId.charCodeAt(i) | 0
  // The smallest integer has no positive counterpart in Java.
  return (hash === -0x80000000 ? 0 : Math.abs(hash)) % partitions
}
