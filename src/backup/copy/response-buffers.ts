/**
 * Receives the responses to full reads straight into buffers that are used again. With a new buffer for each, V8 runs
 * about fifty full garbage collections per GB, which cost more than the SHA-256 of the data.
 */
import type { SocketReads } from '../../client/cluster/connection.ts'
import { lengthBytes } from '../../protocol/client-frame.ts'
import { copyTuning } from './tuning.ts'

/** Room for the fields of a response besides its batches. */
const fieldsBytesMax = 1024

export class ResponseBuffers {
  readonly #bufferBytes = copyTuning.readBytes + fieldsBytesMax
  /** There are at most as many buffers as have been in use at once. */
  readonly #free: ArrayBufferLike[] = []
  readonly #inUse = new WeakSet<ArrayBufferLike>()

  /** Allows the response that contains these bytes to be overwritten. Bytes from anywhere else are ignored. */
  recycle ({ buffer }: Uint8Array): void {
    if (this.#inUse.delete(buffer)) this.#free.push(buffer)
  }

  /** Reads a response's length and then exactly its remainder, so that two responses never share a buffer. */
  readonly reads: SocketReads = onRead => {
    const length = Buffer.alloc(lengthBytes)
    let target: Buffer = length
    let filled = 0
    /** The bytes of the current response that follow `target`. */
    let left = 0
    const callback = (bytes: number): true => {
      filled += bytes
      if (target === length && filled === lengthBytes) {
        left = length.readUInt32BE()
        const whole = this.#take(lengthBytes + left)
        // Any other length is passed on at once, because the connection must check it before more is awaited.
        target = whole ?? Buffer.allocUnsafe(lengthBytes)
        target.set(length)
        if (whole !== undefined) left = 0
      }
      if (filled < target.length) onRead()
      else {
        onRead(target)
        target = left === 0 ? length : Buffer.allocUnsafe(Math.min(left, this.#bufferBytes))
        left = Math.max(0, left - target.length)
        filled = 0
      }
      return true
    }
    return { buffer: () => target.subarray(filled), callback }
  }

  /** Returns undefined if a response is too large for a buffer, or would waste most of one. */
  #take (bytes: number): Buffer | undefined {
    if (bytes > this.#bufferBytes || bytes < this.#bufferBytes / 2) return undefined
    const buffer = this.#free.pop() ?? new ArrayBuffer(this.#bufferBytes)
    this.#inUse.add(buffer)
    return Buffer.from(buffer, 0, bytes)
  }
}
