/**
 * The calls that a broker without a cluster makes and serves on the Raft port: it sends and responds to `discover`, and
 * sends `join` to a member. Each request has its own connection. The caller must validate the responses.
 */
import { formatAddress, type HostPort } from '../../base/address.ts'
import type { ResolveHost } from '../../base/destination.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { decodeUntrusted } from '../../base/encoding/msgpack.ts'
import { ProtocolError } from '../../protocol/protocol-error.ts'
import { Reader } from '../../protocol/reader.ts'
import type { Scheduler } from '../../runtime/actors/scheduler.ts'
import { RateLimitedLogger } from '../rate-limited-logger.ts'
import {
  responseBytesMax,
  FrameKey,
  headerBytes,
  openingBytesMax,
  packedFrame,
  readHeader,
  readRejection,
  RejectReason,
  rejectReasonNames
} from './frames.ts'
import { Reception } from './reception.ts'
import type { CloseReason, FrameConnection, FrameHandler, Transport } from './transport.ts'

const connectionsMax = 256
const sweepMs = 1000

export interface PeerCallsOptions {
  readonly transport: Transport
  /** Absent if the transport needs no IP addresses. */
  readonly resolveHost?: ResolveHost | undefined
  readonly scheduler: Scheduler
  readonly logger: Logger
}

export class PeerCalls {
  readonly resolveHost: ResolveHost | undefined
  readonly #options: PeerCallsOptions

  constructor (options: PeerCallsOptions) {
    this.#options = options
    this.resolveHost = options.resolveHost
  }

  /** Requests the identity of the broker at `to`. @throws if there is no response in time; the message says why */
  async discover (to: HostPort, timeoutMs: number, onReached?: () => void): Promise<unknown> {
    return await this.#call(to, packedFrame(FrameKey.discover, 1, undefined), FrameKey.discovered, timeoutMs, onReached)
  }

  /**
   * Asks to join the cluster, through the member at `to`.
   * @throws as {@link discover}, and also if the request is too large
   */
  async join (to: HostPort, request: object, timeoutMs: number): Promise<unknown> {
    const frame = packedFrame(FrameKey.join, 1, request)
    if (frame.length > openingBytesMax) {
      throw new Error(`a request of ${frame.length} bytes, at most ${openingBytesMax} are allowed`)
    }
    return await this.#call(to, frame, FrameKey.joined, timeoutMs)
  }

  /**
   * Listens and serves only `discover`. Everything else is rejected as not available yet.
   * @throws the system's error if the port cannot be bound
   */
  async listen (
    at: HostPort,
    discovered: () => object,
    sought: (clusterId: string) => void = () => {}
  ): Promise<{ readonly port: number, close: () => Promise<void> }> {
    const { transport, scheduler, logger } = this.#options
    const warnings = new RateLimitedLogger(logger)
    const reception = new Reception(
      {
        identity: undefined,
        get now () {
          return scheduler.clock.monotonicMs()
        },
        discovered,
        join: (from, correlation) =>
          from.reject(correlation, RejectReason.unavailable, 'the receiving broker belongs to no cluster yet'),
        welcomed: () => {},
        sought,
        received: () => {},
        counted: () => {},
        traffic: () => {},
        warn: (kind, fields, text) => warnings.warn(String(kind), scheduler.clock.monotonicMs(), fields, text)
      },
      { connectionsMax, frameBytesMax: openingBytesMax }
    )
    const listener = await transport.listen({ ...at, reusePort: false }, connection => reception.accept(connection))
    let stop = scheduler.later(sweepMs, function sweep () {
      reception.sweep()
      stop = scheduler.later(sweepMs, sweep)
    })
    return {
      port: listener.port,
      close: async () => {
        stop()
        reception.close()
        await listener.close()
      }
    }
  }

  async #call (
    to: HostPort,
    request: Uint8Array,
    responseKey: number,
    timeoutMs: number,
    onReached = () => {}
  ): Promise<unknown> {
    const { transport, scheduler } = this.#options
    return await new Promise((resolve, reject) => {
      const call: Call = new Call(
        request,
        responseKey,
        onReached,
        resolve,
        reason => reject(new Error(`${formatAddress(to)}: ${reason}`))
      )
      const connect = (addresses?: readonly string[]): void =>
        call.connect(handler => transport.connect({ ...to, addresses }, handler))
      // The timeout includes the lookup, so that DNS cannot hold up a start. A late result serves the next call.
      if (this.resolveHost === undefined) connect()
      else this.resolveHost(to.host, timeoutMs).then(connect).catch((error: Error) => call.fail(error.message))
      call.limit(scheduler, timeoutMs)
    })
  }
}

/** One request with its connection and its outcome. */
class Call implements FrameHandler {
  readonly reached: () => void
  readonly #request: Uint8Array
  readonly #responseKey: number
  readonly #resolve: (response: unknown) => void
  readonly #reject: (reason: string) => void
  #connection: FrameConnection | undefined
  #cancel!: () => void
  #settled = false

  constructor (
    request: Uint8Array,
    responseKey: number,
    reached: () => void,
    resolve: (response: unknown) => void,
    reject: (reason: string) => void
  ) {
    this.#request = request
    this.#responseKey = responseKey
    this.reached = reached
    this.#resolve = resolve
    this.#reject = reject
  }

  connect (connect: (handler: FrameHandler) => FrameConnection): void {
    if (this.#settled) return
    this.#connection = connect(this)
    this.#connection.frameBytesMax = responseBytesMax
  }

  limit (scheduler: Scheduler, timeoutMs: number): void {
    this.#cancel = scheduler.later(timeoutMs, () => {
      this.fail(`no response ${this.#connection === undefined ? 'from DNS ' : ''}within ${timeoutMs} ms`)
    })
  }

  opened (): void {
    if (!this.#settled) this.#connection!.write([this.#request])
  }

  taken (): void {}

  frame (bytes: Uint8Array, start: number, end: number): void {
    if (this.#settled) return
    try {
      const reader = new Reader(bytes, start, end)
      const { key } = readHeader(reader)
      if (key === FrameKey.rejected) {
        const { code, reason } = readRejection(reader)
        this.fail(`rejected (${rejectReasonNames[code] ?? code}): ${reason}`)
        return
      }
      const body = key === this.#responseKey ? decodeUntrusted(bytes.subarray(start + headerBytes, end)) : undefined
      if (body === undefined) throw new ProtocolError(`key ${key}, ${end - start - headerBytes} bytes`)
      this.#settle()
      this.#resolve(body)
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error
      this.fail(`malformed response: ${error.message}`)
    }
  }

  closed ({ text }: CloseReason): void {
    this.fail(text)
  }

  fail (reason: string): void {
    if (this.#settled) return
    this.#settle()
    this.#reject(reason)
  }

  #settle (): void {
    this.#settled = true
    this.#cancel()
    this.#connection?.destroy('the call has ended')
  }
}
