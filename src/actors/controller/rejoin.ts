/**
 * Reconnects a restarted broker that hears from no leader. The other brokers may be trying its old address, or may have
 * stopped trying, so it repeats a join request until it hears from a leader.
 */
import { backOffMs } from '../../base/back-off.ts'
import type { Message } from '../../base/effect.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { PeerAddress } from '../../replica/link-messages.ts'
import type { ControllerOptions } from './options.ts'

const joinBackOff = { firstMs: 1000, msMax: 4000 }

/** The outcome of one round of join requests. */
export interface JoinAttempted extends Message {
  readonly kind: 'join-attempted'
  /** The addresses of all members according to the active controller. Empty if no request succeeded. */
  readonly peers: readonly PeerAddress[]
  /** The reason why the cluster no longer accepts this data folder, if a broker gave one. */
  readonly rejection: string | undefined
}

export class Rejoin {
  readonly #options: Pick<ControllerOptions, 'comeBack' | 'note'>
  #isBack: boolean
  #isInFlight = false
  #dueAt = 0
  #attempts = 0
  /** Set when the cluster has replaced or unregistered this data folder. The local metadata must then not be served. */
  #rejection: string | undefined

  constructor (options: Pick<ControllerOptions, 'comeBack' | 'note'>) {
    this.#options = options
    this.#isBack = options.comeBack === undefined
  }

  get isRejected (): boolean {
    return this.#rejection !== undefined
  }

  /** @param isBack  whether this broker knows a leader and has caught up with its commits */
  tick (isBack: boolean, peers: () => readonly PeerAddress[], out: Outbox, now: number): void {
    this.#isBack ||= isBack
    if (this.#isBack || this.#isInFlight || now < this.#dueAt) return
    this.#isInFlight = true
    out.effect(this.#options.comeBack!(peers()))
  }

  onAttempted ({ peers, rejection }: JoinAttempted, now: number): void {
    this.#isInFlight = false
    this.#dueAt = now + backOffMs(joinBackOff, ++this.#attempts)
    if (rejection !== undefined && rejection !== this.#rejection) {
      this.#options.note(
        { refusal: rejection },
        'the cluster rejected this broker: it serves no clients until it can rejoin'
      )
    }
    // If no broker gave a definite response, the previous outcome stands.
    if (peers.length > 0 || rejection !== undefined) this.#rejection = rejection
  }
}
