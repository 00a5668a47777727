/**
 * The failure detector. Each broker has one, on thread 0, which sends a heartbeat (beat) to each peer every `beatMs`
 * over a dedicated connection. The peer's thread that accepted the connection responds at once. A peer that is up is
 * therefore reachable in both directions, and threads need not share what they received.
 *
 * Reporting a peer as down triggers elections at once, so the peer must first be silent for a whole election timeout.
 * That time grows whenever a silent peer turns out to be alive, and shrinks again while the peer responds promptly.
 *
 * Beats show only that one thread and one connection work. So a peer also counts as down while nothing arrives from one
 * of its threads, each of which probes its own connection every second.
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

/** A peer always gets this long to respond, however short the election timeout is. */
export const responseMs = 500
/** If the periodic check is later than this, the thread has stalled, so peers' responses may still be unread. */
const lateMsMax = 300
/** False alarms extend the permitted silence up to this time. It is also what each of a peer's threads is permitted. */
export const patienceMsMax = 3000
/** The heartbeat interval, and how far false alarms extend the timeout. Simulations vary them. */
export const livenessTiming = { beatMs: 100, extendedMsMax: patienceMsMax }
/** The permitted silence halves after this long without a late response. */
const shrinkMs = 30_000
/** How often each thread probes its connections, and reports which of the peers' threads it has heard. */
export const sweepMs = 1000
/** A thread is watched only after more reports than this, since late ones may be about a process with more threads. */
const lateReportsMax = 2

interface Peer {
  up: boolean | undefined
  incarnation: number
  /**
   * Whether the peer has responded since the last tick. The next tick then updates `heardAt`, because socket callbacks
   * do not know the current time.
   */
  heard: boolean
  heardAt: number
  /** The ticks since the last response. A busy thread ticks less often, and so has given the peer fewer chances. */
  silentTicks: number
  silentMsMax: number
  /** When `silentMsMax` was last needed or changed. */
  adjustedAt: number
  /** Whether the peer is absent, or its responses to beats are overdue. */
  isSilent: boolean
  /** For each of the peer's threads, the sweeps since anything arrived from it. */
  readonly threads: Map<number, number>
  /** How often each thread has been heard, until it is among `threads`. */
  readonly newThreads: Map<number, number>
}

type Changed = (member: MemberId, up: boolean, wasFalseAlarm: boolean) => void

/** Returns how long a peer may be silent before it counts as down. */
export const silenceLimitMs = (electionTimeoutMs: number): number => Math.max(responseMs, electionTimeoutMs)

export class Liveness {
  readonly #silentMsMax: number
  readonly #peers = new Map<MemberId, Peer>()
  readonly #changed: Changed
  readonly #paused: (member: MemberId) => void
  #tickedAt: number

  /**
   * @param changed  called on each change, including a peer's first known status
   * @param paused   called after a silence that only the peer's extended time has kept from being reported
   */
  constructor (now: number, changed: Changed, silentMsMax = responseMs, paused = (_: MemberId) => {}) {
    this.#paused = paused
    this.#silentMsMax = silentMsMax
    this.#tickedAt = now
    this.#changed = changed
  }

  /** Returns undefined if the peer's status is not known yet. */
  isUp (member: MemberId): boolean | undefined {
    return this.#peers.get(member)?.up
  }

  /** Returns the process that last responded to a beat, if the peer is up. */
  incarnationOf (member: MemberId): number | undefined {
    const peer = this.#peers.get(member)
    return peer?.up === true ? peer.incarnation : undefined
  }

  /** Returns how long the peer had been silent at the last periodic check ({@link tick}). */
  silentMs (member: MemberId): number {
    const peer = this.#peers.get(member)
    return peer === undefined ? 0 : this.#tickedAt - peer.heardAt
  }

  /** Returns the silence after which the peer counts as down. */
  silentMsMax (member: MemberId): number {
    return this.#peers.get(member)!.silentMsMax
  }

