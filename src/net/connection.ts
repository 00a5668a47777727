/**
 * One client connection. It passes the requests that a {@link FrameCutter} finds in the byte stream to its owner, and
 * writes the responses in request order. It stops reading while the owner cannot accept a request, or the client does
 * not read its responses.
 */
import type net from 'node:net'
import { isLoopback } from '../base/address.ts'
import { assert } from '../base/assert.ts'
import { emptyList } from '../base/collections/empty-list.ts'
import { isUint8Array } from '../base/host/realms.ts'
import { type Channel, channelOf, type ClientSocket, type ClientSockets, isTcpSocket } from './client-socket.ts'
import { nodeSockets } from './node-sockets.ts'
import { type FileRange, FileSocket } from './file-socket.ts'
import { type CutterOwner, type FrameResult, FrameCutter } from './frame-cutter.ts'
import type { FrameMemory } from './frame-pool.ts'
import { GatedInput } from './input-gate.ts'
import { ResponseAccount } from './responses/response-account.ts'
import type { ResponseMemory } from './responses/response-memory.ts'
import { descriptorOf, partlySentBytes } from './socket-internals.ts'
import type { WriteJoiner } from './write-joiner.ts'

/**
 * A partial frame holds memory that other connections may be waiting for. It gets a grace period of a minute, because a
 * lost packet can cost half a minute. After that, the frame must arrive at the rate of the slowest usable network link,
 * or the connection is closed.
 */
const frameGraceMs = 60_000
const frameBytesPerSecondMin = 16 * 1024

/** How long a client has to read the remaining responses after the broker has ended the connection. */
const lingerMs = 5000

/**
 * If a response stays unsent for this long, reading pauses until it is sent. Otherwise a client that sends but never
 * reads would escape the idle timeout, while its responses hold memory or keep deleted files on the disk.
 */
export const unsentMsMax = 60_000

const nothing = new Uint8Array(0)

/** The owner of memory that is lent to a connection for writing. */
export interface Lender {
  /** Called once, when the bytes have been sent or never will be. */
  release(): void
}

/** The reader of a protocol other than Kafka's. It gets the bytes as they arrive, without framing. */
export interface Receiver {
  /** Handles bytes from the socket. `chunk` is valid only during the call. */
  receive(chunk: Uint8Array): void
  /**
   * Whether reading must pause. If this is absent, the receiver never pauses. The connection checks it after each read
   * and in {@link Connection.resume}, which a receiver calls whenever it has handled input outside a read.
   */
  readonly waits?: boolean
}

/**
 * A receiver that handles a connection from its first byte, as for beanstalkd, instead of taking it over later. Its
 * client may half-close the connection and still wait for responses.
 */
export interface FirstReceiver extends Receiver {
  /** Called when the client has sent its last byte. */
  ended(): void
}

/** Handles the events of a connection. Without `handleFrame` and `handleHttp`, the connection needs a receiver. */
export interface ConnectionOwner {
  /**
   * Whether the client is over its quota, so that no new frame is read until {@link Connection.resume}. If the frame
   * were read and then delayed, it would hold memory that other clients need.
   */
  readonly isThrottled?: boolean
  /**
   * Handles one request frame, `bytes[start..end)` without its length prefix. The bytes are valid until this returns.
   * @returns false if the owner cannot accept the frame now. The connection keeps the frame, stops reading, and offers
   *   the frame again after {@link Connection.resume}.
   */
  handleFrame?(connection: Connection, bytes: Uint8Array, start: number, end: number): boolean
  /** Called when the stream begins with HTTP instead of a Kafka frame. `first` is valid only during the call. */
  handleHttp?(connection: Connection, first: Uint8Array): void
  /** Called once, whichever side closed the connection. */
  handleClosed(connection: Connection): void
  /**
   * Called for each queued write: the owner must call {@link Connection.flush} at the end of this event loop turn. An
   * owner that only uses {@link Connection.send} can omit this.
   */
  handleDirty?(connection: Connection): void
  /** Called when memory is short, and responses have long been held up by a request that waits. */
  hurry?(): void
}

