/** The bytes of an in-memory file, in chunks that are allocated only where something was written. */
const chunkBytes = 4096
const zeros = Buffer.alloc(chunkBytes)

export class SparseBytes {
  #chunks: (Uint8Array | undefined)[] = []
  size = 0

  write (bytes: Uint8Array, position: number): void {
    for (let at = 0; at < bytes.length;) {
      const index = Math.floor((position + at) / chunkBytes)
      const from = (position + at) % chunkBytes
      const piece = Math.min(bytes.length - at, chunkBytes - from)
      const part = bytes.subarray(at, at + piece)
      // The zeros that a log preallocates would be most of the memory of a small partition.
      if (this.#chunks[index] === undefined && !zeros.equals(part)) this.#chunks[index] = new Uint8Array(chunkBytes)
      this.#chunks[index]?.set(part, from)
      at += piece
    }
    this.size = Math.max(this.size, position + bytes.length)
  }

  /** Returns the number of bytes read. */
  read (into: Uint8Array, position: number): number {
    const count = Math.max(0, Math.min(into.length, this.size - position))
    for (let at = 0; at < count;) {
      const chunk = this.#chunks[Math.floor((position + at) / chunkBytes)]
      const from = (position + at) % chunkBytes
      const piece = Math.min(count - at, chunkBytes - from)
      if (chunk === undefined) into.fill(0, at, at + piece)
      else into.set(chunk.subarray(from, from + piece), at)
      at += piece
    }
    return count
  }

  truncate (size: number): void {
    if (size < this.size) {
      const last = Math.floor(size / chunkBytes)
      this.#chunks.length = Math.min(this.#chunks.length, last + 1)
      this.#chunks[last]?.fill(0, size % chunkBytes)
    }
    this.size = size
  }
}
