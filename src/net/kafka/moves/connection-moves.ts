/**
 * Moves Kafka connections to the thread that gets nearly all of their requests, so that these stop crossing threads.
 *
 * ```
 *  source                                      target
 *  opens a port to the target  -- socket --->  reserves a place and copies the descriptor, or closes the port
 *  begins no more requests     <- reserved --
 *  requests in flight complete
 *  closes its descriptor       -- parcel --->  begins to read, checks the login, handles the unread bytes
 * ```
 * Each move has its own MessagePort, and closing it ends the move at any step. A thread that dies closes its ports and
 * its descriptors. Only one thread uses the socket at a time, so no request is served twice.
 *
 * Only the source thread has timeouts. If the target had one and stalled, its timer would fire before it read the
 * session state (the parcel) that is waiting in the port, and the connection would be lost.
 */
import type { ListenerConfig } from '../../../config/listeners.ts'
import type { ActorId } from '../../../base/ids.ts'
import { type ThreadCounters, metrics } from '../../../runtime/metrics/metrics.ts'
import type { ClientSockets } from '../../client-socket.ts'
import type { Gateway } from '../../gateway/gateway.ts'
import { handleOf, type RawHandle } from '../../socket-internals.ts'
import type { Session } from '../session.ts'
import { Affinity, itineraryFrom } from './affinity.ts'
import { type MovedSession, saveSession } from './moved-session.ts'
import type { ThreadLoad } from '../../../runtime/threads/thread-load.ts'
import { destinationOf, type OtherThreads, rehome } from './destination.ts'

/** How long the source thread waits for the target thread to agree to a move. It keeps serving the client meanwhile. */
export const reserveMsMax = 1000
/** How long a move waits for running requests to finish. New requests are held meanwhile, so this caps their delay. */
const settleMsMax = 250
const departuresMax = 32

/** The subset of Node's `MessagePort` that a move uses. Closing either end closes both. */
export interface MovePort {
  postMessage(message: unknown): void
  once(event: 'message' | 'close', listener: (message: any) => void): unknown
  close(): void
}

export interface MoveOptions extends OtherThreads {
  readonly load: ThreadLoad
  readonly listeners: readonly ListenerConfig[]
  startedThreads(): number
  threadOf(actor: ActorId): number
  /** Opens a message channel to `thread`, where {@link ConnectionMoves.reserve} receives the other end. */
  openPort(thread: number): MovePort
  /** Returns a message by which another thread finds the socket; undefined if it is closed. */
  nameSocket(fd: number): object | undefined
  /** Duplicates the descriptor of the socket that {@link nameSocket} described. Returns undefined if that fails. */
  copySocket(name: object): number | undefined
}

export interface Parcel {
  /** The bytes that the source has read but not handled. */
  readonly unread: Uint8Array
  readonly session: MovedSession
}

export interface NewParcel {
  readonly listener: string
  readonly remote: string
}

export interface MoveDependencies {
  readonly gateway: Gateway
  readonly sockets: ClientSockets
  readonly metrics: ThreadCounters
  /** Starts the session of a connection that has arrived. */
  adopt(handle: RawHandle, parcel: Parcel): void
}

export class ConnectionMoves {
  readonly #options: MoveOptions
  readonly #dependencies: MoveDependencies
  /** The sessions that are moving away from this thread, each with a function that ends its move. */
  readonly #departures = new Map<Session, () => void>()
  readonly #reservations = new Set<MovePort>()
  #guests = 0
  #rehomed = 0
  #isStopped = false

  constructor (options: MoveOptions, dependencies: MoveDependencies) {
    this.#options = options
    this.#dependencies = dependencies
  }

  /** The number of connections that were accepted by another thread and have moved to this one. */
  get guests (): number {
    return this.#guests
  }

