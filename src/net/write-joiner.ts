/**
 * Copies a connection's short responses into one buffer for a single write, which is cheaper than a vectored write. The
 * kernel nearly always takes all the bytes at once, so a thread's connections can share the buffer. When some bytes are
 * left unsent, that socket keeps the buffer and a new one is allocated.
 */
export class WriteJoiner {
  readonly bytesMax: number
  #memory: Buffer

  constructor (bytesMax: number) {
    this.bytesMax = bytesMax
    this.#memory = Buffer.allocUnsafeSlow(bytesMax)
  }

  /**
   * Concatenates `parts`, which must total at most `bytesMax`.
   * @returns a view that is valid until the next call, or indefinitely after {@link keep}
   */
  join (parts: readonly Uint8Array[]): Buffer {
    let end = 0
    for (let i = 0; i < parts.length; i++) {
      this.#memory.set(parts[i]!, end)
      end += parts[i]!.length
    }
    return this.#memory.subarray(0, end)
  }

  /** Switches to a new buffer. Call it when a socket could not send everything and still needs the current one. */
  keep (): void {
    this.#memory = Buffer.allocUnsafeSlow(this.bytesMax)
  }
}
