/**
 * One client connection: gives its owner the requests that a {@link FrameCutter} finds in the byte stream, and writes answers in the
 * order of their requests. It reads no further while its owner does not take a request, or its client does not take answers.
 */
import { assert } from '../base/assert.ts'
import { type ClientSocket, type ClientSockets, nodeSockets } from './client-socket.ts'
import { type CutterOwner, type FrameResult, FrameCutter } from './frame-cutter.ts'
import type { FramePool } from './frame-pool.ts'
import type { WriteJoiner } from './write-joiner.ts'

/** Memory that a request gets in advance: one with a usual batch does not move while it arrives. */
const claimBytesMax = 1024 * 1024 + 64 * 1024

/**
 * A frame that has begun holds memory that others wait for. It has a minute, as a lost packet may cost half of one; by then and from
 * then on as much of it must have come as the slowest line brings that is of use, or its connection is closed.
 */
const frameGraceMs = 60_000
const frameBytesPerSecondMin = 16 * 1024

/** A client that does not take what was sent before its connection ended gets so much time for it. */
const lingerMs = 5000

const nothing = new Uint8Array(0)

/** Whoever lent bytes to a connection. */
export interface Lender {
  /** The bytes have left, or never will. Called once. */
  release(): void
}

/** Another protocol than Kafka's: it gets the bytes as they come. */
export interface Receiver {
  /** `chunk` is borrowed. */
  receive(chunk: Uint8Array): void
  /** Nothing may be read, until {@link Connection.resume}. Left out: never. */
  readonly waits?: boolean
}

/** A receiver from the first byte on, whose client may end its side and still wait for answers. */
export interface FirstReceiver extends Receiver {
  /** The client sends nothing more. */
  ended(): void
}

/** What the owner of a connection does with what it brings. Without the first two its connection needs a receiver. */
export interface ConnectionOwner {
  /**
   * Handles one request frame, `bytes[start..end)` without its length prefix. Borrowed: valid until this returns.
   * @returns false: not now. The connection keeps the frame, stops reading, and offers it again after {@link Connection.resume}.
   */
  handleFrame?(connection: Connection, bytes: Uint8Array, start: number, end: number): boolean
  /** The stream is not Kafka frames but begins like an HTTP request. `first` is borrowed. */
  handleHttp?(connection: Connection, first: Uint8Array): void
  /** Called once, whoever closed. */
  handleClosed(connection: Connection): void
  /** Something was queued: {@link Connection.flush} wants to be called at the end of this turn. Called for each write; left out: the owner only {@link Connection.send sends}. */
  handleDirty?(connection: Connection): void
}

export interface ConnectionLimits {
  /** Largest frame, length prefix excluded; a larger one closes the connection. */
  readonly requestBytesMax: number
  /** Answers not yet taken by the client; above it nothing more is read from the client. */
  readonly unsentBytesMax: number
}

export class Connection implements CutterOwner {
  readonly id: number
  readonly remote: string
  /** Monotonic milliseconds of the last byte in either direction, as the owner's sweep has seen it. */
  lastActiveMs = 0
  closed = false
  /** Why the connection was closed, for the log line; undefined while open or when the client left. */
  closeReason: string | undefined
  /** Told after the owner. */
  onClosed: (() => void) | undefined

  readonly #sockets: ClientSockets
  readonly #socket: ClientSocket
  readonly #owner: ConnectionOwner
  readonly #limits: ConnectionLimits
  readonly #pool: FramePool
  readonly #cutter: FrameCutter
  readonly #joiner: WriteJoiner

  /** For so long the present frame has been read, as the owner's sweep counts; -1: it has not seen it. */
  #frameMs = -1
  #paused = false
  /** A frame has come: the client speaks Kafka. */
  #speaksKafka = false
  #receiver: Receiver | undefined

  /** Since the last {@link takeTraffic}. */
  #bytesRead = 0
  #bytesWritten = 0
  readonly #out: Uint8Array[] = []
  #lenders: Lender[] = []
  #draining = false
  /** What was queued leaves; nothing more is read or written. */
  #ending = false
  /** Frames are being handed on: an order to resume that comes from there waits until that is over. */
  #consuming = false
  #resumeWanted = false

