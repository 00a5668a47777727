/**
 * Writes log lines to a file or to stderr in the background, from a bounded buffer: a stalled reader of stderr costs lines, never a
 * stalled reactor. So does a full disk, or a reader that is gone. Pino's own destination writes to a full disk again and again, and
 * neither its close nor the process ends.
 */
import { closeSync, openSync, write, writeSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'

const bufferedCharsMax = 2 ** 20
/** A pipe whose reader is slow is tried again, together for a second. */
const attemptsMax = 20
const retryMs = 50
const stderr = 2
/** No descriptor: the number of the file may soon be that of another. */
const closed = -1
const writeLater = promisify(write)

const open = new Set<LogWriter>()
process.on('exit', () => {
  for (const writer of open) writer.flush()
})

export class LogWriter {
  readonly #path: string | undefined
  #file: number
  #lines: string[] = []
  #chars = 0
  #writing: Promise<void> | undefined

  /** @param path  undefined: stderr. @throws when the file cannot be opened */
  constructor (path: string | undefined) {
    this.#path = path
    this.#file = path === undefined ? stderr : openSync(path, 'a')
    open.add(this)
  }

  write (line: string): void {
    if (this.#chars + line.length > bufferedCharsMax) return
    this.#lines.push(line)
    this.#chars += line.length
    this.#writing ??= this.#writeAll()
  }

  /** Writes what is buffered, blocking. */
  flush (): void {
    let rest = this.#take()
    try {
      while (rest.length > 0) rest = rest.subarray(writeSync(this.#file, rest))
    } catch {
      // There is no one left to tell.
    }
  }

  /** Goes on in the file that stands at the path now. */
  async reopen (): Promise<void> {
    const before = this.#file
    this.#file = openSync(this.#path!, 'a')
    await this.#writing
    closeSync(before)
  }

  /** Lines for a file that come later are lost. */
  async close (): Promise<void> {
    while (this.#writing !== undefined) await this.#writing
    if (!open.delete(this) || this.#file === stderr) return
    closeSync(this.#file)
    this.#file = closed
  }

  async #writeAll (): Promise<void> {
    // Lines of the same moment leave together, or with a flush.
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
        if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') return
        attempts++
        await setTimeout(retryMs)
      }
    }
  }

  #take (): Buffer {
    const lines = this.#lines.join('')
    this.#lines = []
    this.#chars = 0
    return Buffer.from(lines)
  }
}
