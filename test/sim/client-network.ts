/**
 * Connections between clients and brokers, in memory. Bytes of one direction arrive in order, after a while, in pieces;
 * while the way is cut they wait, as TCP sends them again, so that what a client gave up long ago can still reach the
 * broker.
 */
import type { RandomSource } from '../../src/base/prng.ts'
import type { ClientSocket, ReadInto } from '../../src/net/client-socket.ts'
import type { RequestToWrite, ResponseToRead } from '../../src/protocol/api.ts'
import type { fetch } from '../../src/protocol/apis/fetch.ts'
import { Arena } from './arena.ts'
import type { Incarnation } from './incarnation.ts'
import type { ResponseWatch } from './watch-responses.ts'
import type { World } from './world.ts'

/** How often is looked whether a cut way is whole again. */
const retryMs = 100
/** A piece may be cut in two anywhere. */
const cutChance = 0.05

export type Accept = (handle: unknown, remote: string) => void

/** A broker as its clients reach it. */
export interface Server {
  readonly number: number
  readonly incarnation: Incarnation | undefined
  /** Undefined: nobody listens. */
  readonly accept: Accept | undefined
}

/** What the client does with what comes. */
export interface ClientSide {
  received(bytes: Uint8Array): void
  /** Called once, unless the client itself closes. */
  closed(): void
}

export class ClientNetwork {
  readonly world: World
  readonly random: RandomSource
  readonly #latencyMs: number
  /** Brokers that no client reaches now. */
  readonly cut = new Set<number>()
  readonly #open = new Set<ClientConnection>()
  readonly arena = new Arena()
  /** Sees the requests and responses of all clients. */
  watch: ResponseWatch | undefined
  /** Set if clients may get damaged batches. It removes them from a response, as a client's check would. */
  checkFetched:
    ((topicId: string, request: RequestToWrite<typeof fetch>, response: ResponseToRead<typeof fetch>) => void) |
    undefined
  /** Whether clients keep asking the same broker; see `clients/contact.ts`. Otherwise they draw one each time. */
  areClientsLoyal = false
  /** The share of the packets that are lost and sent again. */
  lateShare = 0.005

  /** @param latencyMs  the shortest time that a piece takes */
  constructor (world: World, latencyMs: number) {
    this.world = world
    this.random = world.random('client-network')
    this.#latencyMs = latencyMs
  }

  latency (): number {
    const { random } = this
    return this.#latencyMs * (1 + random.next()) + (random.next() < this.lateShare ? 200 * random.next() : 0)
  }

  connect (server: Server, side: ClientSide): ClientConnection {
    const connection = new ClientConnection(this, server, side)
    this.#open.add(connection)
    return connection
  }

  forget (connection: ClientConnection): void {
    this.#open.delete(connection)
  }

  /** A broker's run is over. @param isAnnounced  its clients notice; else their connections are silent from now on */
  incarnationEnded (incarnation: Incarnation, isAnnounced: boolean): void {
    for (const connection of this.#open) connection.incarnationEnded(incarnation, isAnnounced)
  }
}

/** One direction of a connection. */
class Way {
  readonly #net: ClientNetwork
  readonly #server: Server
  readonly #name: string
  readonly #incarnation: () => Incarnation | undefined
  /** `null`: the end. */
  readonly #deliver: (bytes: Uint8Array | null) => void
  readonly #waiting: Array<Uint8Array | null> = []
  #lastAtMs = 0
  closed = false

  constructor (
    net: ClientNetwork,
    server: Server,
    name: string,
    incarnation: () => Incarnation | undefined,
    deliver: (bytes: Uint8Array | null) => void
  ) {
    this.#net = net
    this.#server = server
    this.#name = name
    this.#incarnation = incarnation
    this.#deliver = deliver
  }

