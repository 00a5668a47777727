/** File ranges for `sendfile`, over a page cache that lacks the pages which the test says. */
import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import { ReadBuffers } from '../../../src/storage/log/reading/read-buffers.ts'
import type { ReadPlan } from '../../../src/storage/log/reading/read-plan.ts'
import { type SegmentRange, SegmentRanges } from '../../../src/storage/log/reading/segment-ranges.ts'
import type { OpenFile } from '../../../src/storage/log/reading/open-files.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { batchOf } from './kit.ts'

const kib = 1024
const path = '/d/0.log'

/** A file of `count` batches with one offset each. */
async function fileOf (count: number, batchBytes: number) {
  const batch = [72, 70].map(overhead => batchOf(1, batchBytes - overhead)).find(({ length }) => length === batchBytes)!
  const bytes = new Uint8Array(Buffer.concat(Array<Uint8Array>(count).fill(batch)))
  for (let offset = 0; offset < count; offset++) stamp(bytes, offset * batchBytes, offset, 1)
  const disk = new FaultyDisk()
  disk.poke(path, bytes)
  const file = Object.assign(await disk.open(path, 'write'), { fd: 3 })
  const cache = {
    peeks: [] as number[],
    evicted: -1,
    peek: (_: number, position: number) =>
      cache.peeks.push(position) > 0 && position !== cache.evicted ? bytes.subarray(position) : undefined,
    send: (_: number, __: number, position: number) => position,
    sendAhead: () => 0
  }
  const ranges = new SegmentRanges({ cache, buffers: new ReadBuffers(() => 1 << 20), filesMax: 1, unuse: () => {} })
  const open = { file } as unknown as OpenFile
  const end = count as Offset
  const whole = { position: 0, bytes: bytes.length, offset: 0, endOffset: end, highWatermark: end, indexed: true }
  const find = (plan: Partial<Record<keyof ReadPlan, unknown>> = {}, maxBytes = 1 << 20, minOne = true, of = open) =>
    ranges.find(of, { ...whole, visibleOnly: true, aborted: [], ...plan } as ReadPlan, 0, maxBytes, minOne)
  return { bytes, disk, file, cache, find }
}

const spanOf = (range: SegmentRange | undefined): string | undefined =>
  range && `${range.length / kib}@${range.position / kib} to ${range.nextOffset}`

t.test('a range has at least 64 KiB of whole, committed batches that are not too small', async t => {
  const { find, cache } = await fileOf(8, 32 * kib)
  t.same([64 * kib - 1, 64 * kib, 96 * kib - 1].map(max => spanOf(find({}, max))), [
    undefined,
    '64@0 to 2',
    '64@0 to 2'
  ])
  t.same([2, 1].map(count => spanOf(find({ bytes: count * 32 * kib }))), ['64@0 to 2', undefined])
  t.same([6, 7].map(offset => spanOf(find({ offset }))), ['64@192 to 8', undefined])
  t.same([3, 2].map(highWatermark => spanOf(find({ endOffset: 3, highWatermark }))), ['96@0 to 3', undefined])
  t.equal(find({ bytes: 96 * kib - 1 }), undefined, 'the last batch is not whole')
  cache.evicted = 256 * kib - 1
  t.equal(find(), undefined, 'the last byte is not cached')
  const large = await fileOf(2, 128 * kib)
  t.same([true, false].map(minOne => spanOf(large.find({}, 64 * kib, minOne))), ['128@0 to 1', undefined])
  t.equal(spanOf((await fileOf(17, 6 * kib)).find()), '102@0 to 17')
  t.equal((await fileOf(18, 6 * kib)).find(), undefined)
})

t.test('from an index hint on, at most eight headers are read', async t => {
  const { find, cache } = await fileOf(32, 32 * kib)
  t.equal(spanOf(find({ indexHint: 128 * kib })), '384@0 to 12')
  t.same(cache.peeks.map(position => Math.ceil(position / (32 * kib))), [0, 4, 5, 6, 7, 8, 9, 10, 11, 12])
  t.equal(spanOf(find({ indexHint: 128 * kib }, 160 * kib)), '160@0 to 5')
  t.equal(spanOf(find({ indexHint: 128 * kib }, 128 * kib)), '128@0 to 4')
  t.equal(find({ indexHint: 128 * kib }, 129 * kib), undefined, 'the batch at the index hint does not fit')
})

t.test('only so many files are lent, each until its last range is released', async t => {
  const { find, file } = await fileOf(2, 32 * kib)
  const isOtherLent = (): boolean => find({}, 1 << 20, true, { file } as unknown as OpenFile) !== undefined
  for (const range of [find()!, find()!]) {
    t.notOk(isOtherLent())
    range.release()
  }
  t.ok(isOtherLent())
})

t.test('a range is sent only while samples of it are cached, and its last batch is the same', async t => {
  const { bytes, find, cache } = await fileOf(20, 32 * kib)
  const range = find({ offset: 1 })!
  const send = (at: number, length: number): string => {
    cache.peeks = []
    return `${range.sendTo(4, at * kib, length * kib) / kib} after ${cache.peeks.map(at => Math.ceil(at / kib))}`
  }
  t.equal(send(0, 608), '32 after 352,96,608')
  t.equal(send(64, 544), '96 after 352,96,608')
  t.equal(send(0, 576), '32 after 608,352,96,608')
  t.equal(send(576, 32), '608 after 608')
  t.equal(send(577, 31), '609 after 640,608')
  cache.evicted = 96 * kib
  t.equal(send(0, 608), '0 after 352,96')
  for (const field of [7, 15, 17]) {
    bytes[608 * kib + field]!++
    t.equal(send(576, 32), '0 after 608', 'another offset, term or CRC')
    bytes[608 * kib + field]!--
  }
})

t.test('what cannot be sent is copied: little for a full socket, and more from the disk', async t => {
  const { bytes, disk, file, find, cache } = await fileOf(5, 32 * kib)
  const range = find({ offset: 1 })!
  const read = async (at: number): Promise<number | string> => {
    const piece = await new Promise<Parameters<Parameters<SegmentRange['read']>[1]>[0]>(resolve =>
      range.read(at, resolve)
    )
    if (piece instanceof Error) return piece.message
    const isSame = Buffer.from(piece.bytes).equals(bytes.subarray(32 * kib + at, 32 * kib + at + piece.bytes.length))
    return isSame ? piece.bytes.length : 'other bytes'
  }
  range.sendTo(4, 0, range.length)
  t.same([await read(5), await read(128 * kib - 10)], [kib, 10])
  cache.evicted = 128 * kib
  range.sendTo(4, 0, range.length)
  t.equal(await read(5), 64 * kib)
  disk.fault = () => 'EIO'
  t.equal(await read(5), `EIO: ${path}`)
  disk.fault = undefined
  await file.truncate(128 * kib + 61)
  t.equal(await read(100 * kib), `${path} was truncated`)
  await file.truncate(128 * kib)
  t.equal(await read(5), `${path} was truncated`, 'the bytes are there, but the last batch is not')
  cache.evicted = -1
  t.equal(await read(100 * kib), `${path} was truncated`)
})
