/** A connection of the fuzzer, which keeps all that the broker sends. */
import type { Socket } from 'node:net'

/**
 * The fuzzer gives up after this much silence. It is longer than the broker waits for a login or for the rest of an
 * HTTP request, and shorter than the deadline that would hide a request which an actor has dropped.
 */
const silenceMsMax = 20_000

export class Wire {
  readonly socket: Socket
  /** Whether the fuzzer gave up. Otherwise a closed connection was closed by the broker. */
  isAbandoned = false
  /** The first input that has no response yet. */
  unanswered: Uint8Array | undefined
  #chunks: Buffer[] = []
  #isClosed = false
  #changed = (): void => {}

  constructor (socket: Socket) {
    this.socket = socket
    socket.setNoDelay(true).on('error', () => {}).setTimeout(silenceMsMax, () => {
      this.isAbandoned = true
      socket.destroy()
    }).on('data', (chunk: Buffer) => {
      this.#chunks.push(chunk)
      this.#changed()
    }).on('close', () => {
      this.#isClosed = true
      this.#changed()
    })
  }

  get received (): Buffer {
    if (this.#chunks.length !== 1) this.#chunks = [Buffer.concat(this.#chunks)]
    return this.#chunks[0]!
  }

  /** The complete frames that have arrived, without their lengths. */
  get frames (): Buffer[] {
    const { received } = this
    const frames: Buffer[] = []
    for (let at = 0, end; at + 4 <= received.length; at = end) {
      end = at + 4 + received.readUInt32BE(at)
      if (end <= received.length) frames.push(received.subarray(at + 4, end))
    }
    return frames
  }

  /** Sends frames, and waits for a response to each or for the end of the connection. Returns the responses. */
  async exchange (...frames: readonly Uint8Array[]): Promise<Buffer[]> {
    const before = this.frames.length
    if (!this.#isClosed) this.socket.write(Buffer.concat(frames))
    await this.#until(() => this.frames.length >= before + frames.length)
    const responses = this.frames.slice(before)
    this.unanswered ??= frames[responses.length]
    return responses
  }

  /** Sends the last bytes, and returns whether the broker then closed the connection. */
  async finish (bytes: Uint8Array): Promise<boolean> {
    if (this.#isClosed) return false
    this.unanswered = bytes
    this.socket.end(bytes)
    await this.#until(() => false)
    return !this.isAbandoned
  }

  /** As {@link finish}, but this side stays open, because an HTTP server would drop the request otherwise. */
  async request (bytes: Uint8Array): Promise<boolean> {
    if (this.#isClosed) return false
    this.unanswered = bytes
    this.socket.write(bytes)
    await this.#until(() => false)
    return !this.isAbandoned
  }

  async #until (holds: () => boolean): Promise<void> {
    while (!this.#isClosed && !holds()) {
      await new Promise<void>(resolve => {
        this.#changed = resolve
      })
    }
  }
}

export function framed (body: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(4 + body.length)
  frame.writeInt32BE(body.length)
  frame.set(body, 4)
  return frame
}