export interface ConnectionLimits {
  /** The maximum frame size, without the length prefix. A larger frame closes the connection. */
  readonly requestBytesMax: number
  /** Reading pauses while more response bytes than this are unsent. */
  readonly unsentBytesMax: number
}

export class Connection implements CutterOwner {
  readonly id: number
  readonly remote: string
  readonly channel: Channel
  /** Counts the memory of the responses. Undefined if nothing bounds it across connections. */
  readonly account: ResponseAccount | undefined
  /** The monotonic time at which the periodic check for idle connections last saw traffic in either direction. */
  lastActiveMs = 0
  closed = false
  /** Why the connection was closed, for the log line; undefined while open or when the client left. */
  closeReason: string | undefined
  /** Called after the owner's `handleClosed`. */
  onClosed: (() => void) | undefined

  readonly #sockets: ClientSockets
  /** The client's socket. It is wrapped in a {@link FileSocket} when data is first sent straight from a file. */
  #socket: ClientSocket
  /** Node's plain TCP socket, for direct writes to its descriptor; undefined if the connection uses TLS. */
  readonly #tcp: net.Socket | undefined
  readonly #owner: ConnectionOwner
  readonly #limits: ConnectionLimits
  readonly #pool: FrameMemory
  readonly #cutter: FrameCutter
  readonly #joiner: WriteJoiner
  readonly #input = new GatedInput(this)
  /** Whether the gate knows the current frame. Asking twice could cost the frame a turn that its owner has given it. */
  #isAnnounced = false

  /** How long the current frame has been arriving; -1 until {@link isFrameLate} first checks this frame. */
  #frameMs = -1
  #paused = false
  #speaksKafka = false
  #receiver: Receiver | undefined

  /** The traffic since the last {@link takeTraffic}. */
  #bytesRead = 0
  #bytesWritten = 0
  readonly #out: Array<Uint8Array | FileRange> = []
  /** The bytes in `#out` that are sent from files. */
  #rangeBytes = 0
  #totalWritten = 0
  /** The thread sends socket writes in batches. This is the number of the batch with this socket's last write, or 0. */
  #batchNumber = 0
  #lenders: Lender[] = []
  /** Above 0 while reading is paused because the unsent responses are too large or too old. Each cause adds 1. */
  #drains = 0
  #isOverLimit = false
  /** Whether the connection is ending: queued bytes are still sent, but nothing more is read or queued. */
  #ending = false
  /** Whether frames are being passed to the owner. A {@link resume} during that time is deferred until the end. */
  #consuming = false
  #resumeWanted = false

