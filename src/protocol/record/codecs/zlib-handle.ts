/**
 * The private interface `zlib-handles`: the native handle behind a stream of node:zlib. The public functions
 * build a stream, a context and buffers for every call, whereas a handle lasts and writes into the caller's memory.
 */
import { Codec, compress, expectAtMost, zlib } from '../compression.ts'
import type { Workspace } from './workspace.ts'

type Kind = 'Gunzip' | 'ZstdDecompress' | 'ZstdCompress'
type Range = [bytes: Uint8Array, at: number, count: number]

interface Stream {
  readonly _handle: {
    writeSync(flush: number, ...inputAndOutput: [...Range, ...Range]): void
    onerror(message: string, errno: number, code: string): void
  }
  /** What the last write has left of its output and of its input. */
  readonly _writeState: Uint32Array
  _processChunk(input: Uint8Array, flush: number): Uint8Array
  reset(): void
  destroy(): void
}

/** The public functions take the same steps. With others, zstd would judge some damaged frames differently. */
const decodingStepBytes = 16 * 1024
/** The size of a stream's own buffer, which is the least that Node.js allows. */
const chunkSize = 64

const openStream = (kind: Kind): Stream => zlib()[`create${kind}`]({ chunkSize }) as unknown as Stream
const finishOf = (kind: Kind): number => zlib().constants[kind === 'Gunzip' ? 'Z_FINISH' : 'ZSTD_e_end']

export class ZlibHandle {
  readonly #kind: Kind
  #stream: Stream | undefined
  #finish = 0
  #error: Error | undefined

  constructor (kind: Kind) {
    this.#kind = kind
  }

  /**
   * Appends the output for a whole input. To decompress zstd, that must be exactly one complete frame.
   * @throws UnpackedSizeError, or the error that the public function would throw
   */
  write (bytes: Uint8Array, start: number, end: number, into: Workspace, bytesMax: number): void {
    const stream = this.#stream ??= this.#open()
    const left = stream._writeState
    // Compression gets more space than it can need, because a further step could begin a second frame.
    const stepBytes = this.#kind === 'ZstdCompress' ? end - start + (end - start >> 7) + 1024 : decodingStepBytes
    try {
      let at = start
      do {
        into.reserve(stepBytes)
        stream._handle.writeSync(this.#finish, bytes, at, end - at, into.memory, into.end, stepBytes)
        if (this.#error !== undefined) throw this.#error
        expectAtMost(bytesMax, into.end += stepBytes - left[0]!)
        at = end - left[1]!
      } while (left[0] === 0)
      // zstd is ready for the next frame by itself, and older versions of Node.js would replace its context.
      if (this.#kind === 'Gunzip') stream.reset()
    } catch (error) {
      this.close()
      throw error
    }
  }

  /** Frees the context at once. The next call makes a new one. */
  close (): void {
    this.#stream?.destroy()
    this.#stream = this.#error = undefined
  }

  #open (): Stream {
    const stream = openStream(this.#kind)
    this.#finish = finishOf(this.#kind)
    stream._handle.onerror = (message, _errno, code) => {
      this.#error = Object.assign(new Error(message), { code })
    }
    return stream
  }
}

/** Throws if the handles do not behave as {@link ZlibHandle} expects. */
export function checkZlibHandles (workspace: Workspace): void {
  const content = Buffer.alloc(decodingStepBytes + 1, 'sample')
  const [gzipped, frame] = [compress(Codec.gzip, content), compress(Codec.zstd, content)]
  checkHandle('Gunzip', gzipped, content, workspace)
  checkHandle('ZstdDecompress', frame, content, workspace)
  checkHandle('ZstdCompress', content, frame, workspace)
}

function checkHandle (kind: Kind, input: Uint8Array, output: Uint8Array, workspace: Workspace): void {
  checkArguments(kind, input)
  const handle = new ZlibHandle(kind)
  const start = workspace.end
  const damaged = Buffer.from(input).fill(0xff, 4)
  const outcomes = [input, input, damaged].map(bytes => {
    try {
      handle.write(bytes, 0, bytes.length, workspace, start + decodingStepBytes + 1)
      return Buffer.compare(output, workspace.memory.subarray(start, workspace.end)) === 0 ? 'same' : 'other'
    } catch (error) {
      return (error as NodeJS.ErrnoException).code
    } finally {
      workspace.end = start
    }
  }).join()
  handle.close()
  const expected = { Gunzip: 'Z_DATA_ERROR', ZstdDecompress: 'ZSTD_error_', ZstdCompress: 'other' }[kind]
  if (!outcomes.startsWith(`same,same,${expected}`)) throw new Error(`three writes to ${kind} gave ${outcomes}`)
}

/** Wrong arguments would abort the process, so this first watches which ones Node.js itself passes. */
function checkArguments (kind: Kind, input: Uint8Array): void {
  const stream = openStream(kind)
  const write = stream._handle.writeSync.bind(stream._handle)
  let seen: string | undefined
  stream._handle.writeSync = (...all) => {
    seen ??= all.map(one => ArrayBuffer.isView(one) ? `${one.length} bytes` : one).join()
    write(...all)
  }
  stream._processChunk(input, finishOf(kind))
  if (seen !== [finishOf(kind), `${input.length} bytes`, 0, input.length, `${chunkSize} bytes`, 0, chunkSize].join()) {
    throw new Error(`a write has the arguments ${seen}`)
  }
}
