/** The hash by which Kafka's clients choose a key's partition: 32-bit MurmurHash2 with the Java client's seed. */
const seed = 0x9747b28c | 0
const multiplier = 0x5bd1e995

/**
 * Returns a signed 32-bit hash, to match Kafka's Java client.
 * @param length  the number of leading bytes to hash
 */
export function murmur2 (bytes: Uint8Array, length = bytes.length): number {
  const whole = length & ~3
  let hash = seed ^ length
  for (let i = 0; i < whole; i += 4) {
    const word = Math.imul(bytes[i]! | bytes[i + 1]! << 8 | bytes[i + 2]! << 16 | bytes[i + 3]! << 24, multiplier)
    hash = Math.imul(hash, multiplier) ^ Math.imul(word ^ word >>> 24, multiplier)
  }
  if (whole < length) {
    for (let i = whole; i < length; i++) hash ^= bytes[i]! << 8 * (i - whole)
    hash = Math.imul(hash, multiplier)
  }
  hash = Math.imul(hash ^ hash >>> 13, multiplier)
  return hash ^ hash >>> 15
}

/** Returns the partition that Kafka's clients choose for a key. */
export const keyPartition = (key: Uint8Array, partitions: number): number => (murmur2(key) & 0x7fffffff) % partitions
