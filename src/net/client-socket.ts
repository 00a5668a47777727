/** The client socket and the event loop functions that a connection needs. The simulator provides its own. */
import net from 'node:net'
import type { Caller } from '../security/caller.ts'
import type { InputGate } from './input-gate.ts'
import type { WriteBatch } from './write-batch.ts'

export type Written = (error?: Error | null) => void

/** The subset of {@link net.Socket} that a connection uses, with the same semantics. */
export interface ClientSocket {
  readonly writableLength: number
  readonly destroyed: boolean
  /** Whether `end` has been called. A socket that silently drops writes after `end` need not provide this. */
  readonly writableEnded?: boolean
  /** `written` is called when the kernel has accepted these bytes and all earlier ones, or with an error if not. */
  write(bytes: Uint8Array, written?: Written): boolean
  cork(): void
  uncork(): void
  pause(): void
  resume(): void
  end(): void
  destroySoon(): void
  destroy(): void
  on(event: 'error', listener: (error: Error) => void): this
  on(event: 'close', listener: () => void): this
  once(event: 'drain' | 'close', listener: () => void): this
  /** Makes a TLS socket ask before its buffers grow. Node's own sockets have no such method. */
  chargeTo?(account: BufferAccount): void
}

export interface BufferAccount {
  /** Returns whether the socket may keep so many bytes beyond {@link connectionBytes} until it closes. */
  growBuffers(bytes: number): boolean
}

/** Node's own socket, or an adapter for one. */
export interface NodeSocket extends ClientSocket {
  readonly inner?: net.Socket
}

export const innerOf = (socket: NodeSocket): net.Socket => socket.inner ?? socket as net.Socket

/** Whether this is Node's own TCP socket without TLS, so that bytes can be written directly to its descriptor. */
export const isTcpSocket = (socket: ClientSocket): socket is net.Socket =>
  socket instanceof net.Socket && !('encrypted' in socket)

/** The destination of reads: the socket calls `buffer`, reads into the result, then calls `callback`. */
export interface ReadInto {
  buffer(): Uint8Array
  /** @returns false to stop reading until the socket is resumed */
  callback(count: number, buffer: Uint8Array): boolean
  /** Returns how many bytes of an incomplete frame are missing, as far as their memory has been granted. */
  dueBytes?(): number
}

/** A client's certificate, verified against the broker's authorities and revocation lists. */
export interface PeerCertificate {
  /** The subject in the form of RFC 2253, such as `CN=alice,O=Example`. It may be empty. */
  readonly subject: string
  /** The subject as Kafka spells it, if that differs. */
  readonly kafkaSubject?: string
  /** The subject's common name (CN); undefined if the subject has none or several. */
  readonly commonName: string | undefined
}

/** The security properties of a connection, which are established before its first request is read. */
export interface Channel {
  readonly isTls: boolean
  readonly peerCertificate?: PeerCertificate | undefined
  /** Set if a broker's web console opened the connection: the user on whose behalf the console acts. */
  readonly delegated?: Caller | undefined
}

/** An accepted socket whose first bytes were inspected and any TLS handshake done. It replaces the raw handle. */
export class PreparedHandle {
  readonly fd: number | undefined
  readonly channel: Channel
  readonly open: (read: ReadInto, ended?: () => void) => NodeSocket

  constructor (fd: number | undefined, channel: Channel, open: PreparedHandle['open']) {
    this.fd = fd
    this.channel = channel
    this.open = open
  }
}

/** Returns a handle's file descriptor: -1 if that is unknown, and undefined if the handle has none of its own. */
export const descriptorIn = (handle: unknown): number | undefined =>
  handle instanceof net.Socket ? -1 : (handle as { readonly fd?: number }).fd

/** About what a connection takes at rest. With TLS, that includes a buffer of 16 KiB for each direction. */
export const connectionBytes = (isTls: boolean): number => (isTls ? 88 : 12) * 1024

const plaintext: Channel = { isTls: false }

/** Returns the security properties, such as TLS and the client certificate, of a socket that a listener accepted. */
export const channelOf = (handle: unknown): Channel => handle instanceof PreparedHandle ? handle.channel : plaintext

/** Tunes the pacing and send buffers of sockets that send data straight from files; see `linux/bulk-sockets.ts`. */
export interface BulkOptions {
  unpace(socket: { readonly descriptor: number }): void
  widen(socket: { readonly descriptor: number }, bytes: number): void
  narrow(socket: { readonly descriptor: number }): void
}

export interface ClientSockets {
  /**
   * Wraps a handle that a listener accepted in a socket, which starts reading at once.
   * @param ended  called when the client has sent its last byte. The socket then stays open for responses, and TCP
   *   keep-alive detects a dead client. Without `ended`, the socket closes by itself.
   */
  open(handle: unknown, read: ReadInto, ended?: () => void): ClientSocket
  /** Combines the writes to several sockets into one system call. If absent, each write makes its own call. */
  readonly batch?: WriteBatch | undefined
  /** Tunes sockets that send fetched records straight from files. Absent if records are always copied via memory. */
  readonly bulk?: BulkOptions | undefined
  /** Holds input back while the thread lacks time or memory. */
  readonly gate?: InputGate | undefined
  /** Calls back after the event loop has served the sockets that are ready now. */
  afterTurn(callback: () => void): void
  /** Calls back after `delayMs`, unless the returned function is called. The timer does not keep the process alive. */
  later(delayMs: number, callback: () => void): () => void
}
