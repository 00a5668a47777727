/**
 * Receives the responses to full reads straight into buffers that are used again. With a new buffer for each, V8 runs
 * about fifty full garbage collections per GB, which cost more than the SHA-256 of the data.
 */
import type { ResponseMemory } from '../../client/cluster/response-frames.ts'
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

  /** Returns undefined if a response is too large for a buffer, or would waste most of one. */
  readonly memory: ResponseMemory = bytes => {
    if (bytes > this.#bufferBytes || bytes < this.#bufferBytes / 2) return undefined
    const buffer = this.#free.pop() ?? new ArrayBuffer(this.#bufferBytes)
    this.#inUse.add(buffer)
    return Buffer.from(buffer, 0, bytes)
  }
}
