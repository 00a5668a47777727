/** How this broker appears to the active controller: that it is there, every second, and what it is like, whenever that is not known. */
import type { Respond } from './replies.ts'
import type { BrokerBeat } from './peer-messages.ts'
import type { MetadataState } from './metadata/state.ts'
import type { ControllerOptions } from './options.ts'
import { isCurrent, type RegisterBroker } from './registration.ts'

export class SelfRegistration {
  readonly #options: ControllerOptions
  /** As it is committed. */
  readonly #state: MetadataState
  #lastWarning: string | null = null
  /** It is about to stop. */
  leaving = false

  constructor (options: ControllerOptions, state: MetadataState) {
    this.#options = options
    this.#state = state
  }

  /** What the cluster knows under its number is it, and no earlier folder of it. */
  get isMember (): boolean {
    const { nodeId, member } = this.#options
    return this.#state.memberOf(nodeId) === member
  }

  /** It knows what had been committed by the time it began to listen, and what was decided about itself; and the cluster knows its feature levels. */
  get isReady (): boolean {
    return this.#options.replica.established && this.isMember && this.#isLevelKnown
  }

  /** Before an upgraded broker counts as live, the active controller has to know that it is one: see `Active.beat`. A founder may not have registered yet. */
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

  /** Registers, unless what is registered is true. It is asked for with each beat, as the request may be lost; twice does no more than once. */
  register (request: (registration: RegisterBroker, respond: Respond) => void): void {
    const { nodeId, member, registration, note } = this.#options
    const isRegistered = (): boolean => isCurrent(this.#state.brokers.get(nodeId), member, registration)
    if (isRegistered()) return
    request({ kind: 'register-broker', nodeId, member, body: registration }, reply => {
      const complaint = 'errorMessage' in reply && !isRegistered() ? reply.errorMessage : null
      if (complaint !== null && complaint !== this.#lastWarning) note({ complaint }, 'this broker could not register')
      this.#lastWarning = complaint
    })
  }
}
