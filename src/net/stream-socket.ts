/**
 * Makes one of Node's streams behave like the broker's own TCP sockets. The stream is an established TLS connection, or
 * a TCP connection whose handle the broker may not take.
 *
 * - It reads into the caller's buffers: directly with the private interface `tls-sockets`, otherwise by copying.
 * - A pause takes effect at once. OpenSSL goes on to decrypt the records that it has already read, so they are buffered
 *   here and delivered after the resume.
 * - It can report a write as done before Node does, because OpenSSL has consumed the bytes when `write` returns.
 *   Node does not promise that, so without `tls-sockets` it is given a copy.
 */
import { EventEmitter } from 'node:events'
import type net from 'node:net'
import { realTimers } from '../base/host/real-timers.ts'
import { avoidedInterfaces } from '../base/private-interfaces.ts'
import type { BufferAccount, NodeSocket, ReadInto, Written } from './client-socket.ts'
import { ReadAhead } from './read-ahead.ts'
import { readInto } from './socket-internals.ts'

/** The most bytes passed to OpenSSL at once. Its output buffer never shrinks, so larger writes would waste memory. */
const sliceBytes = 64 * 1024
const recordBytesMax = 16 * 1024
/** The slice of a socket that may not grow. Once encrypted, it still fits into the smallest buffer that Node adds. */
export const narrowSliceBytes = recordBytesMax - 64
/** A client gets this many before its socket grows, so that quiet clients leave the account to busy ones. */
export const narrowSlicesMin = 64
/** What Node keeps at most, beyond the buffers of a narrow socket, after reading ahead and after full slices. */
export const grownBytes = { reading: recordBytesMax, writing: 96 * 1024 }

/** A buffer for joining short writes into one. OpenSSL consumes it at once, so all sockets of a thread share it. */
const gathered = Buffer.allocUnsafeSlow(sliceBytes)
/** A paused socket decrypts into this buffer, because its reader may move or free its own buffer during a pause. */
const spill = new Uint8Array(recordBytesMax)

export class StreamSocket extends EventEmitter implements NodeSocket {
  readonly inner: net.Socket
  /** The number of bytes not yet passed to OpenSSL, which may itself hold up to `sliceBytes` more unsent bytes. */
  writableLength = 0
  readonly #read: ReadInto
  readonly #ended: (() => void) | undefined
  readonly #copies: boolean
  #account: BufferAccount | undefined
  #readAhead: ReadAhead | undefined
  #sliceBytes = narrowSliceBytes
  #narrowSlicesLeft = 0

  /** Copies of decrypted bytes that wait for a resume. They come from about one of Node's reads. */
  readonly #held: Uint8Array[] = []
  #paused = false
  #isReplayDue = false
  /** Whether the peer has ended the stream, which is reported only after the bytes in `#held` are delivered. */
  #isEndHeld = false

  /** The buffers to send, each followed by its callback, if any. Everything before index `#next` is done. */
  readonly #queue: Array<Uint8Array | Written> = []
  #next = 0
  #corked = false
  /** Whether a write to `inner` is in flight. Later writes wait here, because Node would not encrypt them at once. */
  #isSending = false
  /** The method of `inner` that is called once the queue is empty. */
  #closing: 'end' | 'destroySoon' | undefined