  /** Tracks a session's requests to find its best thread. Pass `itinerary` if the session has just moved here. */
  watch (session: Session, itinerary = itineraryFrom(this.#options.thread, this.#options.startedThreads())): void {
    session.affinity = new Affinity(itinerary, this.#options.threadOf, this.#dependencies.gateway.now)
    this.#countGuest(session, 1)
  }

  closed (session: Session): void {
    this.#departures.get(session)?.()
    this.#countGuest(session, -1)
  }

  #countGuest ({ affinity }: Session, change: 1 | -1): void {
    if (affinity !== undefined && affinity.itinerary.home !== this.#options.thread) this.#guests += change
  }

  /** Ends all moves, and begins no more. Connections that have not left stay here. */
  stop (): void {
    this.#isStopped = true
    for (const end of this.#departures.values()) end()
    for (const port of this.#reservations) port.close()
  }

  // ---- on the thread that the connection leaves

  /** Moves the session to another thread if the load allows. `wanted` is the result of {@link Affinity.choose}. */
  consider (session: Session, wanted: number): void {
    if (this.#isStopped || this.#departures.size === departuresMax || this.#departures.has(session)) return
    this.#countGuest(session, -1)
    rehome(session.affinity!, this.#options.thread, this.#options.startedThreads(), () => this.#rehomed++)
    this.#countGuest(session, 1)
    const to = destinationOf(
      this.#options.load,
      session.affinity!,
      wanted,
      this.#options,
      this.#dependencies.gateway.now
    )
    if (to !== undefined) this.#depart(session, to)
  }

  #depart (session: Session, to: number): void {
    const { gateway, sockets } = this.#dependencies
    const name = this.#options.nameSocket(session.connection.descriptor)
    if (name === undefined) return
    const port = this.#options.openPort(to)
    port.postMessage(name)
    const isOn = (): boolean => this.#departures.get(session) === end
    const end = (): void => {
      if (!isOn()) return
      this.#departures.delete(session)
      cancelDeadline()
      port.close()
      session.carryOn()
    }
    const sendIfSettled = (): void => {
      if (!isOn() || !session.isSettled) return
      this.#send(session, port)
      end()
    }
    let cancelDeadline = sockets.later(reserveMsMax, end)
    this.#departures.set(session, end)
    session.affinity!.extendStay(gateway.now)
    port.once('close', end)
    port.once('message', () => {
      if (!isOn()) return
      cancelDeadline()
      cancelDeadline = sockets.later(settleMsMax, end)
      // Defer the move: this callback can run during a read of the socket, when the socket cannot be handed over.
      session.settle(() => sockets.afterTurn(sendIfSettled))
      sendIfSettled()
    })
  }

  #send (session: Session, port: MovePort): void {
    const moved = saveSession(session, this.#dependencies.gateway)
    if (moved === undefined) return
    session.connection.transfer(unread => port.postMessage({ unread, session: moved } satisfies Parcel))
  }

  // ---- the thread that receives a connection

  /**
   * Prepares to take over a client connection from another thread, or declines by closing the message port.
   * @param acceptNew  takes a connection that the other thread has not begun to read; see new-connections.ts
   */
  reserve (port: MovePort, acceptNew?: (handle: RawHandle, parcel: NewParcel) => void): void {
    const { gateway } = this.#dependencies
    if (this.#isStopped || !gateway.isReady || gateway.logins?.isReady === false) return port.close()
    this.#reservations.add(port)
    port.once('close', () => this.#reservations.delete(port))
    port.once('message', (name: object) => {
      const fd = this.#options.copySocket(name)
      if (fd === undefined) port.close()
      else this.#awaitParcel(port, handleOf(fd), acceptNew)
    })
  }

  #awaitParcel (port: MovePort, handle: RawHandle, acceptNew?: (handle: RawHandle, parcel: NewParcel) => void): void {
    let isAdopted = false
    port.once('close', () => {
      if (!isAdopted) handle.close()
    })
    port.once('message', (parcel: Parcel | NewParcel) => {
      isAdopted = true
      this.#reservations.delete(port)
      if ('listener' in parcel) return acceptNew!(handle, parcel)
      this.#dependencies.metrics.add(metrics.connectionMoves)
      this.#dependencies.adopt(handle, parcel)
    })
    port.postMessage('reserved')
  }
}
