/**
 * The way between brokers: whole frames, in memory. Each direction between two brokers has a state of its own, so that
 * a partition may be one-way. What a cut way holds back arrives late, or never: then the connection ends, and a new one
 * comes.
 */
import type { Destination } from '../../src/base/destination.ts'
import type { RandomSource } from '../../src/base/prng.ts'
import { FrameKey, Purpose, readHeader, readHello } from '../../src/net/peers/frames.ts'
import type {
  CloseReason,
  FrameConnection,
  FrameHandler,
  ListenAt,
  Transport,
  TransportListener
} from '../../src/net/peers/transport.ts'
import { Reader } from '../../src/protocol/reader.ts'
import { Arena } from './arena.ts'
import type { Incarnation } from './incarnation.ts'
import type { Names } from './names.ts'
import type { World } from './world.ts'

/** A connection whose way is cut for so long, or up to twice as long, is given up by who sends. */
const givenUpMs = 4000
const brokersMax = 16
const lengthBytes = 4
/** Stands for the broker at an address that no machine has. */
const nobody = 0

/** How bad the network is, from now on. */
export interface Weather {
  /** Shortest time that a frame takes. */
  latencyMs: number
  /** Chance of a frame to be lost, to come twice, and to come late, behind others that were sent after it. */
  loses: number
  doubles: number
  delays: number
}

/** A broker as the others reach it: at host `b<number>`. */
interface Listening {
  readonly incarnation: Incarnation
  readonly accept: (connection: FrameConnection) => FrameHandler
}

export class PeerNetwork {
  readonly world: World
  readonly random: RandomSource
  readonly weather: Weather
  readonly arena = new Arena()
  /** Without this, a name leads to its broker with no lookup. */
  names: Names | undefined
  /** The brokers whose bulk connections, old and new, lose every frame. */
  readonly withoutBulk = new Set<number>()
  /** For each broker, the time that a frame from or to it takes longer than the weather says. */
  readonly distancesMs = Array<number>(brokersMax).fill(0)
  readonly #cut = new Map<number, number>()
  /** What waits for a cut way to be mended, in order. */
  readonly #waiting = new Map<number, Array<() => void>>()
  /** By broker, one for each thread that listens. */
  readonly #listening = new Map<number, readonly Listening[]>()
  readonly #open = new Set<Line>()

  constructor (world: World, weather: Weather) {
    this.world = world
    this.random = world.random('peer-network')
    this.weather = weather
  }

  transport (incarnation: Incarnation): Transport {
    return {
      listen: async (at, accept) => this.#listen(incarnation, at, accept),
      connect: (to, handler) => new Line(this, incarnation, numberOf(to, this.names), handler).dialer
    }
  }

  /** From now on nothing gets from one broker to the other. Cuts add up: each is to be mended. */
  cut (from: number, to: number): void {
    const way = from * brokersMax + to
    this.#cut.set(way, (this.#cut.get(way) ?? 0) + 1)
  }

