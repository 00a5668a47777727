/**
 * One connection to a broker. The broker responds to requests in the order in which they were sent.
 *
 * Two time limits apply, and one timer watches both. Writes by the client extend neither.
 * - A broker that sends nothing for `silenceMs` while a response is due may be frozen, so the connection is closed.
 * - A request fails after its own `timeoutMs`, unless its response has begun to arrive. The connection stays open.
 */
import { connect, type Socket } from 'node:net'
import { formatAddress, type HostPort } from '../../base/address.ts'
import { systemClock } from '../../base/clock.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import { lengthBytes, readResponse, writeRequest } from '../../protocol/client-frame.ts'
import { Reader } from '../../protocol/reader.ts'
import { Writer } from '../../protocol/writer.ts'
import { ClosedError, ConnectionError } from '../errors/connection-error.ts'
import { startDeadline } from '../deadlines.ts'
import { connectionClosed, connectionOpened } from '../tracing/diagnostics.ts'

/** No broker sends a larger response. The first bytes of an HTTP response, read as a length, exceed this limit. */
const responseBytesMax = 2 ** 30
/** The maximum number of array elements in a response. It suffices for all replicas of a large cluster. */
const responseElementsMax = 2 ** 24
const writerBytes = 1024
/** TCP keep-alive probes keep an idle connection in the tables of firewalls and NATs, and detect a dead peer. */
const keepAliveMs = 60_000
export const defaultClientId = 'ringmq'

export interface ConnectionOptions {
  /** The longest time that the broker may be silent while connecting or while a response is due; 0 means no limit. */
  readonly silenceMs: number
  /** The longest wait for the response to one request; by default only `silenceMs` limits it. */
  readonly timeoutMs?: number | undefined
  /** The broker's node id, if the address came from cluster metadata. */
  readonly node?: number | undefined
  readonly clientId?: string | undefined
}

interface Waiting {
  readonly correlationId: number
  readonly read: (reader: Reader) => { readonly correlationId: number, readonly response: unknown }
  readonly resolve: (response: any) => void
  readonly reject: (error: Error) => void
  /**
   * When the request times out, or Infinity once it has. A request that timed out stays in the queue, because its
   * response may still arrive.
   */
  deadlineMs: number
}

export class Connection {
  readonly address: HostPort
  readonly #node: number | undefined
  readonly #clientId: string
  readonly #silenceMs: number
  readonly #timeoutMs: number
  readonly #socket: Socket
  #writer = new Writer(writerBytes)
  /** The requests in flight, oldest first. Callers bound their number by waiting for responses before sending more. */
  readonly #waiting: Waiting[] = []
  #correlationId = 0
  /** The chunks of a partially received response. */
  #chunks: Buffer[] = []
  #chunkBytes = 0
  #failure: Error | undefined
  /** The number of one-way requests that have not been handed to the operating system yet. */
  #unwritten = 0
  /** When the client last heard from the broker, or began to wait for it. */
  #silentSinceMs = systemClock.monotonicMs()
  #checkAtMs = Infinity
  #cancelCheck: (() => void) | undefined

  readonly #opened = Promise.withResolvers<this>()