  constructor (options: {
    id: number
    handle: unknown
    remote: string
    owner: ConnectionOwner
    limits: ConnectionLimits
    shared: Uint8Array
    pool: FramePool
    joiner: WriteJoiner
    receiver?: FirstReceiver
    /** Undefined: the system's. */
    sockets?: ClientSockets | undefined
  }) {
    this.id = options.id
    this.remote = options.remote
    this.#owner = options.owner
    this.#limits = options.limits
    this.#pool = options.pool
    this.#cutter = new FrameCutter({
      shared: options.shared,
      pool: options.pool,
      owner: this,
      frameBytesMin: 0,
      frameBytesMax: options.limits.requestBytesMax,
      claimBytesMax
    })
    this.#joiner = options.joiner
    this.#sockets = options.sockets ?? nodeSockets
    const { receiver } = options
    this.#receiver = receiver
    this.#socket = this.#sockets.open(options.handle, {
      buffer: () => this.#cutter.buffer,
      callback: (count, buffer) => this.#handleRead(count, buffer)
    }, receiver === undefined ? undefined : () => receiver.ended())
    this.#socket.on('error', error => {
      this.closeReason ??= (error as NodeJS.ErrnoException).code ?? error.message
    })
    this.#socket.on('close', () => this.#handleClose())
    this.#socket.resume()
  }

  /** Queues bytes for this connection; they leave with the next {@link flush}. They must stay as they are until written. */
  write (bytes: Uint8Array): void {
    if (this.closed || this.#ending) return
    this.#out.push(bytes)
    this.#owner.handleDirty!(this)
  }

  /** Names who lent bytes of what is queued, or will be before the next {@link flush}. */
  lend (lender: Lender): void {
    if (this.closed) lender.release()
    else this.#lenders.push(lender)
  }

  /**
   * Hands everything queued to the socket.
   * @returns true when the kernel has taken all of it: the memory of the bytes is free again
   */
  flush (): boolean {
    const out = this.#out
    if (this.closed || out.length === 0) {
      out.length = 0
      this.#releaseAll()
      return true
    }
    let bytes = 0
    for (let i = 0; i < out.length; i++) bytes += out[i]!.length
    this.#bytesWritten += bytes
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
    out.length = 0
    if (this.#socket.writableLength === 0) {
      this.#releaseAll()
      return true
    }
    this.#releaseWhenWritten()
    if (this.#socket.writableLength > this.#limits.unsentBytesMax && !this.#draining) {
      this.#draining = true
      this.pause()
      this.#socket.once('drain', () => {
        this.#draining = false
        this.resume()
      })
    }
    return false
  }

  /**
   * Hands one piece to the socket at once, for an owner that queues nothing.
   * @param lender  told when the kernel has taken the piece later
   * @returns true when the kernel has taken it, or never will
   */
  send (bytes: Uint8Array, lender: Lender): boolean {
    if (this.closed || this.#ending) return true
    this.#bytesWritten += bytes.length
    this.#socket.write(bytes)
    if (this.#socket.writableLength === 0) return true
    this.#lenders.push(lender)
    this.#releaseWhenWritten()
    return false
  }

  /** Stops reading from the client until {@link resume}. */
  pause (): void {
    if (this.#paused || this.closed) return
    this.#paused = true
    this.#socket.pause()
  }

  /** Offers the frame that was not admitted again, if there is one, and reads on. */
  resume (): void {
    if (this.#consuming) {
      this.#resumeWanted = true
      return
    }
    if (this.#socket.destroyed || this.#ending || this.#draining) return
    this.#consuming = true
    const used = this.#cutter.offerAgain()
    this.#endConsuming()
    // Within a `receive` the requests just handed on still wait in mailboxes, as views of these bytes, until it is over.
    if (used !== undefined) this.#sockets.afterTurn(() => this.#pool.release(used))
    if (this.#paused && this.#canRead()) {
      this.#paused = false
      this.#socket.resume()
    }
  }

  /** Writes what is queued, then ends the connection; what the client sends from now on is not looked at. `reason` is for the log. */
  end (reason: string): void {
    if (this.#ending || this.closed) return
    this.closeReason ??= reason
    this.flush()
    this.#ending = true
    this.pause()
    this.#socket.end()
    // A client that never closes its side would keep the socket half open.
    this.#socket.destroySoon()
    this.#socket.once('close', this.#sockets.later(lingerMs, () => this.#socket.destroy()))
  }

  /** Drops the connection at once. `reason` is for the log. */
  destroy (reason: string): void {
    this.closeReason ??= reason
    this.#socket.destroy()
  }

  /** True while a frame has begun and not ended: what the sweep of slow clients looks for. */
  get midFrame (): boolean {
    return this.#cutter.begunBytes > 0
  }

  /**
   * Whether the frame that has begun comes so slowly that its client may only want to hold memory. While nothing is read from the
   * client, its time stands still.
   *
   * @param elapsedMs  since the last call
   */
  isFrameLate (elapsedMs: number): boolean {
    if (!this.midFrame || this.#paused) return false
    this.#frameMs = this.#frameMs === -1 ? 0 : this.#frameMs + elapsedMs
    return this.#cutter.begunBytes < (this.#frameMs - frameGraceMs) / 1000 * frameBytesPerSecondMin
  }

  /** Returns how many bytes came and went since the last call. */
  takeTraffic (): { read: number, written: number } {
    const traffic = { read: this.#bytesRead, written: this.#bytesWritten }
    this.#bytesRead = 0
    this.#bytesWritten = 0
    return traffic
  }

  /** Gives the read side to another protocol: every later chunk goes to `receiver`. */
  takeOver (receiver: Receiver): void {
    this.#receiver = receiver
  }

  // ---- what comes in

  #handleRead (count: number, buffer: Uint8Array): boolean {
    this.#bytesRead += count
    if (this.#receiver !== undefined) {
      this.#receiver.receive(buffer.subarray(0, count))
      return this.#canRead() || this.#stop()
    }
    this.#consuming = true
    this.#cutter.take(count, buffer)
    this.#endConsuming()
    return this.#canRead() || this.#stop()
  }

  #canRead (): boolean {
    return !this.#cutter.waits && this.#receiver?.waits !== true && !this.#draining && !this.#ending &&
      !this.#socket.destroyed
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
    const taken = this.#owner.handleFrame!(this, bytes, start, end)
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
        ? 'the client speaks TLS and this port does not; turn TLS off in the client (security.protocol=PLAINTEXT, no ssl option)'
        : `a frame of ${size} bytes (max_request_bytes is ${this.#limits.requestBytesMax})`
    )
  }

  starved (): void {
    this.destroy('no memory left for its request: too many clients send large ones at once')
  }

  // ---- what goes out

  #releaseAll (): void {
    if (this.#lenders.length === 0) return
    const lenders = this.#lenders
    this.#lenders = []
    for (const lender of lenders) lender.release()
  }

  /** The kernel has not taken everything: an empty write behind it tells when it has. */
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
    this.#out.length = 0
    this.#releaseAll()
    this.#cutter.close()
    this.#owner.handleClosed(this)
    this.onClosed?.()
  }
}

/** Returns whether the bytes begin a TLS handshake (record type 22, version 3.x). As a frame length they are above 350 MB. */
function isTls (bytes: Uint8Array, at: number): boolean {
  return bytes[at] === 22 && bytes[at + 1] === 3
}

/** 'GET ', 'HEAD', 'POST', 'PUT ', 'DELE', 'OPTI': read as a frame length each is over a gigabyte. */
function isHttp (bytes: Uint8Array, at: number): boolean {
  const word = String.fromCharCode(bytes[at]!, bytes[at + 1]!, bytes[at + 2]!, bytes[at + 3]!)
  return word === 'GET ' || word === 'HEAD' || word === 'POST' || word === 'PUT ' || word === 'DELE' || word === 'OPTI'
}
