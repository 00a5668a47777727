/**
 * Lets a plain TCP socket send byte ranges straight from files. The kernel sends a range itself, bypassing Node's write
 * queue, so a range starts only when that queue is empty, and later writes wait here until it has ended.
 *
 * Node does not say when a full socket has room again. So when it fills up, the next chunk of the range is copied and
 * written through Node, whose callback says when to go on. That step also reports file and socket errors.
 */
import type net from 'node:net'
import { emptyList } from '../base/collections/empty-list.ts'
import { isError, isUint8Array } from '../base/host/realms.ts'
import type { NodeSocket, Written } from './client-socket.ts'
import { descriptorOf } from './socket-internals.ts'

const sendBytesMax = 1024 * 1024

const nothing = new Uint8Array(0)

/** Bytes in an open file. Positions count from the start of the range. */
export interface FileRange {
  readonly length: number
  /** Sends part of the range to a socket's file descriptor without blocking. Returns how many bytes were sent. */
  sendTo(socket: number, at: number, bytes: number): number
  /** Sends bytes that precede the range, such as a header, so both can share a packet. Returns the count sent. */
  sendAhead(socket: number, bytes: Uint8Array): number
  /** Reads a chunk of at least one byte, from position `at`, into memory. `done` may be called before this returns. */
  read(at: number, done: (piece: { readonly bytes: Uint8Array, release(): void } | Error) => void): void
}

interface Write {
  bytes: Uint8Array | FileRange
  readonly written: Written | undefined
}

export class FileSocket implements NodeSocket {
  readonly inner: net.Socket
  readonly #fail: (reason: string) => void
  /** The write queue. `#next` is the index of the first unfinished write, and `#sent` counts its bytes sent so far. */
  readonly #queue: Write[] = []
  #next = 0
  #sent = 0
  #queuedBytes = 0
  #corked = false
  #isSending = false
  /** Whether sending is suspended until a file read completes or Node has emptied its write queue. */
  #waits = false
  /** The calls of `end` and `destroySoon` that are deferred until the write queue is empty. */
  readonly #closing: Array<'end' | 'destroySoon'> = []

  /** @param fail called if a file read fails. The response is then partly sent, so `fail` must destroy the socket. */
  constructor (inner: net.Socket, fail: (reason: string) => void) {
    this.inner = inner
    this.#fail = fail
    // On a client's half-close, Node would end the output without waiting for our queue, cutting a response short.
    if (!inner.allowHalfOpen) inner.once('end', () => this.end()).allowHalfOpen = true
    inner.once('close', () => {
      for (const { written } of this.#queue.splice(0).slice(this.#next)) written?.(new Error('the socket is closed'))
    })
  }

  get writableLength (): number {
    return this.inner.writableLength + this.#queuedBytes
  }

  get writableEnded (): boolean {
    return this.#closing.length > 0 || this.inner.writableEnded
  }

  get destroyed (): boolean {
    return this.inner.destroyed
  }

  /**
   * Writes a buffer or a file range. Only a buffer can have a `written` callback, so keep a range's file open until the
   * callback of a later write has run.
   */
  write (bytes: Uint8Array | FileRange, written?: Written): boolean {
    if (this.#queue.length === 0 && !this.#corked && isUint8Array(bytes)) {
      return this.inner.write(bytes, written)
    }
    this.#queue.push({ bytes, written })
    this.#queuedBytes += bytes.length
    this.#send()
    return this.writableLength === 0
  }

  cork (): void {
    this.#corked = true
  }

  uncork (): void {
    this.#corked = false
    this.#send()
  }

  pause (): void {
    this.inner.pause()
  }

  resume (): void {
    this.inner.resume()
  }

  end (): void {
    this.#closing.push('end')
    this.#send()
  }

  destroySoon (): void {
    this.#closing.push('destroySoon')
    this.#send()
  }

  destroy (): void {
    this.inner.destroy()
  }

  on (event: 'error' | 'close', listener: (error: Error) => void): this {
    this.inner.on(event, listener)
    return this
  }

  once (event: 'drain' | 'close', listener: () => void): this {
    if (event === 'drain') this.write(nothing, listener)
    else this.inner.once(event, listener)
    return this
  }

  #send (): void {
    if (this.#corked || this.#isSending) return
    const { inner } = this
    this.#isSending = true
    // Nothing may be sent after a failed write. Node does not destroy the socket right away, so check `writable`.
    while (this.#next < this.#queue.length && !this.#waits && inner.writable) {
      const { bytes } = this.#queue[this.#next]!
      if (isUint8Array(bytes)) {
        if (!this.#sendAhead(bytes)) this.#writeBuffers()
      } else if (inner.writableLength > 0) this.#waitForNode()
      else this.#sendRange(bytes)
    }
    this.#isSending = false
    if (this.#next < this.#queue.length) return
    emptyList(this.#queue)
    this.#next = 0
    while (this.#closing.length > 0) inner[this.#closing.shift()!]()
  }

  /** If file data comes next, sends the buffer so that both can share a packet. Returns whether all was sent. */
  #sendAhead (bytes: Uint8Array): boolean {
    const write = this.#queue[this.#next]!
    const range = this.#queue[this.#next + 1]?.bytes
    if (range === undefined || isUint8Array(range)) return false
    if (write.written !== undefined || this.inner.writableLength > 0) return false
    const count = range.sendAhead(descriptorOf(this.inner), bytes)
    this.#queuedBytes -= count
    if (count === bytes.length) this.#next++
    else write.bytes = bytes.subarray(count)
    return count === bytes.length
  }

  /** Passes the queued buffers to Node as one write, and stops at the first item that must be sent from a file. */
  #writeBuffers (): void {
    this.inner.cork()
    for (; this.#next < this.#queue.length; this.#next++) {
      const { bytes, written } = this.#queue[this.#next]!
      if (!isUint8Array(bytes)) break
      this.#queuedBytes -= bytes.length
      this.inner.write(bytes, written)
    }
    this.inner.uncork()
  }

  #waitForNode (): void {
    this.#waits = true
    this.inner.write(nothing, () => {
      this.#waits = false
      this.#send()
    })
  }

  #sendRange (range: FileRange): void {
    const wanted = Math.min(range.length - this.#sent, sendBytesMax)
    const count = range.sendTo(descriptorOf(this.inner), this.#sent, wanted)
    this.#advance(range, count)
    if (count === wanted) return
    this.#waits = true
    range.read(this.#sent, piece => {
      this.#waits = false
      if (!this.inner.writable) return isError(piece) ? undefined : piece.release()
      if (isError(piece)) return this.#fail(`a response could not be completed: ${piece.message}`)
      this.inner.write(piece.bytes, () => piece.release())
      this.#advance(range, piece.bytes.length)
      this.#send()
    })
  }

  #advance (range: FileRange, count: number): void {
    this.#queuedBytes -= count
    this.#sent += count
    if (this.#sent < range.length) return
    this.#sent = 0
    this.#next++
  }
}
