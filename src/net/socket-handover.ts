/** Lets another protocol take over a socket. Node cannot change a socket's read callback, so this forwards reads. */
import { type Channel, type NodeSocket, PreparedHandle, type ReadInto } from './client-socket.ts'

export class SocketHandover implements ReadInto {
  #reader: ReadInto

  constructor (first: ReadInto) {
    this.#reader = first
  }

  readonly buffer = (): Uint8Array => this.#reader.buffer()

  readonly callback = (count: number, buffer: Uint8Array): boolean => this.#reader.callback(count, buffer)

  readonly dueBytes = (): number => this.#reader.dueBytes?.() ?? 0

  /**
   * Returns a handle with which another protocol takes over the socket. Open it within the current reader's callback,
   * because the socket chooses the buffer for its next read as soon as that callback returns.
   */
  handleOf (socket: NodeSocket, channel: Channel): PreparedHandle {
    return new PreparedHandle(undefined, channel, next => {
      this.#reader = next
      return socket
    })
  }
}
