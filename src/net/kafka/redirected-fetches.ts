/**
 * Remembers when a client was redirected to a follower, by partition. A client that returns soon could not read there:
 * its offset may be below the follower's log start, because each replica removes old segments independently. The leader
 * then serves the client, which would otherwise bounce between the two for ever.
 */
const stayMs = 60_000
/**
 * A client that returns later is served for this long. Usually its lease has expired, but the follower may also have
 * sent it back for a fault that the leader has yet to notice.
 */
const returnMs = 3000
/** The most partitions remembered for one client. The oldest redirect is forgotten first. */
const partitionsMax = 10_000

export interface Redirect {
  /** Until this time, the leader serves the client itself. */
  staysUntil: number
  hasReturned: boolean
}

export class RedirectedFetches {
  /** The last redirect of each partition, oldest first. */
  readonly redirects: Map<string, Redirect>

  constructor (redirects = new Map<string, Redirect>()) {
    this.redirects = redirects
  }

  /** Returns whether the client may be redirected now, and if so records the redirect. */
  sends (partition: string, now: number): boolean {
    const last = this.redirects.get(partition)
    if (last?.hasReturned === false) {
      last.hasReturned = true
      last.staysUntil = Math.max(last.staysUntil, now + returnMs)
    }
    if (last !== undefined && now < last.staysUntil) return false
    this.redirects.delete(partition)
    if (this.redirects.size === partitionsMax) this.redirects.delete(this.redirects.keys().next().value!)
    this.redirects.set(partition, { staysUntil: now + stayMs, hasReturned: false })
    return true
  }
}
