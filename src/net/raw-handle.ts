/** Access to the handle inside a TCP socket, which Node does not document. */
import net from 'node:net'

/** The part of Node's TCP handle that the broker uses. A thread that ends closes its handles. */
export interface RawHandle {
  readonly fd: number
  close(): void
}

type Holder = { _handle: RawHandle | null }

/** Returns the file descriptor, or -1 if the socket is destroyed. Never cache the result: descriptors are reused. */
export const descriptorOf = (socket: net.Socket): number => (socket as unknown as Holder)._handle?.fd ?? -1

/** Takes the handle out of a socket that has not begun to read, so that the socket will not close it. */
export function takeHandle (socket: net.Socket): RawHandle {
  const holder = socket as unknown as Holder
  const handle = holder._handle!
  holder._handle = null
  return handle
}

/** Returns a handle that owns the descriptor of a connected socket, and does not read from it yet. */
export const handleOf = (fd: number): RawHandle => takeHandle(new net.Socket({ fd, readable: false }))
