/** Gives each Kafka connection of a thread its login. This module is loaded only if security is not off. */
import { ConnectionMemory, RequestMemory } from '../../login/request-memory.ts'
import type { FrameMemory, FramePool } from '../../frame-pool.ts'
import type { SavedLogin, Session } from '../session.ts'
import { messageBytesMax, SaslLogin, type SaslDependencies } from './sasl-login.ts'
import { type UnauthenticatedLimits, UnauthenticatedConnections } from './unauthenticated-connections.ts'

export interface KafkaLoginOptions extends Omit<SaslDependencies, 'unauthenticated' | 'memory'> {
  readonly requestMemoryBytes: number
  readonly limits: UnauthenticatedLimits
}

export class KafkaLogins {
  readonly #dependencies: SaslDependencies & { readonly unauthenticated: UnauthenticatedConnections }

  constructor ({ requestMemoryBytes, limits, ...dependencies }: KafkaLoginOptions) {
    const unauthenticated = new UnauthenticatedConnections(limits, dependencies.gateway, dependencies.metrics)
    this.#dependencies = { ...dependencies, unauthenticated, memory: new RequestMemory(requestMemoryBytes) }
  }

  /** The memory for the requests of all clients that have logged in. */
  get pool (): FramePool {
    return this.#dependencies.memory.whole
  }

  /**
   * @param create  creates the session, whose connection must take its buffers from the given memory
   * @param saved   the login of a session that comes from another thread
   */
  open (create: (memory: FrameMemory) => Session, isFull: () => boolean, saved?: SavedLogin): Session {
    const memory = new ConnectionMemory(this.#dependencies.memory.unauthenticated)
    const session = create(memory)
    session.login = new SaslLogin(session, memory, { ...this.#dependencies, isFull }, saved)
    return session
  }

  /** Opens a session for a connection that exceeds a connection limit. Only the administrator can log in on it. */
  openSurplus (create: (memory: FrameMemory) => Session): Session {
    const memory = new ConnectionMemory(this.#dependencies.memory.unauthenticated)
    const session = create(memory)
    // Connections that have not logged in are normally tracked, so that one can be closed to make room. Skip that here:
    // excess connections have their own limit, and closing one makes no room for a regular client.
    const unauthenticated = { add: () => () => {} }
    session.login = new SaslLogin(session, memory, { ...this.#dependencies, unauthenticated, isSurplus: true })
    session.connection.limitFrames(messageBytesMax)
    return session
  }

  /** Closes one connection that has not logged in, if there is any, so that such clients cannot fill a thread. */
  makeRoom (): boolean {
    return this.#dependencies.unauthenticated.evict()
  }
}
