/** Lets one protocol open a connection and another continue it. A socket's reader is fixed when the socket is made. */
import { type Channel, type NodeSocket, PreparedHandle, type ReadInto } from './client-socket.ts'

export class SocketHandover implements ReadInto {
  #reader: ReadInto

  constructor (first: ReadInto) {
    this.#reader = first
  }

  readonly buffer = (): Uint8Array => this.#reader.buffer()

  readonly callback = (count: number, buffer: Uint8Array): boolean => this.#reader.callback(count, buffer)

  /**
   * Returns a handle for the next protocol. It must be opened during the first reader's callback, because the socket
   * chooses the buffer for its next read right after that.
   */
  handleOf (socket: NodeSocket, channel: Channel): PreparedHandle {
    return new PreparedHandle(undefined, channel, next => {
      this.#reader = next
      return socket
    })
  }
}