  mend (from: number, to: number): void {
    const way = from * brokersMax + to
    const left = (this.#cut.get(way) ?? 0) - 1
    if (left > 0) {
      this.#cut.set(way, left)
      return
    }
    this.#cut.delete(way)
    const waiting = this.#waiting.get(way) ?? []
    this.#waiting.delete(way)
    for (const goOn of waiting) goOn()
  }

  /** Makes the present bulk connection from one broker to another lose every frame, without an error. */
  silenceBulk (from: number, to: number): void {
    for (const line of this.#open) line.isSilenced ||= line.dialer.incarnation.broker === from && line.to === to
  }

  /** Calls back once the way is whole. */
  whenMended (from: number, to: number, goOn: () => void): void {
    const way = from * brokersMax + to
    const waiting = this.#waiting.get(way)
    if (waiting === undefined) this.#waiting.set(way, [goOn])
    else waiting.push(goOn)
  }

  isCut (from: number, to: number): boolean {
    return this.#cut.size > 0 && this.#cut.has(from * brokersMax + to)
  }

  /** Returns any of the broker's threads that listen. */
  listeningAt (broker: number): Listening | undefined {
    const all = this.#listening.get(broker) ?? []
    const listening = all[all.length > 1 ? Math.floor(this.random.next() * all.length) : 0]
    return listening?.incarnation.alive === true ? listening : undefined
  }

  add (line: Line): void {
    this.#open.add(line)
  }

  forget (line: Line): void {
    this.#open.delete(line)
  }

  /** @param isAnnounced  the other side's kernel hears of it; else it finds out by writing to somebody new */
  incarnationEnded (incarnation: Incarnation, isAnnounced: boolean): void {
    this.#listening.delete(incarnation.broker)
    for (const line of this.#open) line.incarnationEnded(incarnation, isAnnounced)
  }

  #listen (
    incarnation: Incarnation,
    at: ListenAt,
    accept: (connection: FrameConnection) => FrameHandler
  ): TransportListener {
    const listening = { incarnation, accept }
    const others = (): Listening[] => this.#listening.get(incarnation.broker)?.filter(one => one !== listening) ?? []
    if (!at.reusePort && this.listeningAt(incarnation.broker) !== undefined) {
      throw Object.assign(new Error(`EADDRINUSE: b${incarnation.broker}:${at.port}`), { code: 'EADDRINUSE' })
    }
    this.#listening.set(incarnation.broker, [...others(), listening])
    return {
      port: at.port,
      close: async () => {
        this.#listening.set(incarnation.broker, others())
      }
    }
  }
}

function numberOf ({ host, addresses }: Destination, names: Names | undefined): number {
  return names === undefined ? Number(host.slice(1)) : names.brokerAt(addresses![0]!) ?? nobody
}

/** One connection: its two ends. */
class Line {
  readonly net: PeerNetwork
  readonly dialer: End
  readonly to: number
  acceptor: End | undefined
  isSilenced = false
  /** Undefined until the first frame. */
  #isBulk: boolean | undefined

  constructor (net: PeerNetwork, incarnation: Incarnation, to: number, handler: FrameHandler) {
    this.net = net
    this.to = to
    this.dialer = new End(this, incarnation, to, handler)
    net.add(this)
    net.world.plan(this.latency(), 'peer-connect', undefined, () => this.#connect())
  }

  latency (): number {
    const { weather, random, distancesMs } = this.net
    const distanceMs = Math.max(distancesMs[this.dialer.incarnation.broker]!, distancesMs[this.to]!)
    return weather.latencyMs * (1 + random.next()) + distanceMs
  }

  /** Whether these frames vanish, because this is a bulk connection with a fault. */
  swallows (frames: Uint8Array): boolean {
    if (this.#isBulk === undefined) {
      const reader = new Reader(frames.subarray(lengthBytes))
      this.#isBulk = readHeader(reader).key === FrameKey.hello && readHello(reader)?.purpose === Purpose.bulk
    }
    const { withoutBulk } = this.net
    return this.#isBulk &&
      (this.isSilenced || withoutBulk.has(this.to) || withoutBulk.has(this.dialer.incarnation.broker))
  }

  #connect (): void {
    const { net, dialer, to } = this
    const from = dialer.incarnation.broker
    if (dialer.closed || !dialer.incarnation.alive) return net.forget(this)
    // Silence: whoever dials gives up by itself.
    if (to === nobody || net.isCut(from, to) || net.isCut(to, from)) return
    const listening = net.listeningAt(to)
    if (listening === undefined) {
      net.forget(this)
      return dialer.lose({ text: 'ECONNREFUSED', refused: true, malformed: false })
    }
    dialer.handler!.reached?.()
    net.world.plan(0, 'peer-accept', listening.incarnation, () => {
      const acceptor = this.acceptor = new End(this, listening.incarnation, from, undefined)
      acceptor.handler = listening.accept(acceptor)
      net.world.plan(this.latency(), 'peer-opened', dialer.incarnation, () => {
        if (!dialer.closed) dialer.handler!.opened()
      })
    })
  }

  otherOf (end: End): End | undefined {
    return end === this.dialer ? this.acceptor : this.dialer
  }

  /** One end is gone: the other one hears of it when its kernel does, behind what was sent before. */
  ended (end: End): void {
    this.net.forget(this)
    this.#tell(this.otherOf(end), end.incarnation.broker, end.leavesMs)
  }

  #tell (other: End | undefined, from: number, delayMs: number): void {
    if (other === undefined) return
    this.net.world.plan(delayMs + this.latency(), 'peer-closed', undefined, () => {
      if (other.closed) return
      const to = other.incarnation.broker
      if (this.net.isCut(from, to)) this.net.whenMended(from, to, () => this.#tell(other, from, 0))
      else other.lose({ text: 'closed by the other side', refused: false, malformed: false })
    })
  }

  incarnationEnded (incarnation: Incarnation, isAnnounced: boolean): void {
    for (const end of [this.dialer, this.acceptor]) {
      if (end === undefined || end.incarnation !== incarnation || end.closed) continue
      end.closed = true
      if (isAnnounced) this.ended(end)
    }
  }
}

class End implements FrameConnection {
  readonly unsentBytes = 0
  frameBytesMax = Infinity
  closed = false
  handler: FrameHandler | undefined
  readonly remote: string
  readonly incarnation: Incarnation
  readonly #line: Line
  /** Number of the broker on the other side. */
  readonly #other: number
  #lastAtMs = 0
  /** Since when its frames have waited for a cut way. */
  #stuckAt: number | undefined

  constructor (line: Line, incarnation: Incarnation, other: number, handler: FrameHandler | undefined) {
    this.#line = line
    this.incarnation = incarnation
    this.#other = other
    this.handler = handler
    this.remote = `b${other}`
  }

  /** How long until the last that was sent arrives. */
  get leavesMs (): number {
    return Math.max(0, this.#lastAtMs - this.#line.net.world.nowMs)
  }

  write (pieces: readonly Uint8Array[]): boolean {
    if (this.closed) return false
    // The sender's memory is free again when this returns.
    const { net } = this.#line
    const bytes = net.arena.copy(pieces)
    if (this.#line.swallows(bytes)) return true
    const { loses, doubles, delays } = net.weather
    if (loses + doubles + delays === 0) this.#send(bytes)
    else this.#sendEach(bytes)
    return true
  }

  /** Frame by frame: what happens to one need not happen to the next. */
  #sendEach (bytes: Uint8Array): void {
    const { net } = this.#line
    const { loses, doubles, delays } = net.weather
    for (let at = 0; at < bytes.length;) {
      const end = frameEnd(bytes, at)
      const frame = bytes.subarray(at, end)
      at = end
      const random = net.random.next()
      if (random < loses) continue
      if (random < loses + doubles) this.#send(frame)
      if (random > 1 - delays) this.#plan(frame, this.#line.latency() * (1 + 20 * net.random.next()))
      else this.#send(frame)
    }
  }

  /** In order behind what was sent before. */
  #send (frames: Uint8Array): void {
    const { nowMs } = this.#line.net.world
    this.#lastAtMs = Math.max(this.#lastAtMs, nowMs + this.#line.latency())
    this.#plan(frames, this.#lastAtMs - nowMs)
  }

  #plan (frames: Uint8Array, delayMs: number): void {
    const other = this.#line.otherOf(this)
    // To a process that is gone, its machine may have something to say.
    this.#line.net.world.plan(
      delayMs,
      'frames',
      other?.incarnation.alive === true ? other.incarnation : undefined,
      () => this.#arrive(frames)
    )
  }

