/** The `.aborted` files of closed segments: writing, loading, loss, damage and removal. */
import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { markerBatch } from '../../../src/protocol/record/transaction-marker.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { batchOf, LogHost, readPlan, splitBatches } from './kit.ts'

const directory = '/data/topics/t-0'
const path = `${directory}/00000000000000000000.aborted`

const written = (producerId: number): Uint8Array =>
  buildBatch({ attributes: 0x10, producerId, producerEpoch: 0, baseSequence: 0, records: [{ value: 'x' }] })
const marker = (producerId: number, isCommit: boolean): Uint8Array =>
  markerBatch({ producerId, epoch: 0, number: 1, isCommit, coordinatorTerm: 1 }, 1000)

/** What was aborted in the first segment, which has the offsets 0 to 5. */
const ranges = [
  { producerId: 7, first: 1, marker: 3 },
  { producerId: 8, first: 2, marker: 8 },
  { producerId: 9, first: 5, marker: 5 }
]

async function setUp (): Promise<
  { disk: FaultyDisk, host: LogHost, read: (reader: SegmentReader, from?: number) => Promise<number[]> }
> {
  const disk = new FaultyDisk()
  const host = await LogHost.open({ directory, disk, pool: new BlockPool(65536, 4096) })
  for (const batch of [batchOf(1, 10), written(7), written(8), marker(7, false), written(7), marker(9, false)]) {
    host.append(batch)
  }
  await host.flush()
  host.log.endSegment(host)
  await host.waitFor('rolled')
  for (const batch of [marker(7, true), written(9), marker(8, false), written(8), marker(8, false), written(7)]) {
    host.append(batch)
  }
  await host.flush()
  const read = async (reader: SegmentReader, from = 0): Promise<number[]> => {
    const plan = host.log.read(from as Offset, 1 << 20, host.log.highWatermark, null)!
    const batches = splitBatches(await readPlan(reader, directory, plan, 1 << 20))
    return batches.map(({ base }) => base)
  }
  return { disk, host, read }
}

/** Writes the file of the first segment. */
async function save (host: LogHost, aborted = ranges): Promise<boolean> {
  const [segment] = host.log.segments
  host.log.saveAborted([{ segment: segment!, ranges: aborted }], host)
  await host.settle(() => !host.log.isWorking)
  return segment!.hasAborted
}

t.test('a reader of committed messages loads the file, and does without one that is missing or damaged', async t => {
  const { disk, host, read } = await setUp()
  t.ok(await save(host))
  t.same(await read(new SegmentReader({ disk })), [0, 4])
  t.same(await read(new SegmentReader({ disk }), 2), [4], 'from the middle of two')
  const bytes = disk.peek(path).slice()
  for (const size of [bytes.length - 1, 20, 3]) {
    const file = await disk.open(path, 'write')
    await file.truncate(size)
    await file.close()
    t.same(await read(new SegmentReader({ disk })), [0, 4], `${size} bytes are left`)
  }
  await disk.remove(path)
  t.same(await read(new SegmentReader({ disk })), [0, 4], 'one transaction ends in the next segment')
  t.notOk((await disk.list(directory)).includes('00000000000000000000.aborted'), 'only the owner writes')
})

t.test('where the log does not say how a transaction ended, nothing is shown', async t => {
  const { disk, host, read } = await setUp()
  await disk.remove(`${directory}/00000000000000000006.log`)
  await t.rejects(read(new SegmentReader({ disk })), /does not say how all transactions ended/)
  await save(host)
  t.same(await read(new SegmentReader({ disk })), [0, 4], 'the file does')
})

t.test('a log that was opened anew may know better: the file is loaded again', async t => {
  const { disk, host, read } = await setUp()
  const reader = new SegmentReader({ disk })
  await save(host, ranges.slice(0, 1))
  t.same(await read(reader), [0, 2, 4, 5])
  await save(host)
  t.same(await read(reader), [0, 2, 4, 5], 'no log does that while it is open')
  await host.log.close()
  const next = await LogHost.open({ directory, disk, pool: new BlockPool(65536, 4096) })
  const plan = next.log.read(0 as Offset, 1 << 20, next.log.highWatermark, null)!
  t.same(splitBatches(await readPlan(reader, directory, plan, 1 << 20)).map(({ base }) => base), [0, 4])
})

t.test('on a full disk nothing is left of it, and it can be asked for again', async t => {
  const { disk, host } = await setUp()
  disk.fault = (operation, path) => operation === 'write' && path.includes('.aborted') ? 'ENOSPC' : undefined
  t.notOk(await save(host))
  t.notOk((await disk.list(directory)).some(name => name.includes('.aborted')))
  disk.fault = undefined
  t.ok(await save(host))
})

t.test('it goes with its segment, also if that is removed while it is written', async t => {
  for (const isWritten of [true, false]) {
    const { disk, host } = await setUp()
    if (isWritten) await save(host)
    else host.log.saveAborted([{ segment: host.log.segments[0]!, ranges }], host)
    host.log.deleteBefore(8 as Offset, host)
    await host.waitFor('start-moved')
    await host.settle(() => !host.log.isWorking)
    t.notOk((await disk.list(directory)).some(name => name.startsWith('00000000000000000000')), `written: ${isWritten}`)
  }
})

t.test('a segment ends when it is asked to, whatever is being written', async t => {
  const { host } = await setUp()
  host.append(batchOf(1, 10))
  host.log.flush(host)
  host.log.endSegment(host)
  host.log.endSegment(host)
  t.same(host.log.segments.map(({ base }) => base), [0, 6, 13])
  await host.flush()
  t.equal(host.log.closedEnd, 6, 'the next one has no file yet')
  host.append(batchOf(1, 10))
  await host.flush()
  t.equal(host.log.closedEnd, 13)
  host.log.endSegment(host)
  await host.settle(() => !host.log.isWorking)
  t.equal(host.log.closedEnd, 14)
  await host.log.close()
})
