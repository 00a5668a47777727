/**
 * Represents this broker to the active controller. It builds the heartbeats, and registers the broker whenever its
 * registration is missing or outdated.
 */
import type { Respond } from './replies.ts'
import type { BrokerBeat } from './peer-messages.ts'
import type { MetadataState } from './metadata/state.ts'
import type { ControllerOptions } from './options.ts'
import { atLevel, isCurrent, type RegisterBroker } from './registration.ts'

export class SelfRegistration {
  readonly #options: ControllerOptions
  /** The committed metadata. */
  readonly #state: MetadataState
  #lastWarning: string | null = null
  #hasComparedClock = false
  leaving = false

  constructor (options: ControllerOptions, state: MetadataState) {
    this.#options = options
    this.#state = state
  }

  /** Whether the cluster's registration for this node names the current data folder, and not an earlier one. */
  get isMember (): boolean {
    const { nodeId, member } = this.#options
    return this.#state.memberOf(nodeId) === member
  }

  /**
   * Whether this broker has caught up with what was committed when it started, is registered with its current data
   * folder and feature levels, and has compared its clock.
   */
  get isReady (): boolean {
    return this.#options.replica.established && this.isMember && this.#isLevelKnown &&
      (this.#hasComparedClock ||= this.#options.clock.isCompared)
  }

  /**
   * Whether the cluster's metadata has the highest feature level that this broker supports. After an upgrade, the
   * active controller must learn that level before it puts the broker back in service; see `Active.beat`. Also true if
   * the broker is not registered yet, as in a new cluster.
   */
  get #isLevelKnown (): boolean {
    const { nodeId, registration } = this.#options
    const known = this.#state.brokers.get(nodeId)
    return known === undefined || known.features.max === registration.features.max
  }

  get isFenced (): boolean {
    return this.#state.brokers.get(this.#options.nodeId)?.fenced !== false
  }

  beat (): BrokerBeat {
    return { kind: 'broker-beat', leaving: this.leaving, ready: this.isReady, bytes: this.#options.usedBytes() }
  }

  /**
   * Registers this broker, unless its registration is current. Called with every heartbeat, because the request may be
   * lost. The request is idempotent.
   */
  register (request: (registration: RegisterBroker, respond: Respond) => void): void {
    const { nodeId, member, info } = this.#options
    const registration = atLevel(this.#options.registration, this.#state.featureLevel)
    const isRegistered = (): boolean => isCurrent(this.#state.brokers.get(nodeId), member, registration)
    if (isRegistered()) return
    request({ kind: 'register-broker', nodeId, member, body: registration }, reply => {
      const complaint = 'errorMessage' in reply && !isRegistered() ? reply.errorMessage : null
      if (complaint !== null && complaint !== this.#lastWarning) info({ complaint }, 'this broker could not register')
      this.#lastWarning = complaint
    })
  }
}
