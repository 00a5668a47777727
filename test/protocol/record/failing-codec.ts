/** Makes the library of a codec, and the broker's own decoders, fail as they do when memory is short. */
import { createRequire } from 'node:module'
import type { Test } from 'tap'
import { pack } from '../../../src/protocol/record/codecs/unpack.ts'
import { Workspace } from '../../../src/protocol/record/codecs/workspace.ts'
import { Codec } from '../../../src/protocol/record/compression.ts'

const libraries = {
  [Codec.gzip]: ['node:zlib', 'gunzipSync'],
  [Codec.snappy]: ['snappy', 'uncompressSync'],
  [Codec.lz4]: ['lz4-napi', 'decompressFrameSync'],
  [Codec.zstd]: ['node:zlib', 'zstdDecompressSync']
} as const

export const noMemory = new RangeError('Array buffer allocation failed')

/** The next decompression on this thread throws `error`. */
export function failOnce (t: Test, codec: keyof typeof libraries, error: Error = noMemory): void {
  const [name, method] = libraries[codec]
  const library = createRequire(import.meta.url)(name) as Record<string, unknown>
  const real = library[method]
  const { reserve } = Workspace.prototype
  // The first use checks the private interface, which must not meet the failure.
  pack(Codec.zstd, new Uint8Array(1))
  const restore = (): void => {
    Workspace.prototype.reserve = reserve
    library[method] = real
  }
  t.teardown(restore)
  library[method] = Workspace.prototype.reserve = () => {
    restore()
    throw error
  }
}