  /** Starts to connect. The caller need not wait for the connection before sending requests. */
  constructor (address: HostPort, { silenceMs, timeoutMs = Infinity, node, clientId }: ConnectionOptions) {
    this.address = address
    this.#node = node
    this.#clientId = clientId ?? defaultClientId
    this.#silenceMs = silenceMs === 0 ? Infinity : silenceMs
    this.#timeoutMs = timeoutMs
    this.#opened.promise.catch(() => {}) // callers of opened() get the error
    this.#socket = connect({ host: address.host, port: address.port, noDelay: true })
      .setKeepAlive(true, keepAliveMs)
      .on('connect', () => {
        this.#silentSinceMs = systemClock.monotonicMs()
        this.#opened.resolve(this)
        if (connectionOpened.hasSubscribers) connectionOpened.publish({ address: formatAddress(address) })
      })
      .on('data', chunk => this.#onData(chunk as Buffer))
      .on('error', (error: NodeJS.ErrnoException) => this.#break(error.code ?? error.message, error))
      .on('close', () => this.#break('ENDED'))
    this.#checkAt(this.#silentSinceMs + this.#silenceMs)
  }

  /** Resolves when the broker has accepted the connection. @throws ConnectionError */
  opened (): Promise<this> {
    return this.#opened.promise
  }

  get isOpen (): boolean {
    return this.#failure === undefined
  }

  /**
   * @param version  must be supported by the broker, which otherwise closes the connection
   * @throws RangeError  the request cannot be encoded; nothing was sent
   */
  async request<A extends AnyApi> (api: A, version: number, request: RequestToWrite<A>): Promise<ResponseToRead<A>> {
    return await new Promise((resolve, reject) => {
      if (this.#failure !== undefined) return reject(this.#failure)
      const correlationId = this.#send(api, version, request)
      const deadlineMs = this.#beginToWait()
      this.#waiting.push({
        correlationId,
        read: reader => readResponse(reader, api, version),
        resolve,
        reject,
        deadlineMs
      })
    })
  }

  /**
   * Sends a request that gets no response. It resolves when the operating system has copied the request, so the caller
   * can then reuse its buffers.
   */
  async tell<A extends AnyApi> (api: A, version: number, request: RequestToWrite<A>): Promise<void> {
    await new Promise<void>((resolve, reject) => {
      if (this.#failure !== undefined) return reject(this.#failure)
      this.#send(api, version, request, error => {
        this.#unwritten--
        if (this.#waiting.length === 0) this.#silentSinceMs = systemClock.monotonicMs()
        if (error != null) this.#break((error as NodeJS.ErrnoException).code ?? error.message, error)
        // A socket that is destroyed in the middle of a write reports no error for it.
        if (this.#failure === undefined) resolve()
        else reject(this.#failure)
      })
      this.#beginToWait()
      this.#unwritten++
    })
  }

  close (): void {
    this.#fail(new ClosedError())
  }

  get #isWaiting (): boolean {
    return this.#waiting.length > 0 || this.#unwritten > 0 || this.#socket.connecting
  }

  /** Returns the deadline of a request that is sent now. */
  #beginToWait (): number {
    const nowMs = systemClock.monotonicMs()
    if (!this.#isWaiting) this.#silentSinceMs = nowMs
    this.#checkAt(Math.min(this.#silentSinceMs + this.#silenceMs, nowMs + this.#timeoutMs))
    return nowMs + this.#timeoutMs
  }

  /**
   * Schedules a timeout check. Responses do not cancel the timer, so a busy connection sets one every few seconds
   * rather than one per request.
   */
  #checkAt (atMs: number): void {
    if (atMs >= this.#checkAtMs) return
    this.#cancelCheck?.()
    this.#checkAtMs = atMs
    this.#cancelCheck = startDeadline(atMs, () => this.#check(atMs))
  }

  /**
   * Enforces the timeouts that had expired by `atMs`, the time for which this check was scheduled. A timeout that
   * expired since then gets its own timer, which grants extra time if the event loop was blocked.
   */
  #check (atMs: number): void {
    this.#checkAtMs = Infinity
    if (!this.#isWaiting) return
    let nextMs = this.#silentSinceMs + this.#silenceMs
    if (nextMs <= atMs) return this.#break('TIMEOUT')
    // A large response on a slow link may take longer, as long as its bytes keep coming.
    const arriving = this.#chunkBytes > 0 ? this.#waiting[0] : undefined
    for (const waiting of this.#waiting) {
      if (waiting === arriving) continue
      if (waiting.deadlineMs <= atMs) {
        waiting.deadlineMs = Infinity
        waiting.reject(new ConnectionError(this.address, 'TIMEOUT', { node: this.#node }))
      }
      nextMs = Math.min(nextMs, waiting.deadlineMs)
    }
    this.#checkAt(nextMs)
  }

  #send<A extends AnyApi> (
    api: A,
    version: number,
    request: RequestToWrite<A>,
    written?: (error?: Error | null) => void
  ): number {
    const correlationId = this.#correlationId = (this.#correlationId + 1) & 0x7fffffff
    try {
      writeRequest(this.#writer, api, version, { correlationId, clientId: this.#clientId }, request)
    } catch (error) {
      this.#writer = new Writer(writerBytes) // the old writer holds a partial request
      throw error
    }
    const parts = this.#writer.finish()
    this.#socket.cork()
    for (const [i, part] of parts.entries()) this.#socket.write(part, i === parts.length - 1 ? written : undefined)
    this.#socket.uncork()
    return correlationId
  }

  #onData (chunk: Buffer): void {
    this.#silentSinceMs = systemClock.monotonicMs()
    this.#chunks.push(chunk)
    this.#chunkBytes += chunk.length
    while (this.#failure === undefined) {
      const frameBytes = this.#frameBytes()
      if (this.#chunkBytes < frameBytes) return
      // A response that arrived in several chunks is copied once, into one buffer. Its byte strings are views of that
      // buffer.
      const bytes = this.#joined()
      const waiting = this.#waiting.shift()
      try {
        if (waiting === undefined) throw new Error('received a response with no request in flight')
        const { correlationId, response } = waiting.read(
          new Reader(bytes, lengthBytes, frameBytes, responseElementsMax)
        )
        if (correlationId !== waiting.correlationId) throw new Error('the response has the wrong correlation id')
        waiting.resolve(response)
      } catch (error) {
        this.#break('GARBLED', error)
        waiting?.reject(this.#failure!)
      }
      this.#chunks = bytes.length === frameBytes ? [] : [bytes.subarray(frameBytes)]
      this.#chunkBytes -= frameBytes
    }
  }

  /**
   * Returns the size of the next response including its length field, or the size of that field while the field is
   * incomplete.
   */
  #frameBytes (): number {
    if (this.#chunkBytes < lengthBytes) return lengthBytes
    if (this.#chunks[0]!.length < lengthBytes) this.#joined()
    const length = this.#chunks[0]!.readUInt32BE(0)
    if (length <= responseBytesMax) return lengthBytes + length
    this.#break('GARBLED')
    return Infinity
  }

  #joined (): Buffer {
    if (this.#chunks.length > 1) this.#chunks = [Buffer.concat(this.#chunks, this.#chunkBytes)]
    return this.#chunks[0]!
  }

  #break (code: string, cause?: unknown): void {
    this.#fail(new ConnectionError(this.address, code, { node: this.#node, cause }))
  }

  #fail (failure: Error): void {
    if (this.#failure !== undefined) return
    this.#failure = failure
    this.#opened.reject(failure)
    this.#cancelCheck?.()
    this.#socket.destroy()
    this.#chunks = []
    for (const { reject } of this.#waiting.splice(0)) reject(failure)
    if (connectionClosed.hasSubscribers) {
      connectionClosed.publish({
        address: formatAddress(this.address),
        error: failure instanceof ClosedError ? undefined : failure
      })
    }
  }
}
