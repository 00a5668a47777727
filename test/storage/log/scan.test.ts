/** Scans and copies of files that are torn, damaged or unreadable, and the two slots of a checkpoint. */
import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import type { SpareFiles } from '../../../src/storage/disk/spare-files.ts'
import { Checkpoint, type CheckpointState, readCheckpoint } from '../../../src/storage/log/recovery/checkpoint.ts'
import { copyRange } from '../../../src/storage/log/recovery/file-copy.ts'
import { scanFile, type ScanRequest, walkBatches, walkValidBatches } from '../../../src/storage/log/recovery/scan.ts'
import { restoreTail } from '../../../src/storage/log/recovery/segment-tail.ts'
import { saveOnFullDisk } from '../../../src/storage/log/recovery/snapshot-room.ts'
import { StateSnapshots } from '../../../src/storage/log/recovery/state-snapshots.ts'
import { offsetName, Segment, segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { batchOf } from './kit.ts'

const path = segmentPath('/d', 0, 'log')
const at = (offset: number): Offset => offset as Offset

/** A batch of 170 bytes. */
function batchAt (offset: number, timestamp = 1000): Uint8Array {
  const batch = batchOf(1, 100, timestamp)
  stamp(batch, 0, offset, 1)
  return batch
}
const junk = (bytes: number): Uint8Array => new Uint8Array(bytes).fill(2)

function diskWith (...parts: Uint8Array[]): FaultyDisk {
  const disk = new FaultyDisk()
  disk.poke(path, Buffer.concat(parts))
  return disk
}

async function scan (parts: Uint8Array[], changes: Partial<ScanRequest> = {}) {
  const disk = diskWith(...parts)
  const whole = { path, fromPosition: 0, fromOffset: at(0), toPosition: disk.usedBytes }
  return await scanFile(disk, { ...whole, indexIntervalBytes: 340, proofDistance: 1, ...changes })
}

t.test('a scan ends at the first fault, and says whether a valid batch lies far enough behind it', async t => {
  const mib = 1 << 20
  const cases: Array<[Uint8Array[], Partial<ScanRequest>, string]> = [
    [[], {}, 'sound'],
    [[new Uint8Array(500)], {}, 'sound'],
    [[new Uint8Array(500), junk(1)], {}, 'torn'],
    [[batchAt(1).subarray(0, 169)], {}, 'torn'],
    [[batchAt(0)], {}, 'torn'],
    [[junk(9), batchAt(1)], { proofDistance: 9 }, 'damaged'],
    [[junk(9), batchAt(1)], { proofDistance: 10 }, 'torn'],
    [[junk(9), batchAt(0)], {}, 'torn'],
    [[junk(9), batchAt(2 ** 31)], {}, 'damaged'],
    [[junk(9), batchAt(2 ** 31 + 1)], {}, 'torn'],
    [[junk(9), batchAt(1).subarray(0, 169)], {}, 'torn'],
    [[junk(9), batchAt(1).fill(0, 100), batchAt(2)], {}, 'damaged'],
    [[junk(9), batchAt(1).fill(0, 100), junk(200)], {}, 'torn'],
    // These headers end at the end of the first window, and one byte behind it.
    ...[231, 230].map((
      bytes
    ): typeof cases[0] => [[junk(1), new Uint8Array(mib - bytes - 1), batchAt(1)], {}, 'damaged']),
    [[batchAt(1)], { stopPosition: 170 }, 'sound']
  ]
  for (const [index, [tail, changes, verdict]] of cases.entries()) {
    const { endPosition, endOffset, fault, batchAfterFault } = await scan([batchAt(0), ...tail], changes)
    t.same(
      [endPosition, endOffset, batchAfterFault ? 'damaged' : fault ? 'torn' : 'sound'],
      [170, 1, verdict],
      `${index}`
    )
  }
})

t.test('a scan indexes by the interval, and dates by the first of the latest batches', async t => {
  const { index, maxTimestamp, maxTimestampOffset } = await scan([5, 7, 7, 6, 3].map((ms, i) => batchAt(i, ms)))
  t.same([index, maxTimestamp, maxTimestampOffset], [[2, 340, 7, 1, 4, 680, 7, 1], 7, 1])
})

t.test('one walk stops at what is no whole batch, and the other finds the valid ones behind it', async t => {
  const disk = diskWith(batchAt(0), batchAt(1), junk(30), batchAt(2), batchAt(3).subarray(0, 100))
  const walked = async (from: number, to: number): Promise<number[]> => {
    const positions: number[] = []
    await walkBatches(disk, path, from, to, (_, __, position) => positions.push(position) > 0)
    return positions
  }
  t.same([await walked(0, 640), await walked(0, 339), await walked(370, 640)], [[0, 170], [0], [370]])
  const valid: number[] = []
  await walkValidBatches(disk, path, 1, at(1), (_, position) => at(valid.push(position) + 1))
  t.same(valid, [170, 370])
})

t.test('a copy has zeros for unsynced blocks that stay unreadable, and fails for any other', async t => {
  const copy = async (unsyncedFrom: number, failures: number): Promise<string> => {
    const disk = diskWith(junk(4 * 4096))
    const open = disk.open.bind(disk)
    disk.open = async (name, mode) => {
      const file = await open(name, mode)
      const read = file.read.bind(file)
      file.read = (into, position, done) => {
        const isBad = position <= 8192 && position + into.length > 8192 && failures-- > 0
        if (isBad) done(Object.assign(new Error('EIO'), { code: 'EIO', syscall: 'read' }), 0)
        else read(into, position, done)
      }
      return file
    }
    return await copyRange(disk, path, { start: 4096, unsyncedFrom }, '/d/copy', 4096).then(
      () => disk.peek('/d/copy').filter((_, index) => index % 2048 === 0).join(''),
      (error: Error) => error.message.replace(/.* at /, '')
    )
  }
  t.same([await copy(8192, 1), await copy(8192, 3)], ['00222222', '00220022'])
  t.same([await copy(8193, 3), await copy(8192, 2)], ['position 8192', 'position 8192'])
})

t.test('a saved tail is put back, unless the log has been synced beyond its first block since', async t => {
  const sizeAfter = async (segmentBase: number, segmentSize: number): Promise<number[]> => {
    const disk = diskWith(junk(9000))
    const name = `${offsetName(0)}-4096.tail`
    disk.poke(`/d/${name}`, junk(10))
    await restoreTail(disk, '/d', name, { offset: at(9), segmentBase: at(segmentBase), segmentSize })
    return [...disk.sizes.values()]
  }
  t.same([await sizeAfter(0, 8191), await sizeAfter(0, 8192), await sizeAfter(5, 0)], [[4106], [9000], [9000]])
})

t.test('a checkpoint alternates between its slots, and holds its file only while it may', async t => {
  const disk = new FaultyDisk()
  const pointAt = (offset: number) => ({ offset: at(offset), segmentBase: at(offset + 1), segmentSize: offset + 2 })
  const stateOf = (highWatermark: number): CheckpointState => ({
    durable: pointAt(1),
    written: pointAt(4),
    highWatermark: at(highWatermark),
    logStartOffset: at(7),
    ordered: true,
    maxTimestamp: 8,
    maxTimestampOffset: at(9),
    indexEntries: 10,
    firstMs: 11,
    visible: { start: at(12), end: at(13) },
    longestRun: highWatermark === 1 ? undefined : { start: 14, end: 15 }
  })
  let mayStay = false
  const checkpoint = new Checkpoint(
    disk,
    '/d',
    5,
    0,
    { use: () => mayStay, release: () => {} } as unknown as SpareFiles
  )
  const found = async (boot = 5) => await readCheckpoint(disk, '/d', boot)
  await checkpoint.write(stateOf(1), true)
  t.strictSame(await found(), { state: stateOf(1), sequence: 1, trusted: pointAt(4), sameBoot: true })
  t.same((await found(6))?.trusted, pointAt(1))
  await checkpoint.write(stateOf(2), false)
  t.notOk(checkpoint.isOpen)
  mayStay = true
  await checkpoint.write(stateOf(3), false)
  checkpoint.writeNow(stateOf(4))
  t.strictSame((await found())?.state, stateOf(4))
  for (const [position, lost] of [[130, 'visible'], [120, 'firstMs']] as const) {
    disk.flip('/d/checkpoint', position)
    t.hasStrict((await found())?.state, { highWatermark: 4, [lost]: undefined })
  }
  disk.flip('/d/checkpoint', 20)
  t.strictSame((await found())?.state, stateOf(3))
  const writing = checkpoint.write(stateOf(5), true)
  t.same([checkpoint.closeSpare(), checkpoint.isOpen], [false, true])
  await writing
  t.same([checkpoint.closeSpare(), checkpoint.isOpen], [true, false])
})

t.test('a snapshot borrows from the reserve only what the deletion that waits for it gives back', async t => {
  const borrows = async (bytes: number): Promise<boolean> => {
    const [disk, borrowing] = [new FaultyDisk(), new FaultyDisk()]
    const snapshots = await StateSnapshots.open(disk, '/d', at(0), 'snapshot', [])
    const segments = [0, 5, 9].map(base => Object.assign(new Segment(at(base), 0), { size: 100 }))
    const log = {
      disk,
      borrowing,
      snapshots,
      start: at(9),
      files: { directory: '/d', segments, snapshotOffset: at(0) }
    }
    await saveOnFullDisk(log, { offset: at(9), bytes: new Uint8Array(bytes) })
    return borrowing.usedBytes > 0
  }
  t.same([await borrows(200), await borrows(201)], [true, false])
})
