/** Helpers for commands that read a file or stdin line by line. */
import { constants, createReadStream, openSync, statSync } from 'node:fs'
import { Socket } from 'node:net'
import { addAbortSignal } from 'node:stream'
import { expandHome } from '../../config/home-path.ts'
import { getBOMEncoding } from '../../base/text/text-encoding.ts'
import { CliError, usageError } from '../failure.ts'

const readBytes = 2 ** 20

/**
 * Checks that input can be split into lines at the byte \n. Lines are sent byte for byte, so it also warns that
 * consumers would see a \r, unless the lines are parsed as JSON or as jobs.
 * @throws CliError
 */
export function checkLines (beginning: Buffer, isParsed: boolean): void {
  if (getBOMEncoding(beginning)?.startsWith('utf-16')) {
    throw usageError('the input is UTF-16, which cannot be split into lines; convert it with: iconv -f UTF-16 -t UTF-8')
  }
  noteBareReturns(beginning)
  if (isParsed || !isWindowsText(beginning)) return
  console.error(
    'note: the lines end as on Windows, and their \\r is stored as part of each message; ' +
      "to leave it out, use: tr -d '\\r'"
  )
}

/** Warns about lines that end with \r alone. They are not split, because a single value may contain that byte. */
function noteBareReturns (beginning: Buffer): void {
  // A last \r may be followed by its \n in the next chunk, and an editor may have added a last \n.
  const inner = beginning.subarray(0, beginning.at(-1) === 0x0a ? -2 : -1)
  if (inner.includes('\n') || !inner.includes('\r')) return
  console.error("note: lines that end with \\r alone are read as one line; to split them, use: tr '\\r' '\\n'")
}

function isWindowsText (beginning: Buffer): boolean {
  const lineEnd = beginning.indexOf('\n')
  return lineEnd > 0 && beginning[lineEnd - 1] === 0x0d
}

export interface InputFile {
  readonly path: string
  readonly bytes: number
  /** Whether it is a pipe, such as `<(tail -f app.log)`, which may stay quiet for hours. */
  readonly isPipe: boolean
}

export function openFile (typed: string): InputFile {
  const path = expandHome(typed)
  try {
    const status = statSync(path)
    if (status.isDirectory()) throw new Error('it is a folder')
    return { path, bytes: status.size, isPipe: status.isFIFO() }
  } catch (error) {
    throw new CliError(`cannot read ${path}: ${(error as Error).message}`)
  }
}

/** Reads a file, or stdin without one, until `signal` is aborted. */
export function readInput (file: InputFile | undefined, signal: AbortSignal): AsyncIterable<Buffer> {
  if (file === undefined) return addAbortSignal(signal, process.stdin)
  // A file's stream cannot end while its read waits. Only Linux is known to report the end of a named pipe to a socket.
  if (!file.isPipe || process.platform !== 'linux') {
    return createReadStream(file.path, { highWaterMark: readBytes, signal })
  }
  const fd = openSync(file.path, constants.O_RDONLY | constants.O_NONBLOCK)
  return addAbortSignal(signal, new Socket({ fd, readable: true, writable: false }))
}
