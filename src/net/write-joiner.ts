/**
 * A buffer that joins a connection's short responses into one write, because a copy costs less than a vectored write.
 * The kernel nearly always accepts the bytes within the write, so all connections of a thread share one buffer. If it
 * does not, the socket keeps the buffer and the joiner allocates a new one.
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
