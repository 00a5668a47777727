/**
 * How the broker decompresses: into memory that the thread reuses, and lends to one caller at a time. A new buffer and
 * context for each batch would cost more in garbage collections than the decoding itself.
 *
 * The results, errors and limits are those of `decompress`, whose libraries take over wherever this layer cannot serve.
 * The SDK must not import it, because it uses a private interface of Node.js.
 *
 * An exact `chunkSize` for the public functions of `node:zlib` helps gzip, but zstd still takes twice as long. Decoding
 * LZ4 in JavaScript takes four times as long as in WebAssembly.
 */
import { assert } from '../../../base/assert.ts'
import { avoidedInterfaces, failedCheck, privateInterfaces } from '../../../base/private-interfaces.ts'
import { Codec, compress, decompress, UnpackedSizeError, usualGrowthMax, withWorkMax } from '../compression.ts'
import { batchBytesOf, batchHeaderBytes, codecOf } from '../record-batch.ts'
import { decodeLz4, decodeSnappy } from './block-frames.ts'
import { smallAreaBytes, Workspace, WorkspaceError } from './workspace.ts'
import { checkZlibHandles, ZlibHandle } from './zlib-handle.ts'
import { decodeZstd } from './zstd-frames.ts'

/** More output than this counts as unusual even for a large input, which bounds the memory of finding out. */
const probedBytesMax = 16 * 2 ** 20
/** A context grows with its input, and for a larger input a new one costs little in comparison. */
const packedBytesMax = 256 * 1024

const gzip = new ZlibHandle('Gunzip')
const zstd = new ZlibHandle('ZstdDecompress')
const zstdPacker = new ZlibHandle('ZstdCompress')
let workspace: Workspace | undefined
let isLent = false
let wasUsed = false
let lacksWorkspace = false
let hasCheckedHandles = false
let warn: ((text: string) => void) | undefined

/**
 * Calls `use` with the decompressed bytes, and returns its result. The bytes are valid only until `use` returns, so it
 * must copy what it keeps. It may decompress other bytes meanwhile.
 *
 * @throws as {@link decompress} and `use` do
 */
export function withUnpacked<Result> (
  codec: number,
  bytes: Uint8Array,
  bytesMax: number,
  use: (content: Uint8Array) => Result
): Result {
  if (codec === Codec.none || isLent) return use(decompress(codec, bytes, bytesMax))
  isLent = true
  try {
    const content = decompress(codec, bytes, bytesMax, intoWorkspace)
    const result = use(content)
    assert(!ArrayBuffer.isView(result) || result.buffer !== workspace?.memory.buffer, 'borrowed bytes are not returned')
    return result
  } finally {
    isLent = false
    workspace?.clear()
  }
}

/** Like {@link withUnpacked}, for the records of a batch. `bytesMax` does not apply to an uncompressed one. */
export function withPayload<Result> (
  batch: Uint8Array,
  bytesMax: number,
  use: (payload: Uint8Array) => Result
): Result {
  const codec = codecOf(batch, 0)
  const stored = batch.subarray(batchHeaderBytes, batchBytesOf(batch, 0))
  return codec === Codec.none ? use(stored) : withUnpacked(codec, stored, bytesMax, use)
}

/**
 * Like {@link compress}, but zstd reuses its context. For gzip, that gave no clear gain. The result belongs to the
 * caller.
 */
export function pack (codec: Codec, bytes: Uint8Array): Uint8Array {
  if (codec !== Codec.zstd || bytes.length > packedBytesMax) return compress(codec, bytes)
  return withWorkspace(into => {
    if (!mayUseHandles(into)) return undefined
    // Any lent bytes lie before this.
    const start = into.end
    try {
      zstdPacker.write(bytes, 0, bytes.length, into, Infinity)
      return Buffer.from(into.memory.subarray(start, into.end))
    } finally {
      into.end = start
    }
  }) ?? compress(codec, bytes)
}

export function unpacksBeyond (codec: number, bytes: Uint8Array, bytesMax: number): boolean {
  try {
    return withUnpacked(codec, bytes, bytesMax, () => false)
  } catch (error) {
    return error instanceof UnpackedSizeError
  }
}

/** Whether decompressing the bytes takes more work than ordinary data does. Finding that out does not. */
export function takesExcessWork (codec: number, bytes: Uint8Array): boolean {
  const workMax = usualGrowthMax * bytes.length
  return withWorkMax(workMax, () => unpacksBeyond(codec, bytes, Math.min(workMax, probedBytesMax)))
}

/** The size of the memory that this thread keeps for its output. */
export const keptCodecBytes = (): number => workspace === undefined ? 0 : smallAreaBytes

/** Frees this thread's contexts and memory, unless they were used since the last call and would just be made again. */
export function dropIdleCodecs (): void {
  if (!wasUsed) drop()
  wasUsed = false
}

function drop (): void {
  for (const handle of [gzip, zstd, zstdPacker]) handle.close()
  workspace = undefined
}

/** Sets the function that is told if this thread falls back to the libraries for good. */
export function onCodecFallback (listener: (text: string) => void): void {
  warn = listener
}

function intoWorkspace (codec: number, bytes: Uint8Array, bytesMax: number): Uint8Array | undefined {
  return withWorkspace(into => decode(codec, bytes, into, bytesMax) ? into.memory.subarray(0, into.end) : undefined)
}

function withWorkspace (run: (workspace: Workspace) => Uint8Array | undefined): Uint8Array | undefined {
  wasUsed = true
  try {
    return lacksWorkspace ? undefined : run(workspace ??= new Workspace())
  } catch (error) {
    if (!(error instanceof WorkspaceError)) throw error
    lacksWorkspace = true
    drop()
    warn?.(`WebAssembly is unavailable (${error.message}), so each batch is decompressed into new buffers`)
    return undefined
  }
}

function decode (codec: number, bytes: Uint8Array, into: Workspace, bytesMax: number): boolean {
  switch (codec) {
    case Codec.gzip:
      if (!mayUseHandles(into)) return false
      gzip.write(bytes, 0, bytes.length, into, bytesMax)
      return true
    case Codec.snappy:
      return decodeSnappy(bytes, into, bytesMax)
    case Codec.lz4:
      return decodeLz4(bytes, into, bytesMax)
    case Codec.zstd:
      return mayUseHandles(into) && decodeZstd(bytes, into, bytesMax, zstd)
    default:
      return false
  }
}

/** The check waits for the first use, because loading node:zlib costs a thread half a MiB. */
function mayUseHandles (into: Workspace): boolean {
  if (avoidedInterfaces.has('zlib-handles')) return false
  try {
    if (!hasCheckedHandles) checkZlibHandles(into)
    hasCheckedHandles = true
  } catch (error) {
    const reason = failedCheck('zlib-handles', (error as Error).message)
    avoidedInterfaces.set('zlib-handles', reason)
    warn?.(`${reason}, so ${privateInterfaces['zlib-handles']}`)
  }
  return hasCheckedHandles
}
