/**
 * Remembers how this broker's links have behaved. A false alarm is a link that went down and came up again without a
 * restart of the peer. Repeated ones mean that the link flaps, unless the other links have them too: then this broker
 * is at fault, which its peers report, or the whole cluster is overloaded.
 *
 * After more than one false alarm, the controller moves no leadership back to the peer. A *pause* is a silence that
 * only the link's extended timeout has kept from becoming a false alarm.
 */
import type { MemberId } from '../../../base/ids.ts'

/** A false alarm counts twice, and a pause once: it starts no elections, and a busy peer has one now and then. */
const flapScoreMin = 6
const windowMs = 60_000
/** The other links must have been steady for this long, and since the first of the false alarms. */
const steadyMs = 20_000
/** A flapping link is reported for this long after each false alarm, because a report may be lost. */
const reportMs = 3000

interface Link {
  isUp: boolean
  /** The end of each of the latest false alarms, newest first. */
  alarms: number[]
}

export class LinkHistory {
  /** The links that have been up at some time. */
  readonly #links = new Map<MemberId, Link>()

  /** Records a link's state, which may be the same as before. */
  set (member: MemberId, isUp: boolean, now: number): void {
    const link = this.#links.get(member)
    if (link === undefined) {
      if (isUp) this.#links.set(member, { isUp, alarms: [] })
      return
    }
    if (isUp && !link.isUp) link.alarms = [now, now, ...link.alarms].slice(0, flapScoreMin)
    link.isUp = isUp
  }

  /** Records a silence that would have been a false alarm, had earlier ones not extended the link's timeout. */
  paused (member: MemberId, now: number): void {
    const link = this.#links.get(member)
    if (link !== undefined) link.alarms = [now, ...link.alarms].slice(0, flapScoreMin)
  }

  restarted (member: MemberId): void {
    this.#links.get(member)?.alarms.splice(0)
  }

  isUp (member: MemberId): boolean {
    return this.#links.get(member)?.isUp === true
  }

  /** Whether a link that has worked is down now. */
  isLost (member: MemberId): boolean {
    return this.#links.get(member)?.isUp === false
  }

  /** Whether a link has lately had more trouble than a single false alarm, and may turn out to flap. */
  isShaky (member: MemberId, now: number): boolean {
    return now - (this.#links.get(member)?.alarms[2] ?? -Infinity) <= windowMs
  }

  /** Returns the peers whose links flap while this broker has steady links to a majority. */
  flapping (peers: readonly MemberId[], now: number): MemberId[] {
    const alarm = (member: MemberId, index: number): number => this.#links.get(member)?.alarms[index] ?? -Infinity
    return peers.filter(member => {
      const first = alarm(member, flapScoreMin - 1)
      if (now - alarm(member, 0) > reportMs || now - first > windowMs) return false
      const steady = peers.filter(other => this.isUp(other) && alarm(other, 0) < Math.min(first, now - steadyMs))
      return 2 * steady.length >= peers.length
    })
  }
}