  /** @param bytes  kept: nobody changes them any more */
  send (bytes: Uint8Array): void {
    const { random } = this.#net
    if (bytes.length > 1 && random.next() < cutChance) {
      const at = 1 + Math.floor(random.next() * (bytes.length - 1))
      this.#sendPiece(bytes.subarray(0, at))
      this.#sendPiece(bytes.subarray(at))
    } else this.#sendPiece(bytes)
  }

  /** What is sent from now on arrives after this time at the earliest. */
  holdUp (ms: number): void {
    this.#lastAtMs = Math.max(this.#lastAtMs, this.#net.world.nowMs + ms)
  }

  /** Nothing follows. */
  finish (): void {
    this.#sendPiece(null)
  }

  #sendPiece (bytes: Uint8Array | null): void {
    this.#waiting.push(bytes)
    const { world } = this.#net
    this.#lastAtMs = Math.max(this.#lastAtMs, world.nowMs + this.#net.latency())
    this.#plan(this.#lastAtMs - world.nowMs)
  }

  #plan (delayMs: number): void {
    this.#net.world.plan(delayMs, this.#name, this.#incarnation(), () => this.#arrive())
  }

  /**
   * There is one such event for each piece, and each brings the oldest one: their order is kept whatever the delays.
   */
  #arrive (): void {
    if (this.closed) return
    if (this.#net.cut.has(this.#server.number)) return this.#plan(retryMs)
    const bytes = this.#waiting.shift()
    if (bytes !== undefined) this.#deliver(bytes)
  }
}

export class ClientConnection {
  readonly #net: ClientNetwork
  readonly #server: Server
  readonly #side: ClientSide
  /** The run that it was begun with. */
  readonly #incarnation: Incarnation | undefined
  readonly #up: Way
  readonly #down: Way
  #socket: ServerSocket | undefined
  #closed = false
  /** What was sent before the broker took the connection. */
  #early: Uint8Array[] = []

