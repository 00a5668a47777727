/** Detects output that could not be written: `console.log` ignores errors such as a full disk. */
let failure: NodeJS.ErrnoException | undefined
let isWatched = false

export function watchStdout (): void {
  failure = undefined
  if (isWatched) return
  isWatched = true
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    failure ??= error
  })
}

/**
 * Waits until all output is written. Returns the first error; a reader that ended early, such as `head`, does not count
 * as one.
 */
export async function stdoutFailure (): Promise<NodeJS.ErrnoException | undefined> {
  await new Promise<void>(resolve => process.stdout.write('', () => setImmediate(resolve)))
  return failure?.code === 'EPIPE' ? undefined : failure
}

/** Whether a write to stdout has failed, so that further output would be lost. */
export const isStdoutClosed = (): boolean => failure !== undefined

const gatheredBytes = 256 * 1024

/** Buffers small writes to stdout. */
export class GatheredOutput {
  #buffer = new Uint8Array(2 * gatheredBytes)
  #bytes = 0

  /** Whether the caller should {@link flush}. */
  get isFull (): boolean {
    return this.#bytes >= gatheredBytes
  }

  /** Adds the bytes and one more, which is a line's end by default. It must not be called during a flush. */
  write (bytes: Uint8Array, last = 0x0a): void {
    const end = this.#bytes + bytes.length
    if (end >= this.#buffer.length) {
      const larger = new Uint8Array(end + this.#buffer.length)
      larger.set(this.#buffer)
      this.#buffer = larger
    }
    this.#buffer.set(bytes, this.#bytes)
    this.#buffer[end] = last
    this.#bytes = end + 1
  }

  async flush (): Promise<void> {
    if (this.#bytes === 0 || isStdoutClosed()) return
    const bytes = Buffer.from(this.#buffer.buffer, 0, this.#bytes)
    this.#bytes = 0
    await new Promise<void>(resolve => process.stdout.write(bytes, () => resolve()))
  }
}
