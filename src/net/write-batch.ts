/**
 * Collects the short writes that a thread makes at the end of an event loop turn, one per connection, and passes them
 * to the kernel together. Node still owns each socket: whatever the kernel does not take at once is written through
 * Node, which then waits for room or reports the error.
 */
import type net from 'node:net'
import { descriptorOf } from './socket-internals.ts'

/** Longer writes go to their socket directly, because the copy would cost more than the batch saves. */
export const batchedBytesMax = 8 * 1024
export const batchMemoryBytes = 64 * 1024

/** Writes to several non-blocking sockets in one call. `SendRing` in src/runtime/linux implements this interface. */
export interface Sender {
  readonly sendsMax: number
  readonly memory: Uint8Array
  /** Why the sender takes no more sends; undefined while it works. */
  readonly problem: string | undefined
  queue(socket: number, start: number, bytes: number): void
  /** @returns for each send, how many bytes the socket took; not positive if it took none */
  submit(): ArrayLike<number>
  close(): void
}

export interface WriteBatchDependencies {
  /** Called the first time that several connections have responses to send in one event loop turn. May throw. */
  openSender(memoryBytes: number): Sender
  onSent(writes: number): void
  /** Called at most once, if the sender cannot be created or fails. Later writes go to their sockets directly. */
  onUnavailable(reason: string): void
}

export class WriteBatch {
  /** The current batch's number, which `add` returns. Once it has increased, the added write has been sent. */
  number = 1
  readonly #dependencies: WriteBatchDependencies
  #sender: Sender | undefined
  #isClosed = false
  #isCollecting = false
  /** The socket and end position of each of the `#count` writes, which lie back to back in the sender's memory. */
  readonly #sockets: Array<net.Socket | undefined> = []
  readonly #ends: number[] = []
  #count = 0
  #bytes = 0

  constructor (dependencies: WriteBatchDependencies) {
    this.#dependencies = dependencies
  }

  /** Collects writes until {@link end}, which must be called before the event loop goes on. */
  begin (connections: number): void {
    // Batching saves nothing if only one connection has something to write.
    if (connections < 2 || this.#isClosed) return
    if (this.#sender === undefined) this.#open()
    this.#isCollecting = this.#sender !== undefined
  }

  /**
   * Copies `parts` as one write to a socket that has nothing queued. Until that write has left, the socket must not be
   * written to, ended or transferred; call {@link send} first.
   *
   * @param bytes  the total length of `parts`
   * @returns the {@link number} of the batch, or 0 if the caller must write to the socket itself
   */
  add (socket: net.Socket, parts: readonly Uint8Array[], bytes: number): number {
    if (!this.#isCollecting || bytes > batchedBytesMax) return 0
    if (this.#count === this.#sender!.sendsMax || this.#bytes + bytes > batchMemoryBytes) this.send()
    // A socket is not writable after a failed write. Sending more would leave a gap in the client's byte stream.
    if (this.#sender === undefined || !socket.writable) return 0
    const { memory } = this.#sender
    for (let i = 0; i < parts.length; i++) {
      memory.set(parts[i]!, this.#bytes)
      this.#bytes += parts[i]!.length
    }
    this.#sockets[this.#count] = socket
    this.#ends[this.#count++] = this.#bytes
    return this.number
  }

  /** Passes each collected write to the kernel or to Node. */
  send (): void {
    const count = this.#count
    if (count === 0) return
    const sender = this.#sender!
    const sockets = this.#sockets
    const ends = this.#ends
    this.#count = this.#bytes = 0
    this.number++
    try {
      for (let i = 0, start = 0; i < count; start = ends[i++]!) {
        sender.queue(descriptorOf(sockets[i]!), start, ends[i]! - start)
      }
      const sent = sender.submit()
      for (let i = 0, start = 0; i < count; start = ends[i++]!) {
        const rest = start + Math.max(0, sent[i]!)
        if (rest < ends[i]!) sockets[i]!.write(sender.memory.slice(rest, ends[i]))
        sockets[i] = undefined
      }
      this.#dependencies.onSent(count)
    } catch (error) {
      // It is unknown how many bytes each client has received, so all connections of the batch must be closed.
      for (const socket of sockets.splice(0)) socket?.destroy(error as Error)
    }
    if (sender.problem !== undefined) this.#giveUp(sender.problem)
  }

  end (): void {
    this.#isCollecting = false
    this.send()
  }

  /** Releases the sender. It must not be called between {@link begin} and {@link end}. */
  close (): void {
    this.#isClosed = true
    this.#isCollecting = false
    this.#sender?.close()
    this.#sender = undefined
  }

  #open (): void {
    try {
      this.#sender = this.#dependencies.openSender(batchMemoryBytes)
    } catch (error) {
      this.#giveUp((error as Error).message)
    }
  }

  #giveUp (reason: string): void {
    this.close()
    this.#dependencies.onUnavailable(reason)
  }
}
