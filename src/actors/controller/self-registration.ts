/**
 * Represents this broker to the active controller. It builds the heartbeats, and registers the broker whenever its
 * registration is missing or outdated.
 */
import type { Respond } from './replies.ts'
import type { KeptRetention } from './kept-retention.ts'
import type { BrokerBeat } from './peer-messages.ts'
import type { MetadataState } from './metadata/state.ts'
import type { ControllerOptions } from './options.ts'
import { isCurrent, type RegisterBroker } from './registration.ts'

export class SelfRegistration {
  readonly #options: ControllerOptions
  /** The committed metadata. */
  readonly #state: MetadataState
  readonly #retention: KeptRetention
  #lastWarning: string | null = null
  #hasComparedClock = false
  leaving = false

  constructor (options: ControllerOptions, state: MetadataState, retention: KeptRetention) {
    this.#options = options
    this.#state = state
    this.#retention = retention
  }

  /** Whether the cluster's registration for this node names the current data folder, and not an earlier one. */
  get isMember (): boolean {
    const { nodeId, member } = this.#options
    return this.#state.memberOf(nodeId) === member
  }

  /**
   * Whether this broker has caught up with what was committed when it started, is registered with its current data
   * folder, and has compared its clock.
   */
  get isReady (): boolean {
    return this.#options.replica.established && this.isMember &&
      (this.#hasComparedClock ||= this.#options.clock.isCompared)
  }

  get isFenced (): boolean {
    return this.#state.brokers.get(this.#options.nodeId)?.fenced !== false
  }

  beat (): BrokerBeat {
    const { usedBytes, disk: { freeBytes } } = this.#options
    return { kind: 'broker-beat', leaving: this.leaving, ready: this.isReady, bytes: usedBytes(), freeBytes }
  }

  /**
   * Registers this broker, unless its registration is current. Called with every heartbeat, because the request may be
   * lost. The request is idempotent.
   */
  register (request: (registration: RegisterBroker, respond: Respond) => void): void {
    const { nodeId, member, replica, info } = this.#options
    const { registration, isBorrowed } = this.#retention
    // Its request to join has registered such a broker already.
    if (isBorrowed && !replica.established) return
    const isRegistered = (): boolean => isCurrent(this.#state.brokers.get(nodeId), member, registration)
    if (isRegistered()) return
    request({ kind: 'register-broker', nodeId, member, body: registration }, reply => {
      const complaint = 'errorMessage' in reply && !isRegistered() ? reply.errorMessage : null
      if (complaint !== null && complaint !== this.#lastWarning) info({ complaint }, 'this broker could not register')
      this.#lastWarning = complaint
    })
  }
}
