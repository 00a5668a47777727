/**
 * All access to the undocumented parts of Node's sockets. Callers consult `base/private-interfaces.ts` first, and each
 * function here is tried by `handle-check.ts` or `tls/internals-checks.ts`.
 *
 * Writing past the stream layer of a TLS socket gave no clear gain.
 */
import net from 'node:net'
import type tls from 'node:tls'

type OnRead = net.OnReadOpts & { readonly buffer: () => Uint8Array }

// ---- socket-handles

/** The part of Node's TCP handle that the broker uses. A thread that ends closes its handles. */
export interface RawHandle {
  readonly fd: number
  readonly writeQueueSize?: number
  close(): void
}

type Holder = { _handle: RawHandle | null }

/** Returns the file descriptor, or -1 if the socket is destroyed. Never cache the result: descriptors are reused. */
export const descriptorOf = (socket: net.Socket): number => (socket as unknown as Holder)._handle?.fd ?? -1

/** Returns how much of the write in flight the kernel has taken, which `writableLength` ignores, or 0 if unknown. */
export function partlySentBytes (socket: net.Socket): number {
  const { _handle: handle, _writableState: state } = socket as unknown as Holder & {
    _writableState?: { writelen?: number }
  }
  return Math.max(0, (state?.writelen ?? 0) - (handle?.writeQueueSize ?? Infinity))
}

/** Takes the handle out of a socket that is not reading, so that the socket will not close it. */
export function takeHandle (socket: net.Socket): RawHandle {
  const holder = socket as unknown as Holder
  const handle = holder._handle!
  holder._handle = null
  return handle
}

/** Returns a handle that owns the descriptor of a connected socket, and does not read from it yet. */
export const handleOf = (fd: number): RawHandle => takeHandle(new net.Socket({ fd, readable: false }))

/** Wraps a handle in a socket that reads into our own buffers. Node offers `onread` for no accepted socket. */
export const socketOf = (handle: unknown, onread: OnRead, allowHalfOpen = false): net.Socket =>
  new net.Socket({ handle, onread, allowHalfOpen } as unknown as net.SocketConstructorOpts)

// ---- tls-sockets

/** The private fields in which a socket keeps its `onread` option. */
let onreadFields: Record<string, symbol> | undefined

/** Makes a TLS socket decrypt into the given buffers. Node ignores `onread` for a socket that wraps another. */
export function readInto (socket: net.Socket, { buffer, callback }: OnRead): void {
  onreadFields ??= Object.fromEntries(Object.getOwnPropertySymbols(socket).map(field => [field.description, field]))
  const { kBuffer, kBufferCb, kBufferGen } = onreadFields!
  const { _handle: handle } = socket as unknown as { _handle: { useUserBuffer(buffer: Uint8Array): void } }
  if (!kBuffer || !kBufferCb || !kBufferGen) throw new Error('a socket has no fields for its read buffer')
  const first = buffer()
  Object.assign(socket, { [kBuffer]: first, [kBufferCb]: callback, [kBufferGen]: buffer })
  handle.useUserBuffer(first)
}

type TlsHolder = { _handle: { _parent: { bytesRead: number }, receive(bytes: Uint8Array): void } }

/** Returns how much Node itself has read from the kernel for an open TLS socket. */
export const encryptedBytesRead = (socket: net.Socket): number =>
  (socket as unknown as TlsHolder)._handle._parent.bytesRead

/** Copies bytes to the end of what an open TLS socket has yet to decrypt. */
export const addEncrypted = (socket: net.Socket, bytes: Uint8Array): void =>
  (socket as unknown as TlsHolder)._handle.receive(bytes)

/** Returns the TCP socket beneath a TLS socket, also after a failed handshake. */
export const parentOf = (socket: tls.TLSSocket): net.Socket => (socket as unknown as { _parent: net.Socket })._parent

// ---- tls-contexts

/** Returns a server's context, and makes it trust a certificate in `ca` even without its root. */
export function allowPartialChains (server: tls.Server): tls.SecureContext {
  // `tls.createServer` ignores the option `allowPartialTrustChain`.
  const { _sharedCreds: shared } = server as unknown as { _sharedCreds: tls.SecureContext }
  shared.context.setAllowPartialTrustChain()
  return shared
}
