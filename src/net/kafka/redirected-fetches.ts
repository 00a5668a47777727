/**
 * Remembers when a client was redirected to a follower, by partition. A client that returns soon could not read there:
 * its offset may be below the follower's log start, because each replica removes old segments independently. The leader
 * then serves the client, which would otherwise bounce between the two for ever.
 */
const stayMs = 60_000
/** The most partitions remembered for one client. The oldest redirect is forgotten first. */
const partitionsMax = 10_000

export class RedirectedFetches {
  /** For each partition, when the client was last told to fetch from a follower, oldest first. */
  readonly sentAt: Map<string, number>

  constructor (sentAt = new Map<string, number>()) {
    this.sentAt = sentAt
  }

  /** Returns whether the client may be redirected now, and if so records the redirect. */
  sends (partition: string, now: number): boolean {
    const sentAt = this.sentAt.get(partition)
    if (sentAt !== undefined && now - sentAt < stayMs) return false
    this.sentAt.delete(partition)
    if (this.sentAt.size === partitionsMax) this.sentAt.delete(this.sentAt.keys().next().value!)
    this.sentAt.set(partition, now)
    return true
  }
}
