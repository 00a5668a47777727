/** Compressed inputs in the forms that clients write, and the comparison of the broker's codecs with the libraries. */
import { constants, zstdCompressSync } from 'node:zlib'
import { compressFrameSync } from 'lz4-napi'
import type { Test } from 'tap'
import { xxhash32 } from '../../../src/base/encoding/xxhash32.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { decodeLz4, decodeSnappy } from '../../../src/protocol/record/codecs/block-frames.ts'
import { withUnpacked } from '../../../src/protocol/record/codecs/unpack.ts'
import { Workspace } from '../../../src/protocol/record/codecs/workspace.ts'
import {
  Codec,
  compress,
  CompressionError,
  decompress,
  UnpackedSizeError,
  viewOf
} from '../../../src/protocol/record/compression.ts'
import { firstSeed } from '../../support/seeds.ts'

export const codecNames = ['gzip', 'snappy', 'lz4', 'zstd'] as const
type CodecName = typeof codecNames[number]
type Below = (end: number) => number

function drawing (seed: number): Below {
  const random = seededRandom(seed)
  return end => random.uint32() % end
}

/** Returns noise that alternates with repetitions of all lengths and distances. */
export function sampleContent (size: number, below = drawing(firstSeed)): Buffer {
  const bytes = Buffer.alloc(size)
  for (let at = 0; at < size;) {
    const distance = below(3) === 0 ? 0 : below(1 + Math.min(at, 1 << below(17)))
    const end = Math.min(size, at + 1 + below(1 << below(11)))
    for (; at < end; at++) bytes[at] = distance === 0 ? below(256) : bytes[at - distance]!
  }
  return bytes
}

const thirdsOf = (bytes: Buffer): Buffer[] =>
  [0, 1, 2].map(i => bytes.subarray(i * bytes.length / 3, (i + 1) * bytes.length / 3))

function lz4Frame (descriptor: number[], parts: Buffer[]): Buffer {
  const checksum = xxhash32(viewOf(Buffer.from(descriptor)), 0, descriptor.length) >> 8
  const blocks = parts.map(part => compressFrameSync(part).subarray(7, -4))
  return Buffer.concat([Buffer.of(0x04, 0x22, 0x4d, 0x18, ...descriptor, checksum), ...blocks, Buffer.alloc(4)])
}

const bigEndian = (value: number): number[] => [24, 16, 8, 0].map(shift => value >> shift & 0xff)
const streamed = { [constants.ZSTD_c_contentSizeFlag]: 0 }

export const forms: Readonly<Record<CodecName, Readonly<Record<string, (content: Buffer) => Uint8Array>>>> = {
  gzip: {
    'one member': content => compress(Codec.gzip, content),
    'three members': content => Buffer.concat(thirdsOf(content).map(part => compress(Codec.gzip, part)))
  },
  snappy: {
    'a raw block': content => compress(Codec.snappy, content),
    "Java's framing": content =>
      Buffer.concat([
        Buffer.from('82534e41505059000000000100000001', 'hex'),
        ...thirdsOf(content).map(part => compress(Codec.snappy, part))
          .flatMap(block => [Buffer.from(bigEndian(block.length)), block])
      ])
  },
  lz4: {
    'a plain frame': content => compressFrameSync(content),
    checksums: content => compressFrameSync(content, { contentChecksum: true, blockChecksums: true }),
    'three blocks of up to 4 MiB': content => lz4Frame([0x60, 0x70], thirdsOf(content)),
    'a stated size': content => lz4Frame([0x68, 0x70, ...bigEndian(content.length).reverse(), 0, 0, 0, 0], [content])
  },
  zstd: {
    'a stated size': content => compress(Codec.zstd, content),
    'a checksum': content => zstdCompressSync(content, { params: { ...streamed, [constants.ZSTD_c_checksumFlag]: 1 } }),
    'a small window': content =>
      zstdCompressSync(content, { params: { ...streamed, [constants.ZSTD_c_windowLog]: 10 } }),
    'three frames': content =>
      Buffer.concat(thirdsOf(content).map(part => zstdCompressSync(part, { params: streamed })))
  }
}

function damage (intact: Uint8Array, below: Below): Buffer {
  let bytes = Buffer.from(intact)
  for (let left = 1 + below(1 + below(4)); left > 0 && bytes.length > 0; left--) {
    // Most checks concern the beginning and the end.
    const near = below(Math.min(24, bytes.length))
    const at = [near, bytes.length - 1 - near][below(6)] ?? below(bytes.length)
    const kind = below(12)
    if (kind === 0) bytes = bytes.subarray(0, at)
    else if (kind === 1) bytes = Buffer.concat([bytes.subarray(0, at + 1), bytes.subarray(below(bytes.length))])
    else if (kind === 2) bytes.fill(255 * below(2), at, Math.min(bytes.length, at + 1 + below(6)))
    else if (kind < 6) bytes[at]! += 1 - 2 * below(2)
    else bytes[at]! ^= kind < 9 ? 1 << below(8) : 1 + below(255)
  }
  return bytes
}

/** Returns the content as text, the kind of the error, or undefined if there is neither. */
function outcomeOf (decode: () => Uint8Array | undefined): string | undefined {
  try {
    const content = decode()
    return content && `=${Buffer.from(content).toString('latin1')}`
  } catch (error) {
    if (!(error instanceof CompressionError)) throw error
    return error instanceof UnpackedSizeError ? 'too large' : 'invalid'
  }
}

/** Asserts that each damaged input is either left to the library, or has the same outcome as there. */
export function compareOnDamage (t: Test, name: CodecName, count: number): void {
  const [codec, below, workspace] = [Codec[name], drawing(firstSeed), new Workspace()]
  const own = (bytes: Uint8Array, bytesMax: number): Uint8Array | undefined => {
    if (name === 'gzip' || name === 'zstd') return withUnpacked(codec, bytes, bytesMax, content => Buffer.from(content))
    workspace.clear()
    const isDecoded = (name === 'lz4' ? decodeLz4 : decodeSnappy)(bytes, workspace, bytesMax)
    return isDecoded ? workspace.memory.subarray(0, workspace.end) : undefined
  }
  const packers = Object.values(forms[name])
  const inputsPerSample = 50
  let accepted = 0
  for (let sample = 0; sample < count / inputsPerSample; sample++) {
    const content = sampleContent(3 + below(below(50) === 0 ? 150_000 : 16 << below(9)), below)
    const intact = packers[sample % packers.length]!(content)
    for (let i = 0; i < inputsPerSample; i++) {
      const bytes = damage(intact, below)
      const bytesMax = below(8) === 0 ? content.length - below(2) : 2 ** 21
      const outcome = outcomeOf(() => own(bytes, bytesMax))
      if (outcome === undefined) continue
      if (outcome.startsWith('=')) accepted++
      if (outcome === outcomeOf(() => decompress(codec, bytes, bytesMax))) continue
      t.fail(`seed ${firstSeed}: the library differs at a limit of ${bytesMax} on ${bytes.toString('hex')}`)
      return
    }
  }
  t.ok(accepted > 0, `${name} agrees on ${count} damaged inputs, and accepts ${accepted}`)
}