  constructor (net: ClientNetwork, server: Server, side: ClientSide) {
    this.#net = net
    this.#server = server
    this.#side = side
    this.#incarnation = server.incarnation
    this.#up = new Way(net, server, 'request', () => this.#incarnation, bytes => {
      if (bytes === null) this.#socket?.destroy()
      else this.#socket?.deliver(bytes)
    })
    this.#down = new Way(net, server, 'answer', () => undefined, bytes => {
      if (!this.#closed && bytes !== null) this.#side.received(bytes)
    })
    net.world.plan(net.latency(), 'connect', undefined, () => this.#connect())
  }

  send (bytes: Uint8Array): void {
    if (this.#closed) return
    // A machine that runs again resets the connections that it has forgotten. Runs that judge no times leave them
    // silent, as a firewall may.
    if (this.#net.areClientsLoyal && this.#up.closed && this.#server.incarnation?.alive === true) {
      this.#rejected(this.#net.latency())
    } else if (this.#socket === undefined) this.#early.push(bytes)
    else this.#up.send(bytes)
  }

  /** The next request waits in the network, as if its packets were lost again and again. */
  holdUp (ms: number): void {
    this.#up.holdUp(ms)
  }

  /** By the client: it hears nothing more of it. What it sent still arrives, sooner or later, and then the end. */
  close (): void {
    if (this.#closed) return
    this.#end()
    if (this.#socket !== undefined) this.#up.finish()
  }

  incarnationEnded (incarnation: Incarnation, isAnnounced: boolean): void {
    if (incarnation !== this.#incarnation) return
    this.#up.closed = this.#down.closed = true
    if (isAnnounced) this.#rejected(this.#net.latency())
  }

  /** By the broker, as its client hears of it. */
  serverClosed (): void {
    this.#rejected(this.#net.latency())
  }

  copyOf (bytes: Uint8Array): Uint8Array {
    return this.#net.arena.copy([bytes])
  }

  respond (bytes: Uint8Array): void {
    this.#down.send(bytes)
  }

  #connect (): void {
    if (this.#closed) return
    // Silence: the client's own patience ends it.
    if (this.#net.cut.has(this.#server.number) || this.#incarnation === undefined) {
      if (this.#incarnation === undefined) this.#rejected(0)
      return
    }
    const { accept } = this.#server
    const incarnation = this.#incarnation
    if (!incarnation.alive || accept === undefined) return this.#rejected(this.#net.latency())
    this.#net.world.plan(0, 'accept', incarnation, () => {
      if (this.#closed) return
      this.#socket = new ServerSocket(this.#net.world, incarnation, this)
      accept(this.#socket, `client of broker ${this.#server.number}`)
      for (const bytes of this.#early) this.#up.send(bytes)
      this.#early = []
    })
  }

  #rejected (delayMs: number): void {
    this.#net.world.plan(delayMs, 'closed', undefined, () => {
      if (this.#closed) return
      this.#end()
      this.#side.closed()
    })
  }

  #end (): void {
    this.#closed = true
    this.#net.forget(this)
  }
}

/** The broker's end: what {@link ClientSocket} says, with a kernel that always has room. */
export class ServerSocket implements ClientSocket {
  readonly writableLength = 0
  destroyed = false
  readonly #world: World
  readonly #incarnation: Incarnation
  readonly #connection: ClientConnection
  #read: ReadInto | undefined
  #buffer: Uint8Array | undefined
  #paused = true
  #planned = false
  readonly #waiting: Uint8Array[] = []
  readonly #onClose: Array<() => void> = []
  #corked: Uint8Array[] | undefined

  constructor (world: World, incarnation: Incarnation, connection: ClientConnection) {
    this.#world = world
    this.#incarnation = incarnation
    this.#connection = connection
  }

  /** As node does it: a buffer is asked for before the read that fills it. */
  readInto (read: ReadInto): void {
    this.#read = read
  }

  deliver (bytes: Uint8Array): void {
    if (this.destroyed) return
    this.#waiting.push(bytes)
    this.#pump()
  }

  #pump (): void {
    const read = this.#read!
    for (let piece; !this.#paused && !this.destroyed && (piece = this.#waiting[0]) !== undefined;) {
      const into = this.#buffer ??= read.buffer()
      const count = Math.min(into.length, piece.length)
      into.set(piece.subarray(0, count))
      if (count === piece.length) this.#waiting.shift()
      else this.#waiting[0] = piece.subarray(count)
      if (!read.callback(count, into)) this.#paused = true
      this.#buffer = read.buffer()
    }
  }

  write (bytes: Uint8Array, written?: () => void): boolean {
    // The broker uses the memory again once it was taken.
    const copy = this.#connection.copyOf(bytes)
    if (this.#corked !== undefined) this.#corked.push(copy)
    else if (!this.destroyed && copy.length > 0) this.#connection.respond(copy)
    written?.()
    return true
  }

  cork (): void {
    this.#corked ??= []
  }

  uncork (): void {
    const pieces = this.#corked
    this.#corked = undefined
    if (pieces !== undefined && !this.destroyed) { for (const piece of pieces) this.#connection.respond(piece) }
  }

  pause (): void {
    this.#paused = true
  }

  resume (): void {
    if (!this.#paused || this.destroyed) return
    this.#paused = false
    if (this.#planned) return
    this.#planned = true
    this.#world.plan(0, 'read', this.#incarnation, () => {
      this.#planned = false
      this.#pump()
    })
  }

  end (): void {}

  destroySoon (): void {
    this.destroy()
  }

  destroy (): void {
    if (this.destroyed) return
    this.destroyed = true
    this.#connection.serverClosed()
    this.#world.plan(0, 'socket-closed', this.#incarnation, () => {
      for (const listener of this.#onClose) listener()
    })
  }

  on (event: string, listener: (error: Error) => void): this {
    if (event === 'close') this.#onClose.push(listener as () => void)
    return this
  }

  once (event: string, listener: () => void): this {
    return this.on(event, listener)
  }
}
