/**
 * Writes log lines to a file or to stderr asynchronously, from a bounded buffer. If the disk is full, or the reader of
 * stderr stalls or exits, lines are dropped and the reactor never blocks. Pino's own destination is not used because it
 * retries for ever on a full disk, which hangs both its `close` and the process.
 */
import { closeSync, openSync, write, writeSync } from 'node:fs'
import { promisify } from 'node:util'
import { realDelay } from '../host/real-timers.ts'

/** A write to a full pipe is retried for one second in total. */
const attemptsMax = 20
const retryMs = 50
const stderr = 2
const newline = 10
/** Replaces the stored file descriptor after `close`, because the OS may reuse the old number for another file. */
const closed = -1
const writeLater = promisify(write)

const open = new Set<LogWriter>()
process.on('exit', () => {
  for (const writer of open) writer.flush()
})

export interface LogWriterOptions {
  /** The maximum number of buffered characters. Lines that do not fit are dropped. */
  readonly charsMax?: number
  /** Called with the number of lines that were dropped. */
  readonly onDropped?: (count: number) => void
  /** The mode with which the file is created, also after a rotation. */
  readonly mode?: number | undefined
}

export class LogWriter {
  readonly #path: string | undefined
  readonly #mode: number | undefined
  readonly #charsMax: number
  readonly #onDropped: LogWriterOptions['onDropped']
  #file: number
  #lines: string[] = []
  #chars = 0
  #writing: Promise<void> | undefined

  /**
   * @param path  the log file, or undefined for stderr
   * @throws if the file cannot be opened
   */
  constructor (path: string | undefined, { charsMax = 2 ** 20, onDropped, mode }: LogWriterOptions = {}) {
    this.#path = path
    this.#mode = mode
    this.#charsMax = charsMax
    this.#onDropped = onDropped
    this.#file = path === undefined ? stderr : openSync(path, 'a', mode)
    open.add(this)
  }

  write (line: string): void {
    if (this.#chars + line.length > this.#charsMax) return this.#onDropped?.(1)
    this.#lines.push(line)
    this.#chars += line.length
    this.#writing ??= this.#writeAll()
  }

  /** Writes the buffered lines synchronously. */
  flush (): void {
    let rest = this.#take()
    try {
      while (rest.length > 0) rest = rest.subarray(writeSync(this.#file, rest))
    } catch {
      // The log itself has failed, so there is nowhere to report the error.
    }
  }

  /** Opens the path again and closes the old file. This is needed after the log file has been rotated. */
  async reopen (): Promise<void> {
    const before = this.#file
    this.#file = openSync(this.#path!, 'a', this.#mode)
    await this.#writing
    closeSync(before)
  }

  /** Waits for the buffered lines and closes the file. Later lines are lost, unless they go to stderr. */
  async close (): Promise<void> {
    while (this.#writing !== undefined) await this.#writing
    if (!open.delete(this) || this.#file === stderr) return
    closeSync(this.#file)
    this.#file = closed
  }

  async #writeAll (): Promise<void> {
    // Wait one microtask, so that lines logged right after this one join the same write, or a synchronous `flush`.
    await undefined
    while (this.#lines.length > 0) await this.#writePart(this.#take())
    this.#writing = undefined
  }

  async #writePart (part: Buffer): Promise<void> {
    const file = this.#file
    for (let attempts = 0; part.length > 0 && attempts < attemptsMax;) {
      try {
        const { bytesWritten } = await writeLater(file, part)
        part = part.subarray(bytesWritten)
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') break
        attempts++
        await realDelay(retryMs)
      }
    }
    if (part.length > 0) this.#onDropped?.(part.reduce((lines, byte) => byte === newline ? lines + 1 : lines, 0))
  }

  #take (): Buffer {
    const lines = this.#lines.join('')
    this.#lines = []
    this.#chars = 0
    return Buffer.from(lines)
  }
}