  constructor (options: {
    id: number
    handle: unknown
    remote: string
    owner: ConnectionOwner
    limits: ConnectionLimits
    shared: Uint8Array
    pool: FrameMemory
    joiner: WriteJoiner
    receiver?: FirstReceiver
    responses?: ResponseMemory | undefined
    /** Defaults to Node's sockets. */
    sockets?: ClientSockets | undefined
  }) {
    this.id = options.id
    this.remote = options.remote
    this.channel = channelOf(options.handle)
    this.account = options.responses && new ResponseAccount(options.responses, this)
    this.#owner = options.owner
    this.#limits = options.limits
    this.#pool = options.pool
    this.#cutter = new FrameCutter({
      shared: options.shared,
      pool: options.pool,
      owner: this,
      frameBytesMin: 0,
      frameBytesMax: options.limits.requestBytesMax,
      trustsLengths: true
    })
    this.#joiner = options.joiner
    this.#sockets = options.sockets ?? nodeSockets
    const { receiver } = options
    this.#receiver = receiver
    this.#socket = this.#sockets.open(options.handle, {
      buffer: () => this.#cutter.buffer,
      callback: (count, buffer) => this.#handleRead(count, buffer),
      dueBytes: () => this.#cutter.dueBytes
    }, receiver === undefined ? undefined : () => receiver.ended())
    if (this.account !== undefined && this.channel.isTls) this.#socket.chargeTo?.(this.account)
    this.#tcp = isTcpSocket(this.#socket) ? this.#socket : undefined
    this.#socket.on('error', error => {
      this.closeReason ??= (error as NodeJS.ErrnoException).code ?? error.message
    })
    this.#socket.on('close', () => this.#handleClose())
    this.#socket.resume()
  }

  /** Whether {@link write} can send data straight from a file. False with TLS, because the data must be encrypted. */
  get sendsFiles (): boolean {
    return this.#tcp !== undefined
  }

  get sentBytes (): number {
    return this.#totalWritten - this.#socket.writableLength + (this.#tcp === undefined ? 0 : partlySentBytes(this.#tcp))
  }

  hurry (): void {
    this.#owner.hurry?.()
  }

  /** Queues bytes for the next {@link flush}. The bytes must not change until they have been sent. */
  write (bytes: Uint8Array | FileRange): void {
    if (this.closed || this.#ending) return
    if (!isUint8Array(bytes)) this.#rangeBytes += bytes.length
    this.#out.push(bytes)
    this.#owner.handleDirty!(this)
  }

  /** Releases a borrowed buffer through `lender` once the bytes of the next {@link flush} are sent or dropped. */
  lend (lender: Lender): void {
    if (this.closed) lender.release()
    else this.#lenders.push(lender)
  }

  /**
   * Writes all queued bytes to the socket.
   * @returns true if the kernel or the thread's shared write batch took all bytes, so their memory can be reused
   */
  flush (): boolean {
    // The cast is safe: a queue that contains file ranges is written by #writeWithRanges, which does not use `out`.
    const out = this.#out as Uint8Array[]
    if (!this.#canWrite() || out.length === 0) {
      out.length = 0
      this.#releaseAll()
      return true
    }
    let bytes = 0
    for (let i = 0; i < out.length; i++) bytes += out[i]!.length
    this.#bytesWritten += bytes
    this.#totalWritten += bytes
    const memoryBytes = bytes - this.#rangeBytes
    this.#sendBatched()
    if (this.#rangeBytes > 0) this.#writeWithRanges(bytes)
    else if (!this.#addToBatch(out, bytes)) this.#writeBuffers(out, bytes)
    emptyList(out)
    if (this.#socket.writableLength === 0) {
      this.#releaseAll()
      return true
    }
    if (this.#lenders.length > 0) this.#lenders.push(this.#watchUnsent())
    if (this.account !== undefined) this.#lenders.push(this.account.addUnsent(memoryBytes))
    if (this.account?.isBehind === true) this.#lenders.push({ release: this.#beginDrain() })
    this.#releaseWhenWritten()
    if (this.#socket.writableLength > this.#limits.unsentBytesMax && !this.#isOverLimit) {
      this.#isOverLimit = true
      const drained = this.#beginDrain()
      this.#socket.once('drain', () => {
        this.#isOverLimit = false
        drained()
      })
    }
    return false
  }

  /**
   * Writes one buffer to the socket immediately, for an owner that does not use {@link write} and {@link flush}.
   * @param lender  released when the kernel has accepted the bytes, but only if this returns false
   * @returns true if the kernel or the thread's shared write batch took the bytes, or if they will never be sent
   */
  send (bytes: Uint8Array, lender: Lender): boolean {
    if (!this.#canWrite() || this.#ending) return true
    this.#bytesWritten += bytes.length
    this.#totalWritten += bytes.length
    this.#sendBatched()
    if (this.#addToBatch([bytes], bytes.length)) return true
    this.#socket.write(bytes)
    if (this.#socket.writableLength === 0) return true
    if (this.account !== undefined) this.#lenders.push(this.account.addUnsent(bytes.buffer.byteLength))
    this.#lenders.push(lender)
    this.#releaseWhenWritten()
    return false
  }

  /**
   * Limits a client that has not logged in: caps its request size, and allocates memory only as bytes arrive, not for
   * the announced length. Without an argument, it restores the configured limits.
   */
  limitFrames (bytesMax = Infinity): void {
    this.#cutter.frameBytesMax = Math.min(bytesMax, this.#limits.requestBytesMax)
    this.#cutter.trustsLengths = bytesMax === Infinity
  }

  /** Stops reading from the client until {@link resume}. */
  pause (): void {
    if (this.#paused || this.closed) return
    this.#paused = true
    this.#socket.pause()
  }

  /**
   * Offers the owner the frame that it could not accept earlier, if there is one. Reading then resumes, or pauses if
   * the input has begun to wait since the last read.
   */
  resume (): void {
    if (this.#consuming) {
      this.#resumeWanted = true
      return
    }
    if (this.#socket.destroyed || this.#ending || this.#drains > 0) return
    this.#consuming = true
    const used = this.#cutter.offerAgain()
    this.#endConsuming()
    // If this runs inside an actor's `receive`, the requests that were just passed on still wait in mailboxes and point
    // into this buffer. The buffer is therefore released only after this event loop turn.
    if (used !== undefined) this.#sockets.afterTurn(() => this.#pool.release(used))
    if (this.#inputWaits) {
      this.pause()
    } else if (this.#paused && this.#canRead()) {
      this.#paused = false
      this.#socket.resume()
    }
  }

  /** Writes the queued bytes, then ends the connection. Further input is ignored. `reason` is for the log. */
  end (reason: string): void {
    if (this.#ending || this.closed) return
    this.closeReason ??= reason
    this.flush()
    this.#sendBatched()
    this.#ending = true
    this.pause()
    this.#socket.end()
    // A client that never closes its side would keep the socket half open.
    this.#socket.destroySoon()
    this.#socket.once('close', this.#sockets.later(lingerMs, () => this.#socket.destroy()))
  }

  /** Writes the queued bytes and the end of the stream, but goes on reading until the client closes its side. */
  endOutput (): void {
    this.closeReason ??= ''
    this.flush()
    this.#sendBatched()
    this.#socket.end()
  }

  /** Drops the connection at once. `reason` is for the log. */
  destroy (reason: string): void {
    this.closeReason ??= reason
    this.#sendBatched()
    this.#socket.destroy()
  }

  /** Whether a frame has arrived only in part. The sweep for slow clients checks this. */
  get midFrame (): boolean {
    return this.#cutter.begunBytes > 0
  }

  /**
   * Whether the current frame arrives so slowly that the client may only be trying to hold memory. Time during which
   * reading is paused does not count.
   *
   * @param elapsedMs  the time since the last call
   */
  isFrameLate (elapsedMs: number): boolean {
    if (!this.midFrame || this.#paused) return false
    this.#frameMs = this.#frameMs === -1 ? 0 : this.#frameMs + elapsedMs
    return this.#cutter.begunBytes < (this.#frameMs - frameGraceMs) / 1000 * frameBytesPerSecondMin
  }

  /** The bytes read and written since the last {@link takeTraffic}, without resetting the counters. */
  get latestTraffic (): { read: number, written: number } {
    return { read: this.#bytesRead, written: this.#bytesWritten }
  }

  /** Returns the numbers of bytes read and written since the last call. */
  takeTraffic (): { read: number, written: number } {
    const traffic = this.latestTraffic
    this.#bytesRead = 0
    this.#bytesWritten = 0
    return traffic
  }

  /** Gives the read side to another protocol: every later chunk goes to `receiver`. */
  takeOver (receiver: Receiver): void {
    this.#receiver = receiver
  }

  // ---- moves between threads

  /** Sends this socket's batched writes, if any, and then tells whether the kernel has accepted all written bytes. */
  get isFlushed (): boolean {
    this.#sendBatched()
    return this.#out.length === 0 && this.#socket.writableLength === 0
  }

  /** The descriptor of a socket without TLS, or -1. */
  get descriptor (): number {
    return this.#tcp === undefined ? -1 : descriptorOf(this.#tcp)
  }

  /**
   * Hands a flushed connection over to another thread, which has its own descriptor of the socket, and closes this
   * thread's descriptor. It does nothing if the connection is ending. It must not be called during a read.
   * @param post sends the other thread the bytes that were read but not handled
   */
  transfer (post: (unread: Uint8Array) => void): void {
    assert(this.isFlushed && !this.#consuming, 'a connection moves between requests')
    if (this.#ending || this.#tcp?.writable !== true) return
    this.#sockets.bulk?.narrow(this)
    post(this.#cutter.copyUnread())
    this.#socket.destroy()
  }

  /**
   * After a move between threads, handles the bytes that the old thread read but did not handle. Call this
   * synchronously after opening the socket.
   */
  continueWith (unread: Uint8Array): void {
    this.#speaksKafka = true
    if (this.#socket.destroyed) return
    if (!this.#consume(unread.length, unread)) this.#socket.pause()
  }

  // ---- input

  #handleRead (count: number, buffer: Uint8Array): boolean {
    this.#bytesRead += count
    if (this.#receiver !== undefined) {
      this.#receiver.receive(buffer.subarray(0, count))
      if (this.#input.waitingBytes === 0) this.#sockets.gate?.announce(this.#input, count)
      return this.#canRead() || this.#stop()
    }
    return this.#consume(count, buffer)
  }

  /** Returns false if reading must stop. */
  #consume (count: number, buffer: Uint8Array): boolean {
    this.#consuming = true
    this.#cutter.take(count, buffer)
    this.#endConsuming()
    return this.#canRead() || this.#stop()
  }

  get #inputWaits (): boolean {
    return this.#cutter.waits || this.#receiver?.waits === true || this.#input.waitingBytes > 0
  }

  #canRead (): boolean {
    return !this.#inputWaits && this.#drains === 0 && !this.#ending && !this.#socket.destroyed &&
      (this.#owner.isThrottled !== true || this.midFrame)
  }

  #stop (): boolean {
    this.#paused = true
    return false
  }

  #endConsuming (): void {
    this.#consuming = false
    if (!this.#resumeWanted) return
    this.#resumeWanted = false
    if (this.#cutter.stalled) this.#sockets.afterTurn(() => this.resume())
  }

  frame (bytes: Uint8Array, start: number, end: number): FrameResult {
    this.#speaksKafka = true
    this.#frameMs = -1
    if (this.#isAnnounced) this.#sockets.gate?.repeat(end - start)
    else this.#sockets.gate?.announce(this.#input, end - start)
    const taken = this.#input.waitingBytes === 0 && this.#owner.handleFrame!(this, bytes, start, end)
    this.#isAnnounced = !taken
    if (this.#socket.destroyed || this.#ending) return 'enough'
    return taken ? 'taken' : 'later'
  }

  invalidLength (size: number, bytes: Uint8Array, start: number, end: number): void {
    if (!this.#speaksKafka && isHttp(bytes, start)) {
      this.#owner.handleHttp!(this, bytes.subarray(start, end))
      return
    }
    this.destroy(
      isTls(bytes, start)
        ? 'the client speaks TLS and this port does not; ' +
          'turn TLS off in the client (security.protocol=PLAINTEXT, no ssl option)'
        : this.#limits.requestBytesMax === 0
        ? 'this listener serves only HTTP'
        : !this.#cutter.trustsLengths
        ? `a frame of ${size} bytes before the login`
        : `a frame of ${size} bytes (max_request_bytes is ${this.#limits.requestBytesMax})`
    )
  }

  starved (reason = 'no memory left for the request: too many clients send large requests at once'): void {
    this.destroy(reason)
  }

  // ---- output

  /**
   * Whether the socket still takes writes. After a client's half-close, Node sends what was written and ends the
   * output. A further write would make Node destroy the socket and cut those responses short.
   */
  #canWrite (): boolean {
    return !this.closed && this.#socket.writableEnded !== true
  }

  /** Pauses reading until the returned function is called. */
  #beginDrain (): () => void {
    this.#drains++
    this.pause()
    return () => {
      this.#drains--
      this.resume()
    }
  }

  /** Starts a timer that pauses reading after {@link unsentMsMax}. Release the result once the responses are sent. */
  #watchUnsent (): Lender {
    const watchdog: Lender = {
      release: this.#sockets.later(unsentMsMax, () => (watchdog.release = this.#beginDrain()))
    }
    return watchdog
  }

  #addToBatch (parts: readonly Uint8Array[], bytes: number): boolean {
    const { batch } = this.#sockets
    if (batch === undefined || this.#tcp === undefined || this.#socket.writableLength > 0) return false
    this.#batchNumber = batch.add(this.#tcp, parts, bytes)
    return this.#batchNumber !== 0
  }

  /** If this connection has bytes in the thread's write batch, sends the batch now to keep the writes in order. */
  #sendBatched (): void {
    const { batch } = this.#sockets
    if (this.#batchNumber === batch?.number) batch.send()
  }

  #writeBuffers (out: readonly Uint8Array[], bytes: number): void {
    if (out.length === 1) {
      this.#socket.write(out[0]!)
    } else if (bytes <= this.#joiner.bytesMax) {
      this.#socket.write(this.#joiner.join(out))
      if (this.#socket.writableLength > 0) this.#joiner.keep()
    } else {
      this.#socket.cork()
      for (let i = 0; i < out.length; i++) this.#socket.write(out[i]!)
      this.#socket.uncork()
    }
  }

  #writeWithRanges (bytes: number): void {
    const { bulk } = this.#sockets
    bulk?.widen(this, bytes)
    if (isTcpSocket(this.#socket)) {
      // A peer on this machine needs no TCP pacing (spacing out of packets). Check the socket's own peer address,
      // because `remote` may be one that a proxy reported.
      if (isLoopback(this.#socket.remoteAddress?.replace(/^::ffff:/, '') ?? '')) bulk?.unpace(this)
      this.#socket = new FileSocket(this.#socket, reason => this.destroy(reason))
    }
    const socket = this.#socket
    assert(socket instanceof FileSocket, 'only a plain connection sends files')
    this.#rangeBytes = 0
    socket.cork()
    for (const part of this.#out) socket.write(part)
    socket.uncork()
  }

  #releaseAll (): void {
    if (this.#lenders.length === 0) return
    const lenders = this.#lenders
    this.#lenders = []
    for (const lender of lenders) lender.release()
  }

  /** Returns borrowed buffers to their owners once all writes so far are done, which an empty write detects. */
  #releaseWhenWritten (): void {
    if (this.#lenders.length === 0) return
    const lenders = this.#lenders
    this.#lenders = []
    this.#socket.write(nothing, () => {
      for (const lender of lenders) lender.release()
    })
  }

  #handleClose (): void {
    assert(!this.closed, 'a socket closes once')
    this.closed = true
    this.account?.close()
    this.#out.length = 0
    this.#releaseAll()
    this.#cutter.close()
    this.#sockets.gate?.leave(this.#input)
    this.#sockets.bulk?.narrow(this)
    this.#owner.handleClosed(this)
    this.onClosed?.()
  }
}

/**
 * Returns whether the bytes begin a TLS handshake (record type 22, version 3.x). Read as the length of a Kafka frame,
 * they would mean more than 350 MB.
 */
function isTls (bytes: Uint8Array, at: number): boolean {
  return bytes[at] === 22 && bytes[at + 1] === 3
}

/** Whether the bytes begin an HTTP request. A Kafka frame that began this way would be over a gigabyte long. */
function isHttp (bytes: Uint8Array, at: number): boolean {
  const word = String.fromCharCode(bytes[at]!, bytes[at + 1]!, bytes[at + 2]!, bytes[at + 3]!)
  return ['GET ', 'HEAD', 'POST', 'PUT ', 'PATC', 'DELE', 'OPTI'].includes(word)
}
