/**
 * Tracks which brokers the active controller has heard from recently. Sessions are not durable: a new active controller
 * cannot know which brokers were alive, so it gives each of them a full session.
 */
import type { NodeId } from '../../../base/ids.ts'
import type { BrokerBeat } from '../peer-messages.ts'

interface Session {
  seenAt: number
  /** False until the first heartbeat. Until then, `seenAt` is when the session began. */
  wasHeard: boolean
  /** Whether the link to the broker is down. */
  down: boolean
  /** Whether the broker has announced that it is shutting down. */
  leaving: boolean
  /** Whether the broker has caught up with the metadata log and accepts requests. */
  ready: boolean
  bytes: number
  freeBytes?: number | undefined
}

export type Beat = Pick<BrokerBeat, 'leaving' | 'ready' | 'bytes' | 'freeBytes'>

export class Sessions {
  readonly #sessions = new Map<NodeId, Session>()
  readonly #sessionMs: number

  constructor (sessionMs: number) {
    this.#sessionMs = sessionMs
  }

  /** Starts a session for a broker, unless it already has one. */
  begin (nodeId: NodeId, now: number): void {
    if (!this.#sessions.has(nodeId)) {
      this.#sessions.set(nodeId, { seenAt: now, wasHeard: false, down: false, leaving: false, ready: false, bytes: 0 })
    }
  }

  beat (nodeId: NodeId, { leaving, ready, bytes, freeBytes }: Beat, now: number): void {
    this.#sessions.set(nodeId, { seenAt: now, wasHeard: true, down: false, leaving, ready, bytes, freeBytes })
  }

  /**
   * Records whether the connection to a broker is up. This does not extend the session. Only a heartbeat does, because
   * the broker's process may be alive while its controller actor is not.
   */
  link (nodeId: NodeId, up: boolean): void {
    const session = this.#sessions.get(nodeId)
    if (session !== undefined) session.down = !up
  }

  forget (nodeId: NodeId): void {
    this.#sessions.delete(nodeId)
  }

  /** Whether the broker has been silent for longer than a session, or has no session. */
  isExpired (nodeId: NodeId, now: number): boolean {
    const session = this.#sessions.get(nodeId)
    return session === undefined || now - session.seenAt > this.#sessionMs
  }

  /** Whether the broker's session has not expired and its link is not down. */
  isAlive (nodeId: NodeId, now: number): boolean {
    return !this.isExpired(nodeId, now) && !this.#sessions.get(nodeId)!.down
  }

  isReady (nodeId: NodeId): boolean {
    return this.#sessions.get(nodeId)?.ready === true
  }

  isLeaving (nodeId: NodeId): boolean {
    return this.#sessions.get(nodeId)?.leaving === true
  }

  bytesOf (nodeId: NodeId): number {
    return this.#sessions.get(nodeId)?.bytes ?? 0
  }

  freeBytesOf (nodeId: NodeId): number {
    return this.#sessions.get(nodeId)?.freeBytes ?? 0
  }

  /** Returns the milliseconds since the broker was last heard from, or -1 if this controller has never reached it. */
  silentMs (nodeId: NodeId, now: number): number {
    const session = this.#sessions.get(nodeId)
    return session === undefined || (session.down && !session.wasHeard) ? -1 : now - session.seenAt
  }
}
