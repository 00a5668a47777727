/** Opens the input of `produce` and `jobs put`, which is a file or stdin. */
import { constants, createReadStream, openSync, statSync } from 'node:fs'
import { Socket } from 'node:net'
import { addAbortSignal, PassThrough, pipeline, type Readable } from 'node:stream'
import { expandHome } from '../../config/home-path.ts'
import { CliError, usageError } from '../failure.ts'

/** Each read costs a round trip to a helper thread. */
const readBytes = 2 ** 20
/** The lines of a larger chunk would outlive the garbage collector's cheap young generation. */
const chunkBytes = 2 ** 17
const pauseMs = 1000

/** The empty chunk which says that a pipe is still open, but has been quiet for `pauseMs`. */
export const pause = Buffer.alloc(0)

export const rawOption = ['--raw', 'keep every byte but the \\n between lines, and check none'] as const

export interface InputFlags {
  readonly file?: string
  readonly whole?: boolean
  readonly raw?: boolean
}

/** @param text  the argument that stands in for the input */
export function checkInputFlags (text: string | undefined, { file, whole, raw }: InputFlags): void {
  if (text !== undefined && (file ?? whole) !== undefined) {
    throw usageError('a text as an argument cannot be combined with --file or --whole')
  }
  if (text === '-' && raw !== true) throw usageError('to read stdin, leave out the "-"; to store a "-", add --raw')
}

export interface InputFile {
  readonly path: string
  readonly bytes: number
  /** Whether it is a pipe, such as `<(tail -f app.log)`, which may stay quiet for hours. */
  readonly isPipe: boolean
}

/** Returns undefined for stdin. */
export function openFile (typed = '-'): InputFile | undefined {
  if (typed === '-') return undefined
  const path = expandHome(typed)
  try {
    const status = statSync(path)
    if (status.isDirectory()) throw new Error('it is a folder')
    return { path, bytes: status.size, isPipe: status.isFIFO() }
  } catch (error) {
    throw new CliError(`cannot read ${path}: ${(error as Error).message}`)
  }
}

/**
 * Reads a file, or stdin without one, until `signal` is aborted.
 * @param hint  tells a user at a terminal what to type
 */
export function readInput (file: InputFile | undefined, signal: AbortSignal, hint: string): AsyncIterable<Buffer> {
  if (file === undefined) {
    if (process.stdin.isTTY) console.error(`${hint}; Ctrl-D ends`)
    return withPauses(addAbortSignal(signal, process.stdin))
  }
  // A file's stream cannot end while its read waits. Only Linux is known to report the end of a named pipe to a socket.
  if (!file.isPipe || process.platform !== 'linux') {
    return inChunks(createReadStream(file.path, { highWaterMark: readBytes, signal }))
  }
  const fd = openSync(file.path, constants.O_RDONLY | constants.O_NONBLOCK)
  return withPauses(addAbortSignal(signal, new Socket({ fd, readable: true, writable: false })))
}

async function* inChunks (reads: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  for await (const read of reads) {
    for (let at = 0; at < read.length; at += chunkBytes) yield read.subarray(at, at + chunkBytes)
  }
}

async function* withPauses (pipe: Readable): AsyncGenerator<Buffer> {
  const chunks = pipeline(pipe, new PassThrough({ objectMode: true, highWaterMark: 1 }), () => clearTimeout(timer))
  const timer = setTimeout(() => chunks.writable && chunks.write(pause), pauseMs)
  pipe.on('data', () => timer.refresh())
  yield* chunks
}

export async function readAll (input: AsyncIterable<Buffer>, bytesMax: number): Promise<Buffer> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of input) {
    chunks.push(chunk)
    bytes += chunk.length
    if (bytes > bytesMax) throw new RangeError(`the input is longer than ${bytesMax} bytes`)
  }
  return Buffer.concat(chunks, bytes)
}
