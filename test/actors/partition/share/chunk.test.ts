/** Which records a read of the log yields, and how they are put into a response. */
import t from 'tap'
import { BufferPool } from '../../../../src/actors/partition/buffer-pool.ts'
import { ChunkReader } from '../../../../src/actors/partition/share/chunk-reader.ts'
import { Chunk } from '../../../../src/actors/partition/share/chunk.ts'
import { noKey } from '../../../../src/actors/partition/share/key-chains.ts'
import { Codec, compress } from '../../../../src/protocol/record/compression.ts'
import { leaderChangeBatch } from '../../../../src/protocol/record/control-record.ts'
import { batchHeaderBytes, codecOf } from '../../../../src/protocol/record/record-batch.ts'
import { buildBatch, encodeRecords, frameBatch, type RecordInput } from '../../../../src/protocol/record/records.ts'
import type { Outbox } from '../../../../src/runtime/actor.ts'
import { batchOf, Leader, lowerLimits, range } from './kit.ts'

const noOutbox = {} as Outbox
const gzipped = (records: RecordInput[]): Uint8Array =>
  frameBatch({ records, attributes: Codec.gzip }, compress(Codec.gzip, encodeRecords(records)))
const logOf = (...batches: Array<string | Uint8Array>): Uint8Array[] => new Leader('key').append(...batches).batches
const open = (batches: Uint8Array[], start = 0, endMax = Infinity): Chunk =>
  new Chunk(start, endMax, new BufferPool(), new Uint8Array(Buffer.concat(batches)), true)
const summaryOf = (chunk: Chunk): string =>
  `${chunk.start}-${chunk.end}${chunk.isOpaque ? ' opaque' : ''}: ${range(0, chunk.count).map(i => chunk.offsetAt(i))}`

t.test('a chunk covers whole batches up to its limit, without control batches and removed records', async t => {
  const log = logOf('a.b', leaderChangeBatch(1, [1]), 'c', 'd')
  t.same([3, 4, 5, 9].map(endMax => summaryOf(open(log, 1, endMax))), [
    '0-3: 0,2',
    '0-4: 0,2',
    '0-5: 0,2,4',
    '0-6: 0,2,4,5'
  ])
  t.equal(summaryOf(open(log.slice(2), 3, 4)), '3-4: ', 'a batch beyond the limit belongs to the next chunk')
})

t.test('a chunk counts its memory, and stops once it has decompressed 4 MiB', async t => {
  const small = logOf('ab', 'c')
  t.equal(open(small).bytes, 1024 + Buffer.concat(small).length + 3 * 20 + 2 * 256)
  const large = open(logOf(gzipped([{ value: new Uint8Array(4 << 20) }]), 'a'))
  t.same([summaryOf(large), large.bytes > 4 << 20], ['0-1: 0', true])
})

t.test('an empty key is a key', async t => {
  const chunk = open([buildBatch({ records: ['', 'a', '', null].map(key => ({ key })) })])
  const [empty, a, again, none] = range(0, 4).map(index => chunk.keyAt(index))
  t.same([empty === again, empty === a, empty === noKey, none], [true, false, false, noKey])
})

t.test('a batch with malformed records is opaque, and has a chunk of its own', async t => {
  // The length, attributes, timestamp, offset delta, key length, value length and header count, as zigzag numbers.
  const record = (delta: number, keyLength = 1, length = 6) => [2 * length, 0, 0, 2 * delta, keyLength, 1, 0]
  const framed = (payload: number[]): Uint8Array => frameBatch({ records: [{}, {}] }, Uint8Array.from(payload))
  t.equal(summaryOf(open(logOf('a', framed([...record(0), ...record(1)])))), '0-3: 0,1,2', 'the smallest records')
  const payloads = {
    'a repeated offset': [...record(0), ...record(0)],
    'an offset beyond the batch': [...record(0), ...record(2)],
    'a key that fills its record': [...record(0, 4), ...record(1)],
    'a record beyond the payload': [...record(0), ...record(1, 1, 7)],
    'bytes behind the last record': [...record(0), ...record(1), 0],
    'records without their last fields': [10, 0, 0, 0, 1, 1, 10, 0, 0, 2, 1, 1]
  }
  for (const [name, payload] of Object.entries(payloads)) {
    const log = logOf('aaa', framed(payload), 'b')
    const opaque = open(log.slice(1), 3)
    t.same([summaryOf(open(log)), summaryOf(opaque)], ['0-3: 0,1,2', '3-5 opaque: 3,4'], name)
    t.same([0, 4, 9].map(offset => opaque.indexFrom(offset)), [0, 1, 2])
  }
})

