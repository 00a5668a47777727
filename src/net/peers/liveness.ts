/**
 * The failure detector. Each broker has one, on thread 0, which sends a heartbeat (beat) to each peer every `beatMs`
 * over a dedicated connection. The peer's thread that accepted the connection responds at once. A peer that is up is
 * therefore reachable in both directions, and threads need not share what they received.
 *
 * Reporting a peer as down triggers elections at once, so the peer must first be silent for a whole election timeout.
 *
 * ```
 *             first response                      silent too long, or gone
 *  unknown ------------------> up --------------------------------------------> down
 *     |                         ^ | another incarnation: down, then up            |
 *     |                         | +--------------------------------               |
 *     |                         +-------------------------------------------------+
 *     +------ silent too long, or gone: down                        a response
 * ```
 */
import type { MemberId } from '../../base/ids.ts'

/** The heartbeat interval. It is mutable so that simulations can vary it. */
export const livenessPace = { beatMs: 100 }
/** A peer always gets this long to respond, however short the election timeout is. */
export const responseMs = 500
/** If the periodic check is later than this, the thread has stalled, so peers' responses may still be unread. */
const lateMsMax = 300

interface Peer {
  up: boolean | undefined
  incarnation: number
  /**
   * Whether the peer has responded since the last tick. The next tick then updates `heardAt`, because socket callbacks
   * do not know the current time.
   */
  heard: boolean
  heardAt: number
}

/** Returns how long a peer may be silent before it counts as down. */
export const silenceLimitMs = (electionTimeoutMs: number): number => Math.max(responseMs, electionTimeoutMs)

export class Liveness {
  readonly #silentMsMax: number
  readonly #peers = new Map<MemberId, Peer>()
  readonly #changed: (member: MemberId, up: boolean) => void
  #tickedAt: number

  /** @param changed  called on each change, including a peer's first known status */
  constructor (now: number, changed: (member: MemberId, up: boolean) => void, silentMsMax = responseMs) {
    this.#silentMsMax = silentMsMax
    this.#tickedAt = now
    this.#changed = changed
  }

  /** Returns undefined if the peer's status is not known yet. */
  isUp (member: MemberId): boolean | undefined {
    return this.#peers.get(member)?.up
  }

  /** Returns how long the peer had been silent at the last periodic check ({@link tick}). */
  silentMs (member: MemberId): number {
    const peer = this.#peers.get(member)
    return peer === undefined ? 0 : this.#tickedAt - peer.heardAt
  }

  add (member: MemberId, now: number): void {
    if (!this.#peers.has(member)) this.#peers.set(member, { up: undefined, incarnation: 0, heard: false, heardAt: now })
  }

  remove (member: MemberId): void {
    this.#peers.delete(member)
  }

  /**
   * Records a response to a heartbeat.
   * @param incarnation  identifies the peer's process. After a restart the peer has lost what was sent to it, so it is
   *   reported as down and then up.
   */
  heard (member: MemberId, incarnation: number): void {
    const peer = this.#peers.get(member)
    if (peer === undefined) return
    peer.heard = true
    if (peer.up === true && peer.incarnation === incarnation) return
    if (peer.up === true) this.#set(member, peer, false)
    peer.incarnation = incarnation
    this.#set(member, peer, true)
  }

  /** Marks a peer as down without waiting for the timeout. Called when a connection attempt finds the peer absent. */
  gone (member: MemberId): void {
    const peer = this.#peers.get(member)
    if (peer !== undefined && peer.up !== false) this.#set(member, peer, false)
  }

  /** Marks silent peers as down. Called every `beatMs`, or later if the thread is busy. */
  tick (now: number): void {
    const hasStalled = now - this.#tickedAt > livenessPace.beatMs + lateMsMax
    this.#tickedAt = now
    for (const [member, peer] of this.#peers) {
      if (peer.heard) peer.heardAt = now
      // If this thread was stalled, the silence may not be the peer's fault, so give it at least `responseMs` more.
      // Restarting the whole timeout would let repeated stalls hide a dead peer.
      else if (hasStalled) peer.heardAt = Math.max(peer.heardAt, now + responseMs - this.#silentMsMax)
      peer.heard = false
      if (peer.up !== false && now - peer.heardAt > this.#silentMsMax) this.#set(member, peer, false)
    }
  }

  #set (member: MemberId, peer: Peer, up: boolean): void {
    peer.up = up
    this.#changed(member, up)
  }
}
