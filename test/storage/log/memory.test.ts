/** The pools of append blocks and read buffers, at their limits. */
import t from 'tap'
import { ReadBuffers } from '../../../src/storage/log/reading/read-buffers.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { type Block, BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'

const kib = 1024

t.test('a read buffer has the next of four sizes in each power of two, and is used again', async t => {
  const buffers = new ReadBuffers(() => 1 << 30)
  const wanted = [1, 16 * kib, 16 * kib + 1, 28 * kib, 32 * kib, 32 * kib + 1, 64 * kib, 100 * kib]
  const taken = wanted.map(bytes => buffers.take(bytes, false))
  t.same(taken.map(({ bytes }) => bytes.length / kib), [16, 16, 20, 28, 32, 40, 64, 112])
  t.same(taken.map(({ sizeClass }) => sizeClass), [0, 0, 1, 3, 4, 5, 8, 11])
  for (const buffer of taken.toReversed()) buffers.give(buffer)
  t.ok(wanted.every((bytes, index) => buffers.take(bytes, false) === taken[index]))
  t.equal(buffers.bytes, 328 * kib)
})

t.test('at its limit the pool drops the largest free buffers that it must, and then lends small ones', async t => {
  const buffers = new ReadBuffers(() => 96 * kib)
  const take = (size: number, exactly = false) => buffers.take(size * kib, exactly)
  for (const buffer of [16, 16, 32, 32].map(size => take(size))) buffers.give(buffer)
  const totalAfter = (size: number): number[] => [take(size).bytes.length / kib, buffers.bytes / kib]
  t.same([20, 24, 20].map(totalAfter), [[20, 84], [24, 76], [20, 96]])
  t.same([totalAfter(40), take(40, true).bytes.length / kib], [[16, 64], 40])
  const exact = new ReadBuffers(() => 80 * kib)
  for (const buffer of [16, 20, 20, 24].map(size => exact.take(size * kib, false))) exact.give(buffer)
  exact.take(64 * kib, false)
  t.equal(exact.bytes, 80 * kib, 'the smallest stays')
})

t.test('a reader copies bytes only if a buffer can hold them', async t => {
  const reader = new SegmentReader({ disk: new FaultyDisk(), bufferBytesMax: () => 0 })
  t.same([16 * kib, 16 * kib + 1].map(bytes => reader.copy(new Uint8Array(bytes))?.bytes.length), [16 * kib, undefined])
})

t.test('blocks beyond the limit are small, and go as soon as others are written', async t => {
  const pool = new BlockPool(3 * 8 * kib, 8 * kib)
  const lost: Block[] = []
  const holder = { blockLost: (block: Block) => lost.push(block) }
  const blocks = [1, 1, 1, 1, 3000, 9000].map(bytes => pool.take(holder, bytes))
  const counts = (): number[] => [pool.bytes / (8 * kib), pool.pinnedBytes / (8 * kib), lost.length]
  t.same(blocks.map(({ bytes }) => bytes.length), [8192, 8192, 8192, 2048, 3000, 8192])
  for (const block of blocks.slice(0, 5)) pool.retire(block)
  t.same(counts(), [6, 1, 0])
  t.equal(pool.take(holder), blocks[0])
  t.same(counts(), [5, 2, 2])
  pool.trim()
  t.same(counts(), [3, 2, 4])
  t.equal(pool.take(holder, 1).bytes.length, 8192, 'a small block is not used again')
  pool.give(blocks[0]!)
  t.same(counts(), [3, 2, 5])
  t.equal(pool.take(holder), blocks[0])
  pool.checkInvariants()
})
