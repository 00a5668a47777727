/**
 * Reconnects a restarted broker that hears from no leader. The other brokers may be trying its old address, or may have
 * stopped trying, so it repeats a join request until it hears from a leader.
 *
 * A broker that was paused or cut off for a whole session asks as well. It may have been removed meanwhile, and the
 * others do not contact a removed broker.
 *
 * A replaced data folder takes its node back if an operator starts it in place of its successor. A broker that merely
 * wakes up, or that has long waited beside a running successor, *yields*: its successor may only be restarting.
 */
import { backOffMs } from '../../base/back-off.ts'
import type { Message } from '../../base/effect.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { PeerAddress } from '../../replica/link-messages.ts'
import { admissionLevel } from '../../base/versions.ts'
import type { MetadataState } from './metadata/state.ts'
import type { ControllerOptions } from './options.ts'
import { collision } from './registration.ts'

const joinBackOff = { firstMs: 1000, msMax: 4000 }
/** A starting broker yields after its successor has run beside it for this many sessions. */
const claimSessions = 10

/** The outcome of one round of join requests. */
export interface JoinAttempted extends Message {
  readonly kind: 'join-attempted'
  /** The addresses of all members according to the active controller. Empty if no request succeeded. */
  readonly peers: readonly PeerAddress[]
  /** The reason why the cluster no longer accepts this data folder, if a broker gave one. */
  readonly rejection: string | undefined
  /** Set if the reason comes from the active controller, and is that the broker was removed or replaced. */
  readonly isRemoved?: true
}

type RejoinOptions = Pick<ControllerOptions, 'comeBack' | 'isFresh' | 'note' | 'onRemoved' | 'registration' | 'timing'>

export class Rejoin {
  readonly #options: RejoinOptions
  readonly #state: MetadataState
  #isBack: boolean
  #collidingSince = Infinity
  #hasClaimExpired = false
  /** When this broker started or last knew a leader. Infinity after a rejection. */
  #inTouchAt: number | undefined
  /** Whether the cluster has yet to confirm this broker after an absence. */
  #wasAbsent = false
  #isInFlight = false
  #dueAt = 0
  #attempts = 0
  /** Set when the cluster has replaced or unregistered this data folder. The local metadata must then not be served. */
  #rejection: string | undefined

  constructor (options: RejoinOptions, state: MetadataState) {
    this.#state = state
    this.#options = options
    this.#isBack = options.isFresh
  }

  get yields (): boolean {
    return (this.#isBack || this.#hasClaimExpired) && this.#state.featureLevel >= admissionLevel
  }

  get isRejected (): boolean {
    return this.#rejection !== undefined
  }

  /** @param isBack  whether this broker knows a leader and has caught up with its commits */
  tick (isBack: boolean, peers: () => readonly PeerAddress[], out: Outbox, now: number): void {
    this.#inTouchAt ??= now
    // A standalone broker has no peers to ask.
    this.#wasAbsent ||= now - this.#inTouchAt > this.#options.timing.sessionMs && peers().length > 0
    if (isBack) this.#inTouchAt = now
    this.#isBack ||= isBack
    if ((this.#isBack && !this.#wasAbsent) || this.#isInFlight || now < this.#dueAt) return
    this.#isInFlight = true
    out.effect(this.#options.comeBack(peers(), this.yields))
  }

  /** @param isServing  whether this broker has begun to serve clients */
  onAttempted ({ peers, rejection, isRemoved }: JoinAttempted, isServing: boolean, out: Outbox, now: number): void {
    this.#isInFlight = false
    this.#dueAt = now + backOffMs(joinBackOff, ++this.#attempts)
    // Only the active controller knows that the successor runs, so an outage must not use up the claim.
    const collides = rejection === collision(this.#options.registration).errorMessage
    this.#collidingSince = collides ? Math.min(this.#collidingSince, now) : Infinity
    this.#hasClaimExpired ||= now - this.#collidingSince > claimSessions * this.#options.timing.sessionMs
    // If no broker gave a definite response, the previous outcome stands.
    if (peers.length === 0 && rejection === undefined) return
    // A running broker asks until the active controller decides. If it cannot yield, asking could displace another.
    this.#wasAbsent = rejection !== undefined && isRemoved !== true && this.yields
    if (rejection !== undefined) this.#inTouchAt = Infinity
    if (rejection !== undefined && rejection !== this.#rejection) {
      const outcome = isServing ? 'restart it' : 'it serves no clients until it can rejoin'
      if (isRemoved === true) out.effect(this.#options.onRemoved(rejection, isServing))
      else this.#options.note({ refusal: rejection }, `the cluster rejected this broker: ${outcome}`)
    }
    this.#rejection = rejection
  }
}