  /** Returns one of the peer's threads from which nothing has arrived for too long, if there is any. */
  silentThread (member: MemberId): number | undefined {
    const msMax = Math.max(patienceMsMax, this.#silentMsMax)
    for (const [thread, sweeps] of this.#peers.get(member)!.threads) if ((sweeps - 1) * sweepMs > msMax) return thread
  }

  add (member: MemberId, now: number): void {
    if (this.#peers.has(member)) return
    this.#peers.set(member, {
      up: undefined,
      incarnation: 0,
      heard: false,
      heardAt: now,
      silentTicks: 0,
      silentMsMax: this.#silentMsMax,
      adjustedAt: now,
      isSilent: false,
      threads: new Map(),
      newThreads: new Map()
    })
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
    const isSame = peer.incarnation === incarnation
    if (!isSame) {
      if (peer.up === true) this.#set(member, peer, false)
      peer.incarnation = incarnation
      peer.threads.clear()
      peer.newThreads.clear()
      peer.threads.set(0, 0)
    } else if (!peer.heard) this.#learn(member, peer)
    if (peer.isSilent) { for (const thread of peer.threads.keys()) peer.threads.set(thread, 0) }
    peer.heard = true
    peer.isSilent = false
    if (peer.up !== true && this.silentThread(member) === undefined) this.#set(member, peer, true, isSame)
  }

  /** Extends the peer's time if its response has ended a false alarm, or has only just prevented one. */
  #learn (member: MemberId, peer: Peer): void {
    const silentMs = this.silentMs(member)
    if (silentMs > this.#silentMsMax && peer.up === true && this.#hadChances(peer)) this.#paused(member)
    // A much longer silence was an outage, for which the alarm was right.
    if (silentMs <= peer.silentMsMax / 2 || silentMs > 2 * patienceMsMax) return
    const wantedMs = 2 * Math.max(peer.silentMsMax, silentMs)
    peer.silentMsMax = Math.max(this.#silentMsMax, Math.min(wantedMs, livenessTiming.extendedMsMax))
    peer.adjustedAt = this.#tickedAt
  }

  /** Records that something has arrived from one of a peer's threads. */
  heardThread (member: MemberId, thread: number): void {
    const peer = this.#peers.get(member)
    if (peer === undefined) return
    const count = (peer.newThreads.get(thread) ?? 0) + 1
    if (peer.threads.has(thread) || count > lateReportsMax) peer.threads.set(thread, 0)
    else peer.newThreads.set(thread, count)
  }

  /** Marks a peer as down without waiting for the timeout. Called when a connection attempt finds the peer absent. */
  gone (member: MemberId): void {
    const peer = this.#peers.get(member)
    if (peer === undefined) return
    peer.isSilent = true
    if (peer.up !== false) this.#set(member, peer, false)
  }

  /** Marks silent peers as down. Called every `beatMs`, or later if the thread is busy. */
  tick (now: number): void {
    const hasStalled = now - this.#tickedAt > livenessTiming.beatMs + lateMsMax
    this.#tickedAt = now
    for (const [member, peer] of this.#peers) {
      if (now - peer.adjustedAt > shrinkMs && peer.heard) {
        peer.silentMsMax = Math.max(this.#silentMsMax, peer.silentMsMax / 2)
        peer.adjustedAt = now
      }
      if (peer.heard) peer.heardAt = now
      // If this thread was stalled, the silence may not be the peer's fault, so give it at least `responseMs` more.
      // Restarting the whole timeout would let repeated stalls hide a dead peer.
      else if (hasStalled) peer.heardAt = Math.max(peer.heardAt, now + responseMs - peer.silentMsMax)
      peer.silentTicks = peer.heard ? 0 : peer.silentTicks + 1
      peer.heard = false
      if (now - peer.heardAt > peer.silentMsMax && this.#hadChances(peer)) this.gone(member)
    }
  }

  /** Marks the peers with a silent thread as down. Called every `sweepMs`, or later if the thread is busy. */
  sweep (): void {
    for (const [member, peer] of this.#peers) {
      for (const [thread, sweeps] of peer.threads) peer.threads.set(thread, sweeps + 1)
      if (peer.up === true && this.silentThread(member) !== undefined) this.#set(member, peer, false)
    }
  }

  #hadChances (peer: Peer): boolean {
    return peer.silentTicks * livenessTiming.beatMs >= responseMs
  }

  #set (member: MemberId, peer: Peer, up: boolean, wasFalseAlarm = false): void {
    peer.up = up
    this.#changed(member, up, wasFalseAlarm)
  }
}
