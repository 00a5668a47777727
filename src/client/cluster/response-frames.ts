/**
 * Cuts a connection's bytes into responses, each in a buffer of its own. A plaintext socket reads the bulk of a large
 * response straight into that buffer. Its `data` events would cost an allocation and a copy for every 64 KiB.
 */
import { lengthBytes } from '../../protocol/client-frame.ts'

/** Returns exactly this many bytes for a response, for a caller that reuses them. Undefined asks for new memory. */
export type ResponseMemory = (bytes: number) => Buffer | undefined

export interface FrameEvents {
  /** Called whenever bytes have arrived. */
  onRead(): void
  /** Checks the length field of a response. If it returns false, all further bytes are ignored. */
  accepts(length: number): boolean
  /** @param frame  includes the length field */
  onFrame(frame: Buffer): void
}

/** Small responses and the beginnings of large ones are read into a buffer of this size, and copied from there. */
const scratchBytes = 16 * 1024
/** Bun and Deno emulate `node:net`, and not all of their versions support a buffer that changes between reads. */
const canReadInPlace = process.versions.bun === undefined && process.versions.deno === undefined

export class ResponseFrames {
  readonly #events: FrameEvents
  readonly #memory: ResponseMemory | undefined
  readonly #lengthField = Buffer.alloc(lengthBytes)
  /** What is being filled: first the length field, and then the whole response. Undefined after {@link end}. */
  #target: Buffer | undefined = this.#lengthField
  #filled = 0

  constructor (events: FrameEvents, memory?: ResponseMemory) {
    this.#events = events
    this.#memory = memory
  }

  /** Whether a response has begun to arrive. */
  get isPartial (): boolean {
    return this.#filled > 0
  }

  /** Returns the option `onread` for a plaintext socket. A socket without it passes its chunks to {@link take}. */
  socketReads (): { buffer(): Buffer, callback(count: number, buffer: Uint8Array): boolean } | undefined {
    if (!canReadInPlace) return undefined
    const scratch = Buffer.allocUnsafeSlow(scratchBytes)
    return {
      buffer: () => this.#filled < lengthBytes ? scratch : this.#target!.subarray(this.#filled),
      callback: (count, buffer) => {
        if (buffer === scratch) this.take(scratch, count)
        else if (this.#target !== undefined) {
          this.#events.onRead()
          this.#advance(count)
        }
        return true
      }
    }
  }

  /** Copies the first `count` bytes of a chunk into the responses to which they belong. */
  take (chunk: Buffer, count = chunk.length): void {
    this.#events.onRead()
    for (let at = 0; at < count && this.#target !== undefined;) {
      const copied = chunk.copy(this.#target, this.#filled, at, count)
      at += copied
      this.#advance(copied)
    }
  }

  /** Drops a partial response, and ignores all further bytes. */
  end (): void {
    this.#target = undefined
    this.#filled = 0
  }

  #advance (count: number): void {
    this.#filled += count
    let target = this.#target!
    if (target === this.#lengthField && this.#filled === lengthBytes) {
      const length = target.readUInt32BE()
      if (!this.#events.accepts(length)) return this.end()
      // Callers keep views of a response, which must not hold a pool of other buffers in memory.
      target = this.#target = this.#memory?.(lengthBytes + length) ?? Buffer.allocUnsafeSlow(lengthBytes + length)
      target.writeUInt32BE(length)
    }
    if (this.#filled < target.length) return
    this.#target = this.#lengthField
    this.#filled = 0
    this.#events.onFrame(target)
  }
}
