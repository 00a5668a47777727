/**
 * The interface that carries frames between brokers, for {@link PeerLinks} and for the calls of brokers without a
 * cluster. Production uses sockets (socket-transport.ts). A simulator may delay, duplicate and drop whole frames.
 *
 * Handlers are never called synchronously from these methods, nor inside an actor's `receive`. So if a handler passes a
 * frame to an actor, the actor gets it before {@link FrameHandler.frame} returns, while its bytes are valid.
 */
import type { HostPort } from '../../base/address.ts'
import type { Destination } from '../../base/destination.ts'
import type { Caller } from '../../security/caller.ts'
import type { PreparedHandle } from '../client-socket.ts'

export interface FrameHandler {
  /** Called when the other machine has accepted an outgoing connection, whether or not its process responds. */
  reached?(): void
  /** Called when an outgoing connection is established. */
  opened(): void
  /** Handles a whole frame, `bytes[start..end)` without its length. The bytes are valid until this returns. */
  frame(bytes: Uint8Array, start: number, end: number): void
  /** Called in order for each {@link FrameConnection.write} that returned false, once its memory can be reused. */
  taken(): void
  /** Called once, whichever side closed the connection. The memory of all writes can be reused. */
  closed(why: CloseReason): void
}

export interface CloseReason {
  readonly text: string
  /** Whether nothing listens at the address (ECONNREFUSED). */
  readonly refused: boolean
  /** Whether the other side sent invalid or oversized frames. */
  readonly malformed: boolean
}

export interface FrameConnection {
  /** HOST:PORT of the other side, for log lines. */
  readonly remote: string
  /** The number of bytes that were written but not yet accepted by the kernel. */
  readonly unsentBytes: number
  /** The number of reads so far, if a frame can take several. It shows progress within a large frame. */
  readonly readCount?: number
  /** The maximum size of an incoming frame, without its length. A larger frame ends the connection. */
  frameBytesMax: number
  /**
   * Sends whole frames with their lengths, back to back. A frame must not span two of the buffers in `pieces`.
   * @returns true if the kernel has accepted all bytes. Otherwise the pieces must not change until
   *   {@link FrameHandler.taken}.
   */
  write(pieces: readonly Uint8Array[]): boolean
  /** Ends the connection after the written bytes are sent. Further input is ignored. */
  end(reason: string): void
  destroy(reason: string): void
  /**
   * Returns a handle through which another protocol can take over this incoming connection. It must be opened before
   * {@link FrameHandler.frame} returns. Returns undefined for a plaintext connection if brokers are set to use TLS.
   */
  delegate?(caller: Caller): PreparedHandle | undefined
}

export interface ListenAt extends HostPort {
  /** Whether several sockets listen on the same port. */
  readonly reusePort: boolean
}

export interface TransportListener {
  readonly port: number
  /** Stops accepting, and resolves when the port is free. Accepted connections stay open. */
  close(): Promise<void>
}

export interface Transport {
  /** @throws the system's error, EADDRINUSE among them */
  listen(at: ListenAt, accept: (connection: FrameConnection) => FrameHandler): Promise<TransportListener>
  connect(to: Destination, handler: FrameHandler): FrameConnection
  /** Frees the buffers that have not been used lately. Call it once a second. */
  trim?(): void
}