  #arrive (frames: Uint8Array): void {
    const other = this.#line.otherOf(this)
    if (other === undefined) return
    const { net } = this.#line
    if (net.isCut(this.incarnation.broker, this.#other)) return this.#stuck(frames)
    if (other.closed) return this.#unknown()
    this.#stuckAt = undefined
    for (let at = 0; at < frames.length && !other.closed;) {
      const end = frameEnd(frames, at)
      if (end - at - lengthBytes > other.frameBytesMax) return other.destroy('a frame that is too large')
      other.handler!.frame(frames, at + lengthBytes, end)
      at = end
    }
  }

  /**
   * A machine that was away knows nothing of this connection: it says so (RFC 9293, 3.10.7.1) as soon as it is there
   * again and is sent something.
   */
  #unknown (): void {
    const { net } = this.#line
    if (net.listeningAt(this.#other) === undefined) return
    net.world.plan(this.#line.latency(), 'peer-reset', undefined, () => {
      if (!net.isCut(this.#other, this.incarnation.broker)) {
        this.lose({ text: 'ECONNRESET', refused: false, malformed: false })
      }
    })
  }

  /**
   * It waits, as TCP sends again and again; in the end the sender loses patience, unless the way is whole before that.
   */
  #stuck (frames: Uint8Array): void {
    const { net } = this.#line
    net.whenMended(this.incarnation.broker, this.#other, () => {
      if (!this.closed) this.#send(frames)
    })
    if (this.#stuckAt !== undefined) return
    const stuckAt = this.#stuckAt = net.world.now
    net.world.plan(givenUpMs * (1 + net.random.next()), 'peer-patience', undefined, () => {
      if (this.#stuckAt !== stuckAt || this.closed) return
      this.lose({ text: 'ETIMEDOUT', refused: false, malformed: false })
      this.#line.ended(this)
    })
  }

  end (reason: string): void {
    this.destroy(reason)
  }

  destroy (reason: string): void {
    if (this.closed) return
    this.lose({ text: reason, refused: false, malformed: false })
    this.#line.ended(this)
  }

  /** Its own side is told. */
  lose (why: CloseReason): void {
    if (this.closed) return
    this.closed = true
    this.#line.net.world.plan(0, 'peer-lost', this.incarnation, () => this.handler?.closed(why))
  }
}

function frameEnd (bytes: Uint8Array, at: number): number {
  return at + lengthBytes + ((bytes[at]! << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!)
}
