/** Reads the first bytes of an accepted connection, and leaves all others to its next owner. */
import net from 'node:net'
import { realTimers } from '../base/host/real-timers.ts'
import type { ReadInto } from './client-socket.ts'
import { socketOf, takeHandle } from './socket-internals.ts'

export class FirstReader {
  readonly socket: net.Socket
  readonly #handle: unknown
  readonly #read: ReadInto

  /**
   * @param handle   the result of `acceptedHandle`, or of another reader's {@link release}
   * @param stopped  called after `read` has returned false, as soon as the connection can be released
   */
  constructor (handle: unknown, read: ReadInto, stopped: () => void) {
    this.#handle = handle
    this.#read = {
      buffer: read.buffer,
      callback: (count, buffer) => {
        if (read.callback(count, buffer)) return true
        // After this callback and its ticks, Node stops reading and applies this reader's next buffer. An earlier
        // handover would have its reads stopped, or its first read would land in that buffer.
        realTimers.setImmediate(stopped)
        return false
      }
    }
    this.socket = handle instanceof net.Socket ? handle.on('data', this.#copy).resume() : socketOf(handle, this.#read)
  }

  /** Stops reading, and returns the handle for the next owner. It must not be called during a read. */
  release (): unknown {
    this.#stopCopying()
    if (this.socket !== this.#handle) takeHandle(this.socket.pause())
    return this.#handle
  }

  /** Stops reading, and returns the socket for TLS to wrap, with `bytes` put back in front of the unread ones. */
  rewind (bytes: Uint8Array): net.Socket {
    this.#stopCopying()
    this.socket.unshift(bytes)
    return this.socket
  }

  readonly #copy = (chunk: Buffer): void => {
    for (let at = 0; at < chunk.length;) {
      const buffer = this.#read.buffer()
      const count = chunk.copy(buffer, 0, at)
      at += count
      if (this.#read.callback(count, buffer)) continue
      this.rewind(chunk.subarray(at))
      return
    }
  }

  #stopCopying (): void {
    if (this.socket === this.#handle) this.socket.off('data', this.#copy).pause()
  }
}
