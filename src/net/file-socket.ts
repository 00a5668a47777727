/**
 * Adds ranges of files to what a plain TCP socket can write. The kernel sends a range itself, past Node's write queue,
 * so a range starts only when that queue is empty, and later writes wait here until it has ended.
 *
 * Node does not say when a full socket has room again. So the next piece of the range is then copied and written
 * through Node, whose callback says when to go on. The same step reports any error of the file or the socket.
 */
import type net from 'node:net'
import type { ClientSockets, NodeSocket } from './client-socket.ts'

/** A client that takes nothing for this long is disconnected, because the range may keep a deleted file on the disk. */
export const stallMsMax = 60_000

const sendBytesMax = 1024 * 1024

const nothing = new Uint8Array(0)

/** Bytes in an open file. Positions count from the start of the range. */
export interface FileRange {
  readonly length: number
  /** Sends `bytes` from `at` on to the socket with this descriptor, without waiting. @returns how many, possibly 0 */
  sendTo(socket: number, at: number, bytes: number): number
  /** Likewise sends the bytes that precede the range, so that they share its first packet. */
  sendAhead(socket: number, bytes: Uint8Array): number
  /** Copies at least one byte from `at` on. `done` may be called before this returns. */
  read(at: number, done: (piece: { readonly bytes: Uint8Array, release(): void } | Error) => void): void
}

type Written = (error?: Error | null) => void

/** The part of Node's TCP handle that this file reads. test/linux/sendfile.test.ts notices if it changes. */
interface Handle {
  readonly fd: number
  /** The bytes of the current write that the kernel has not accepted. */
  readonly writeQueueSize: number
}

interface Write {
  bytes: Uint8Array | FileRange
  readonly written: Written | undefined
}

export class FileSocket implements NodeSocket {
  readonly inner: net.Socket
  readonly #timers: Pick<ClientSockets, 'later'>
  readonly #fail: (reason: string) => void
  /** The writes from `#next` on have not been passed to Node or the kernel, except for `#sent` bytes of the first. */
  readonly #queue: Write[] = []
  #next = 0
  #sent = 0
  #queuedBytes = 0
  #corked = false
  #isSending = false
  /** Whether a read of the file or a callback of Node must come before the next step. */
  #waits = false
  /** Whether a range was sent since the queue was last empty. */
  #hasSentRange = false
  /** The methods of `inner` that are called once the queue is empty. */
  readonly #closing: Array<'end' | 'destroySoon'> = []

  /** @param fail  must destroy the socket: the length of a response has been sent, so it cannot be cut short */
  constructor (inner: net.Socket, timers: Pick<ClientSockets, 'later'>, fail: (reason: string) => void) {
    this.inner = inner
    this.#timers = timers
    this.#fail = fail
    inner.once('close', () => {
      for (const { written } of this.#queue.splice(0).slice(this.#next)) written?.(new Error('the socket is closed'))
    })
  }

  get writableLength (): number {
    return this.inner.writableLength + this.#queuedBytes
  }

  get destroyed (): boolean {
    return this.inner.destroyed
  }

  /** A range must stay open until the callback of a later write. It takes no callback itself. */
  write (bytes: Uint8Array | FileRange, written?: Written): boolean {
    if (this.#queue.length === 0 && !this.#corked && bytes instanceof Uint8Array) {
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

  /** Null once the socket is destroyed. The descriptor is never cached, because its number is then reused. */
  get #handle (): Handle | null {
    return (this.inner as unknown as { _handle: Handle | null })._handle
  }

  #send (): void {
    if (this.#corked || this.#isSending) return
    const { inner } = this
    this.#isSending = true
    // A failed write leaves the socket errored until a later tick destroys it. Nothing may be sent after the gap.
    while (this.#next < this.#queue.length && !this.#waits && inner.writable) {
      const { bytes } = this.#queue[this.#next]!
      if (bytes instanceof Uint8Array) {
        if (!this.#sendAhead(bytes)) this.#writeBuffers()
      } else if (inner.writableLength > 0) this.#waitForNode()
      else this.#sendRange(bytes)
    }
    this.#isSending = false
    if (this.#next < this.#queue.length) return
    this.#queue.length = this.#next = 0
    // The range's owner keeps the file open until the bytes after it have left too.
    if (this.#hasSentRange && inner.writable && inner.writableLength > 0) this.#waitForNode()
    this.#hasSentRange = false
    for (const method of this.#closing.splice(0)) inner[method]()
  }

  /** Sends the next buffer past Node if a range follows, which saves a packet. Returns whether all of it was sent. */
  #sendAhead (bytes: Uint8Array): boolean {
    const write = this.#queue[this.#next]!
    const range = this.#queue[this.#next + 1]?.bytes
    if (range === undefined || range instanceof Uint8Array) return false
    if (write.written !== undefined || this.inner.writableLength > 0) return false
    const count = range.sendAhead(this.#handle!.fd, bytes)
    this.#queuedBytes -= count
    if (count === bytes.length) this.#next++
    else write.bytes = bytes.subarray(count)
    return count === bytes.length
  }

  /** Passes the buffers up to the next range to Node, as one write. */
  #writeBuffers (): void {
    this.inner.cork()
    for (; this.#next < this.#queue.length; this.#next++) {
      const { bytes, written } = this.#queue[this.#next]!
      if (!(bytes instanceof Uint8Array)) break
      this.#queuedBytes -= bytes.length
      this.inner.write(bytes, written)
    }
    this.inner.uncork()
  }

  #waitForNode (): void {
    this.#waits = true
    let cancel: () => void
    const watch = (unsent: number | undefined): void => {
      cancel = this.#timers.later(stallMsMax, () => {
        if (this.#handle?.writeQueueSize !== unsent) watch(this.#handle?.writeQueueSize)
        else this.#fail(`the client read nothing for ${stallMsMax} ms`)
      })
    }
    watch(this.#handle?.writeQueueSize)
    this.inner.write(nothing, () => {
      cancel()
      this.#waits = false
      this.#send()
    })
  }

  #sendRange (range: FileRange): void {
    this.#hasSentRange = true
    const wanted = Math.min(range.length - this.#sent, sendBytesMax)
    const count = range.sendTo(this.#handle!.fd, this.#sent, wanted)
    this.#advance(range, count)
    if (count === wanted) return
    this.#waits = true
    range.read(this.#sent, piece => {
      this.#waits = false
      if (!this.inner.writable) return piece instanceof Error ? undefined : piece.release()
      if (piece instanceof Error) return this.#fail(`a response could not be completed: ${piece.message}`)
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
