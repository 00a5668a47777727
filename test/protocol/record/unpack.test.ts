/** The broker's codecs give what the libraries give, in memory that they reuse. */
import t from 'tap'
import {
  dropIdleCodecs,
  keptCodecBytes,
  pack,
  unpacksBeyond,
  withUnpacked
} from '../../../src/protocol/record/codecs/unpack.ts'
import { smallAreaBytes } from '../../../src/protocol/record/codecs/workspace.ts'
import { Codec, compress, CompressionError, decompress } from '../../../src/protocol/record/compression.ts'
import { codecNames, compareOnDamage, forms, sampleContent } from './codec-kit.ts'

const small = sampleContent(32_768)
const large = Buffer.alloc(smallAreaBytes + 1, small.subarray(0, 500))

/** Returns the memory in which the content was lent, or undefined if the content was wrong. */
const memoryOf = (codec: Codec, content: Buffer, packed = compress(codec, content)): ArrayBufferLike | undefined =>
  withUnpacked(codec, packed, content.length, lent => content.equals(lent) ? lent.buffer : undefined)
const textOf = (codec: Codec, hex: string): string =>
  withUnpacked(codec, Buffer.from(hex.replaceAll(' ', ''), 'hex'), 100, lent => Buffer.from(lent).toString())

for (const [size, content] of Object.entries({ small, large })) {
  t.test(`${size} batches of all forms share one buffer, and keep to their limit`, async t => {
    const shared = memoryOf(Codec.lz4, content)
    t.equal(shared?.byteLength === smallAreaBytes, content === small)
    for (const name of codecNames) {
      for (const [form, packer] of Object.entries(forms[name])) {
        const packed = packer(content)
        t.ok(unpacksBeyond(Codec[name], packed, content.length - 1))
        t.ok(shared !== undefined && memoryOf(Codec[name], content, packed) === shared, `${name} with ${form}`)
      }
    }
  })
}

t.test('damaged input has the same outcome as with the libraries', async t => {
  for (const name of codecNames) compareOnDamage(t, name, name === 'lz4' || name === 'snappy' ? 3000 : 300)
})

t.test('a match reaches only the output of its own block', async t => {
  const lz4 = (distance: string): string => `04224d18604082 01000080 61 06000000 1062${distance}1063 00000000`
  t.equal(textOf(Codec.lz4, lz4('0100')), 'abbbbbc')
  t.throws(() => textOf(Codec.lz4, lz4('0200')), CompressionError)
  t.equal(textOf(Codec.snappy, '05 0061 0f01000000'), 'aaaaa')
  for (const distance of ['00000000', '02000000', 'ffffffff']) {
    t.throws(() => textOf(Codec.snappy, `05 0061 0f${distance}`), CompressionError)
  }
})

t.test('a zstd match beyond the window fails, whatever window an earlier frame had', async t => {
  const noise = Buffer.from(compress(Codec.gzip, small))
  const content = Buffer.concat([noise, Buffer.alloc(900_000), noise])
  const packed = forms.zstd['a checksum']!(content)
  t.ok(memoryOf(Codec.zstd, content, packed))
  const windowOf128KiB = (17 - 10) << 3
  t.throws(() => memoryOf(Codec.zstd, content, packed.with(5, windowOf128KiB)), CompressionError)
})

t.test('lent bytes stay intact while their borrower uses the codecs', async t => {
  const other = Buffer.from('other')
  withUnpacked(Codec.lz4, compress(Codec.lz4, small), small.length, lent => {
    t.ok(memoryOf(Codec.snappy, other))
    const packed = [pack(Codec.zstd, lent), pack(Codec.zstd, other)]
    t.ok(small.equals(decompress(Codec.zstd, packed[0]!, small.length)))
    t.ok(other.equals(decompress(Codec.zstd, packed[1]!, other.length)))
    t.ok(small.equals(lent))
  })
})

t.test('a borrower cannot return the lent bytes, and its error ends the loan', async t => {
  const before = memoryOf(Codec.lz4, small)
  t.throws(() => withUnpacked(Codec.lz4, compress(Codec.lz4, small), Infinity, lent => lent.subarray(1)), /borrowed/)
  t.ok(memoryOf(Codec.lz4, small) === before)
})

t.test('pressure drops the memory only once no compressed batch has used it', async t => {
  t.ok(memoryOf(Codec.zstd, small))
  dropIdleCodecs()
  t.equal(keptCodecBytes(), smallAreaBytes)
  t.ok(memoryOf(Codec.none, small))
  dropIdleCodecs()
  t.equal(keptCodecBytes(), 0)
  t.ok(memoryOf(Codec.zstd, small))
})
