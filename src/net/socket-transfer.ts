/**
 * Transfers a TCP socket to another thread. Node documents transfers only for unused sockets, but its raw handles can
 * be transferred at any time: the receiver gets a duplicate of the descriptor, and the sender's is closed.
 */
import net from 'node:net'

/** Posts a message that has the raw handle in its transfer list. */
export type PostHandle = (handle: object) => void

interface Handle {
  readonly fd: number
  close(): void
}

type Holder = { _handle: Handle | null }

/**
 * Posts the handle of a paused socket that has nothing to write, and closes the socket without ending its connection.
 * @returns false if the socket stays on this thread, unchanged
 */
export function transferSocket (socket: net.Socket, post: PostHandle): boolean {
  const holder = socket as unknown as Holder
  const handle = holder._handle
  if (handle === null || !socket.writable) return false
  try {
    post(handle)
  } catch {
    // The descriptor shows whether the handle has left.
  }
  // If the process has no descriptor for the duplicate, Node drops the message without an error.
  if (handle.fd >= 0) return false
  holder._handle = null
  socket.destroy()
  return true
}

/** Whether this Node can transfer sockets. The probe uses a socket that neither listens nor connects. */
export function canTransferSockets (): boolean {
  if (process.platform !== 'linux') return false
  try {
    const bound = new net.BoundSocket({ host: '127.0.0.1', port: 0 })
    const socket = new net.Socket({ handle: bound } as net.SocketConstructorOpts)
    let copy: Handle | undefined
    transferSocket(socket, handle => {
      copy = structuredClone(handle, { transfer: [handle as never] }) as Handle
    })
    const isOpen = copy !== undefined && copy.fd >= 0
    copy?.close()
    socket.destroy()
    return isOpen
  } catch {
    return false
  }
}
