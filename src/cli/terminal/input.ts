/** Helpers for commands that read a file or stdin line by line. */
import { constants, createReadStream, openSync, statSync } from 'node:fs'
import { Socket } from 'node:net'
import { addAbortSignal } from 'node:stream'
import { expandHome } from '../../config/home-path.ts'
import { markedEncoding } from '../../base/text/text-encoding.ts'
import { CliError } from '../failure.ts'

const readBytes = 2 ** 20

/**
 * Warns about input that is not plain UTF-8 with \n line endings. Lines are sent byte for byte, so consumers would see
 * the extra bytes, unless the lines are parsed as JSON or as jobs.
 */
export function noteEncoding (beginning: Buffer, isParsed = false): void {
  const encoding = markedEncoding(beginning)
  noteBareReturns(beginning)
  if (isParsed && (encoding ?? 'utf-8') === 'utf-8') return
  if (encoding === 'utf-8') {
    console.error('note: the input begins with a byte-order mark, which is stored as part of the first line')
  } else if (encoding === undefined && isWindowsText(beginning)) {
    console.error(
      'note: the lines end as on Windows, and their \\r is stored as part of each message; ' +
        "to leave it out, use: tr -d '\\r'"
    )
  } else if (encoding !== undefined) {
    console.error(
      `note: the input is ${encoding.toUpperCase()}, which cannot be split into lines correctly; ` +
        'convert it to UTF-8 first: iconv -f UTF-16 -t UTF-8'
    )
  }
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