  /**
   * @param inner   a socket that has delivered no data yet, such as one that has just completed its TLS handshake
   * @param ended   as for `ClientSockets.open`
   * @param copies  whether to use only the documented interface of streams
   */
  constructor (inner: net.Socket, read: ReadInto, ended?: () => void, copies = avoidedInterfaces.has('tls-sockets')) {
    super()
    this.inner = inner
    this.#read = read
    this.#ended = ended
    this.#copies = copies
    // Keep the connection open when the peer closes its side, because its requests may still be buffered here.
    inner.allowHalfOpen = true
    if (copies) {
      inner.on('data', (chunk: Buffer) => {
        if (!this.#handleBytes(chunk)) inner.pause()
      })
    } else {
      readInto(inner, {
        buffer: () => this.#canDeliver() ? read.buffer() : spill,
        callback: (count, buffer) => this.#handleRecord(count, buffer)
      })
    }
    inner.on('end', () => {
      this.#isEndHeld = true
      if (this.#canDeliver()) this.#handleEnd()
    })
    inner.on('error', error => {
      // Close the socket explicitly, because Node leaves it open after an invalid TLS record.
      inner.destroy()
      if (this.listenerCount('error') > 0) this.emit('error', error)
    })
    inner.on('close', () => this.#handleClose())
  }

  get destroyed (): boolean {
    return this.inner.destroyed
  }

  destroy (): void {
    this.inner.destroy()
  }

  chargeTo (account: BufferAccount): void {
    this.#account = account
    this.#narrowSlicesLeft = narrowSlicesMin
  }

  #grow (bytes: number): boolean {
    return this.#account?.growBuffers(bytes) ?? true
  }

  // ---- input

  pause (): void {
    this.#paused = true
    this.inner.pause()
  }

  resume (): void {
    this.#paused = false
    if (this.#held.length === 0 && !this.#isEndHeld) {
      this.inner.resume()
    } else if (!this.#isReplayDue) {
      // Deliver the buffered bytes later: the caller may still be reading from the buffer that they would overwrite.
      this.#isReplayDue = true
      realTimers.setImmediate(() => this.#replay())
    }
  }

  #canDeliver (): boolean {
    return !this.#paused && this.#held.length === 0 && !this.inner.destroyed
  }

  /** Passes decrypted bytes to the reader, or buffers them if it is paused. Returns false to stop reading. */
  #handleRecord (count: number, buffer: Uint8Array): boolean {
    if (buffer === spill) return this.#handleBytes(spill.subarray(0, count))
    if (!this.#canDeliver()) return this.#handleBytes(buffer.subarray(0, count))
    if (!this.#read.callback(count, buffer)) this.#paused = true
    const dueBytes = this.#read.dueBytes?.() ?? 0
    if (dueBytes > recordBytesMax && this.#canDeliver()) {
      if (this.#readAhead === undefined && this.#grow(grownBytes.reading)) this.#readAhead = new ReadAhead(this.inner)
      this.#readAhead?.read(dueBytes)
    }
    return !this.#paused
  }

  /** Copies bytes to the reader, and buffers the rest if it pauses. @returns false to stop reading */
  #handleBytes (bytes: Uint8Array): boolean {
    const delivered = this.#held.length === 0 ? this.#deliver(bytes) : 0
    if (delivered < bytes.length) this.#held.push(new Uint8Array(bytes.subarray(delivered)))
    return this.#canDeliver()
  }

  /** Copies bytes into the reader's buffers until it pauses. @returns how many it took */
  #deliver (bytes: Uint8Array): number {
    let at = 0
    while (at < bytes.length && !this.#paused && !this.inner.destroyed) {
      const buffer = this.#read.buffer()
      const count = Math.min(buffer.length, bytes.length - at)
      buffer.set(bytes.subarray(at, at + count))
      at += count
      if (!this.#read.callback(count, buffer)) this.#paused = true
    }
    return at
  }

  #replay (): void {
    this.#isReplayDue = false
    const held = this.#held
    while (held.length > 0) {
      const delivered = this.#deliver(held[0]!)
      if (delivered < held[0]!.length) {
        held[0] = held[0]!.subarray(delivered)
        return
      }
      held.shift()
    }
    if (!this.#canDeliver()) return
    if (this.#isEndHeld) this.#handleEnd()
    else this.inner.resume()
  }

  #handleEnd (): void {
    this.#isEndHeld = false
    if (this.#ended === undefined) this.end()
    else this.#ended()
  }

  // ---- output

  write (bytes: Uint8Array, written?: Written): boolean {
    // Clients often disconnect before their response is written, so drop the bytes instead of raising an error.
    const length = this.#closing === undefined ? bytes.length : 0
    const isIdle = !this.#isSending && !this.#corked && this.#queue.length === 0
    if (isIdle && written === undefined && length > 0 && length <= this.#sliceBytes) {
      this.#send(bytes)
      return true
    }
    if (length > 0) this.#queue.push(bytes)
    if (written !== undefined) this.#queue.push(written)
    this.writableLength += length
    this.#pump()
    return this.writableLength === 0
  }

  cork (): void {
    this.#corked = true
  }

  uncork (): void {
    this.#corked = false
    this.#pump()
  }

  end (): void {
    this.#closing ??= 'end'
    this.#pump()
  }

  destroySoon (): void {
    this.#closing = 'destroySoon'
    this.#pump()
  }

  /** Passes up to `sliceBytes` of the queue to OpenSSL, unless a write is still in flight. */
  #pump (): void {
    if (this.#isSending || this.#corked || this.inner.destroyed) return
    const queue = this.#queue
    this.#passCallbacks()
    if (this.#next < queue.length) this.#send(this.#takeSlice())
    this.#passCallbacks()
    // Remove finished writes only once they fill half the queue. Doing so after each write would take quadratic time.
    if (2 * this.#next >= queue.length) {
      queue.copyWithin(0, this.#next).length -= this.#next
      this.#next = 0
    }
    if (queue.length === 0 && this.#closing !== undefined) this.inner[this.#closing]()
  }

  #passCallbacks (): void {
    for (let entry = this.#queue[this.#next]; typeof entry === 'function'; entry = this.#queue[++this.#next]) {
      realTimers.nextTick(entry)
    }
  }

  /** Takes up to `sliceBytes` off the queue. Each send costs a system call, so short writes are copied together. */
  #takeSlice (): Uint8Array {
    const isCramped = this.#sliceBytes < Math.min(this.writableLength, sliceBytes)
    if (isCramped && --this.#narrowSlicesLeft < 0 && this.#grow(grownBytes.writing)) this.#sliceBytes = sliceBytes
    const bytesMax = this.#sliceBytes
    const { length } = this.#queue[this.#next] as Uint8Array
    if (length >= bytesMax || length === this.writableLength) return this.#take(bytesMax)
    let filled = 0
    while (filled < bytesMax && this.writableLength > 0) {
      this.#passCallbacks()
      const bytes = this.#take(bytesMax - filled)
      gathered.set(bytes, filled)
      filled += bytes.length
    }
    return gathered.subarray(0, filled)
  }

  /** Takes up to `bytesMax` off the first write in the queue. */
  #take (bytesMax: number): Uint8Array {
    let bytes = this.#queue[this.#next] as Uint8Array
    if (bytes.length <= bytesMax) {
      this.#next++
    } else {
      this.#queue[this.#next] = bytes.subarray(bytesMax)
      bytes = bytes.subarray(0, bytesMax)
    }
    this.writableLength -= bytes.length
    return bytes
  }

  #send (slice: Uint8Array): void {
    this.#isSending = true
    this.inner.write(this.#copies ? Buffer.from(slice) : slice, this.#handleSent)
  }

  readonly #handleSent = (error?: Error | null): void => {
    if (error != null) return // the socket closes
    this.#isSending = false
    if (this.#queue.length === 0 && this.#closing === undefined) return
    this.#pump()
    if (this.writableLength === 0) this.emit('drain')
  }

  #handleClose (): void {
    this.#held.length = 0
    for (const entry of this.#queue.splice(0).slice(this.#next)) {
      if (typeof entry === 'function') entry(new Error('the connection is closed'))
    }
    this.emit('close')
  }
}