t.test('a response is filled to the byte', async t => {
  const recordBytes = batchOf('a').length - batchHeaderBytes
  for (const count of range(2, 9)) {
    const bytes = Math.ceil(count / 4) * batchHeaderBytes + count * recordBytes
    const taken = [bytes - 1, bytes].map(max => new Leader('none').append('aaaa', 'aaaa').take('A', 500, max).length)
    t.same(taken, [count - 1, count])
  }
})

t.test('a whole batch stays compressed, and a part of it is sent uncompressed', async t => {
  const batch = (): Uint8Array => gzipped(range(0, 3).map(() => ({ value: 'x'.repeat(100) })))
  const leader = new Leader('none').append('a', batch(), batch())
  leader.take('A', 1)
  t.same(leader.acquire('A', 3).records, leader.batches[1])
  t.equal(codecOf(leader.acquire('A', 2).records, 0), Codec.none)
})

t.test('a reader makes 32 reads in a turn, and backs off after failed ones', async t => {
  const leader = new Leader('none').append(...'a'.repeat(80))
  leader.isInMemory = true
  const reader = new ChunkReader(leader.io, leader.settings)
  const starts = range(0, 33).map(index => reader.load(2 * index, 1, noOutbox, 5)?.start)
  t.same([starts.slice(-2), reader.resumeAt, reader.load(64, 1, noOutbox, 6)?.start], [[62, undefined], 6, 64])
  leader.visible.plan = () => undefined
  const retries = [100, 109, 110, 130].map(now => reader.load(70, 1, noOutbox, now) ?? reader.retryAt)
  t.same(retries, [110, 110, 130, 170])
})

t.test('a read stops at the next cached chunk, and hidden offsets need none', async t => {
  const leader = new Leader('none').append('a', 'b', 'c')
  const reader = new ChunkReader(leader.io, leader.settings)
  const out = { effect: ({ run }) => run(read => reader.receive(read as never, out, 1)) } as Outbox
  reader.load(1, 1, out, 1)
  leader.replica.log.skipHidden = () => 2
  t.equal(summaryOf(reader.load(0, 1, out, 1)!), '0-1: ')
  leader.replica.log.skipHidden = offset => offset
  reader.load(0, 1, out, 1)
  t.same([0, 1, 2].map(offset => summaryOf(reader.find(offset)!)), ['0-1: 0', '1-3: 1,2', '1-3: 1,2'])
})

t.test('a fetch makes do with the records of a few reads, but reads on until it has one', async t => {
  lowerLimits(t, { readsMax: 3 })
  t.same(new Leader('none').append(...'abcdefgh').take('A'), [0, 1, 2, 3])
  lowerLimits(t, { cacheBytesMax: 0 })
  t.same(new Leader('none').append(...'abcdefgh').take('A'), [0, 1])
})

t.test('the scan reads no further than a fetch needs', async t => {
  const scanned = (recordsMax: number): number => {
    const leader = new Leader('none').append(...'abcdefgh')
    leader.take('A', recordsMax)
    return leader.describe().windowCount
  }
  t.same([1, 2, 3].map(scanned), [2, 2, 4])
})

t.test("a compressed batch is charged its records' full size, and its header", async t => {
  const records = range(0, 3).map(() => ({ value: 'x'.repeat(50) }))
  const bytes = batchHeaderBytes + encodeRecords(records.slice(1)).length
  t.same([bytes - 1, bytes].map(max => new Leader('none').append(gzipped(records)).take('A', 9, max).length), [1, 2])
})
