/** Small compressed batches that take much work to decompress or to read. */
import { Codec, compress } from '../../../../src/protocol/record/compression.ts'
import { encodeRecords, frameBatch } from '../../../../src/protocol/record/records.ts'

/** A little less than the most that a partition decompresses. */
export const unpackedBytes = 16_000_000
const record = { key: 'k', value: 'v' }

const batchOf = (attributes: Codec, payload: Uint8Array): Uint8Array =>
  frameBatch({ records: [record], attributes, timestamp: 1_700_000_000_000 }, payload)

function varint (value: number): Buffer {
  const bytes: number[] = []
  for (let rest = 2 * value; bytes.push(rest % 128 | (rest >= 128 ? 128 : 0)) && rest >= 128;) {
    rest = Math.floor(rest / 128)
  }
  return Buffer.from(bytes)
}

/** Returns a record with a key, and with headers whose names and values are empty. */
function withHeaders (count: number): Buffer {
  const fields = Buffer.concat([Buffer.of(0, 0, 0, 2, 107, 2, 118), varint(count), Buffer.alloc(2 * count)])
  return Buffer.concat([varint(fields.length), fields])
}

const repeated = (part: Uint8Array, count: number): Uint8Array[] => new Array<Uint8Array>(count).fill(part)

const zeros = (codec: Codec): Uint8Array =>
  batchOf(codec, compress(codec, encodeRecords([{ key: 'k', value: new Uint8Array(unpackedBytes) }])))
const snappyBlock = (bytes: Uint8Array): Uint8Array => Buffer.concat([Buffer.of(0, 0, 0, bytes.length), bytes])

export const costlyBatches: Readonly<Record<string, () => Uint8Array>> = {
  'zeros in gzip': () => zeros(Codec.gzip),
  'zeros in zstd': () => zeros(Codec.zstd),
  'empty headers': () => batchOf(Codec.zstd, compress(Codec.zstd, withHeaders(unpackedBytes / 2))),
  'empty zstd frames': () =>
    batchOf(
      Codec.zstd,
      Buffer.concat([
        ...repeated(Buffer.from('28b52ffd2000010000', 'hex'), 1000),
        compress(Codec.zstd, encodeRecords([record]))
      ])
    ),
  'empty snappy blocks': () =>
    batchOf(
      Codec.snappy,
      Buffer.concat([
        Buffer.from('82534e41505059000000000100000001', 'hex'),
        ...repeated(snappyBlock(Buffer.of(0)), 20_000),
        snappyBlock(compress(Codec.snappy, encodeRecords([record])))
      ])
    )
}

/** The settings of topics that treat compressed batches differently. */
export const topicKinds: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  plain: {},
  compacted: { 'cleanup.policy': 'compact' },
  deduplicated: { 'ringmq.dedup': 'content' },
  delaying: { 'ringmq.delay': 'true' },
  recompressed: { 'compression.type': 'gzip' }
}
