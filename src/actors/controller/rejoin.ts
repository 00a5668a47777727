/**
 * A broker that starts with its folder and hears of no leader: the others may look for it where it was before, or not at all any more. It asks
 * to join, again and again, until it hears one.
 */
import { backOffMs } from '../../base/back-off.ts'
import type { Message } from '../../base/effect.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { PeerAddress } from '../../replica/link-messages.ts'
import type { ControllerOptions } from './options.ts'

const joinBackOff = { firstMs: 1000, msMax: 4000 }

/** What came of asking everybody once. */
export interface JoinAttempted extends Message {
  readonly kind: 'join-attempted'
  /** Where everybody is, by the active controller's word; none: nobody could say. */
  readonly peers: readonly PeerAddress[]
  /** Why the place is not this broker's any more. */
  readonly rejection: string | undefined
}

export class Rejoin {
  readonly #options: Pick<ControllerOptions, 'comeBack' | 'note'>
  #isBack: boolean
  #isInFlight = false
  #dueAt = 0
  #attempts = 0
  /** The cluster has given the place of this broker to another folder, or to nobody: what is known here is not the cluster's word any more. */
  #rejection: string | undefined

  constructor (options: Pick<ControllerOptions, 'comeBack' | 'note'>) {
    this.#options = options
    this.#isBack = options.comeBack === undefined
  }

  get isRejected (): boolean {
    return this.#rejection !== undefined
  }

  /** @param isBack  a leader is known, and what it has committed */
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
        'the cluster does not take this broker back: it serves nobody until it does'
      )
    }
    // Nobody in reach says nothing: then the last word counts.
    if (peers.length > 0 || rejection !== undefined) this.#rejection = rejection
  }
}
