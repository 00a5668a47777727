/** What it costs to read many closed segments in turn, within the reader's bounds and beyond them. */
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { readWhole, writeAt } from '../../../src/storage/disk/checked-file.ts'
import type { DiskFile } from '../../../src/storage/disk/disk.ts'
import { IndexCache } from '../../../src/storage/log/reading/index-cache.ts'
import { fixedFileLimits } from '../../../src/storage/log/reading/open-files.ts'
import { SegmentReader, type SegmentReaderOptions } from '../../../src/storage/log/reading/segment-reader.ts'
import { OffsetIndex, segmentSpanMax } from '../../../src/storage/log/segments/offset-index.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { firstSeed } from '../../support/seeds.ts'
import { closeSegment } from './compaction-kit.ts'
import { batchOf, CountingDisk, LogHost, readPlan, splitBatches } from './kit.ts'

const batch = batchOf(1, 10)
const [batches, batchesPerRead] = [1000, 50]
const cycles = batches / batchesPerRead

class MeteredDisk extends CountingDisk {
  readonly seen = { log: 0, index: 0, indexBytes: 0, openMax: 0 }

  override async open (path: string, mode: 'read' | 'write'): Promise<DiskFile> {
    const file = await super.open(path, mode)
    if (mode === 'write') return file
    this.seen.openMax = Math.max(this.seen.openMax, this.openFiles)
    this.seen[path.endsWith('.log') ? 'log' : 'index']++
    const { read } = file
    file.read = (into, position, done) => {
      if (path.endsWith('.index')) this.seen.indexBytes += into.length
      read(into, position, done)
    }
    return file
  }
}

/** Returns the files of a closed segment whose index lists every batch, and a plan for it. */
async function writeSegment () {
  const disk = new CountingDisk()
  const host = await LogHost.open({ directory: '/model', disk, config: { indexIntervalBytes: 64 } })
  for (let i = 0; i < batches; i++) host.append(batch)
  await closeSegment(host)
  await host.log.close()
  const { log } = await LogHost.open({ directory: '/model', disk })
  const plan = log.read(0 as Offset, 1, batches as Offset)!
  await log.close()
  const read = async (kind: 'log' | 'index') => (await readWhole(disk, segmentPath('/model', 0, kind)))!
  return { plan, log: await read('log'), index: await read('index') }
}

const model = await writeSegment()

async function open (count: number, options: Partial<SegmentReaderOptions> = {}, index = model.index) {
  const disk = new MeteredDisk()
  const fileIds: number[] = []
  for (let log = 0; log < count; log++) {
    await disk.makeFolder(`/t-${log}`)
    for (const [kind, bytes] of [['index', index], ['log', model.log]] as const) {
      const file = await disk.open(segmentPath(`/t-${log}`, 0, kind), 'write')
      await writeAt(file, [bytes], 0, false)
      fileIds[log] = (await file.stat()).id
      await file.close()
    }
  }
  const reader = new SegmentReader({ disk, ...options })
  const planOf = (log: number, offset: number) => ({ ...model.plan, fileId: fileIds[log]!, offset: offset as Offset })
  const read = async (log: number, offset = 0): Promise<void> => {
    const [first] = splitBatches(await readPlan(reader, `/t-${log}`, planOf(log, offset), 1))
    if (first?.base !== offset) throw new Error(`a read of ${offset} has returned ${first?.base}`)
    reader.checkInvariants()
  }
  const readInTurn = async (logs = [...fileIds.keys()]): Promise<void> => {
    for (let offset = 0; offset < batches; offset += batchesPerRead) for (const log of logs) await read(log, offset)
  }
  return { disk, seen: disk.seen, reader, planOf, read, readInTurn }
}

t.test('each file is opened once, and each index is loaded once', async t => {
  const { seen, readInTurn } = await open(20, { filesMax: 20 })
  await readInTurn()
  t.has(seen, { log: 20, index: 20 })
})

t.test('with too few descriptors, only the surplus files are opened again, and no index is', async t => {
  const [count, filesMax] = [20, 15]
  const { seen, readInTurn } = await open(count, { filesMax })
  await readInTurn()
  t.equal(seen.log, count + (cycles - 1) * (count - filesMax + 1), 'the surplus files share one place')
  t.equal(seen.index, count)
})

t.test('files that are no longer read give way to a shorter cycle', async t => {
  const { seen, readInTurn } = await open(10, { filesMax: 5 })
  await readInTurn()
  seen.log = 0
  await readInTurn([0, 1, 2, 3])
  t.ok(seen.log <= 2 * 4, `${seen.log} openings`)
})

t.test('indexes that do not fit are loaded piece by piece, and about once', async t => {
  const wholeBytes = 40 * model.index.length
  const { seen, readInTurn } = await open(40, { indexBytesMax: wholeBytes / 4 })
  await readInTurn()
  t.ok(seen.indexBytes < 1.2 * wholeBytes, `${seen.indexBytes} bytes were loaded for ${wholeBytes}`)
})

t.test('readers at different places of a segment do not take the window from each other', async t => {
  for (const distance of [20, 200, 500]) {
    const { seen, read } = await open(1, { indexBytesMax: 8192 })
    for (let offset = 0; offset + distance < batches; offset += 10) {
      await read(0, offset + distance)
      await read(0, offset)
    }
    t.ok(seen.indexBytes < 3 * model.index.length, `${seen.indexBytes} bytes at a distance of ${distance}`)
  }
})

t.test('a shortage of memory leaves a reader what it needs next, and an unused index goes', async t => {
  const { seen, reader, read } = await open(1)
  await read(0, 500)
  reader.shrink()
  t.ok(reader.indexBytes < model.index.length / 4)
  await read(0, 550)
  t.equal(seen.index, 1)
  for (let sweep = 0; sweep < 16; sweep++) reader.closeUnused()
  t.equal(reader.indexBytes, 0)
})

t.test('windows find what the whole index finds, also if it is damaged or cut short', async t => {
  const random = seededRandom(firstSeed)
  const below = (end: number): number => Math.floor(random.next() * end)
  const { index } = model
  for (const bytes of [index, index.slice(0, 1024), index.slice(0, 3003), index.slice().fill(0, 4000, 4008)]) {
    const { disk, planOf } = await open(4, {}, bytes)
    const whole = OffsetIndex.decode(0 as Offset, bytes, segmentSpanMax)
    const cache = new IndexCache(disk, 16_384)
    const isRight = async (log: number, offset: number): Promise<boolean> => {
      const found = await cache.load(`/t-${log}`, segmentPath(`/t-${log}`, 0, 'log'), planOf(log, offset))
      cache.checkInvariants()
      return found.index!.floorPosition(offset as Offset) === whole.floorPosition(offset as Offset)
    }
    const results = await Promise.all(Array.from({ length: 100 }, () => isRight(below(4), below(batches))))
    t.equal(results.indexOf(false), -1)
  }
})

t.test('a fetch of many partitions does not open all their files at once', async t => {
  const [filesMax, newMax] = [4, 2]
  const { seen, read } = await open(30, { fileLimits: { ...fixedFileLimits(filesMax), newMax } })
  await Promise.all(Array.from({ length: 30 }, (_, log) => read(log)))
  t.ok(seen.openMax <= filesMax + 2 * newMax, `${seen.openMax} segments and indexes were open`)
})

t.test('a file that is missing or replaced does not keep others from being opened', async t => {
  const { reader, planOf, read } = await open(2, { fileLimits: { ...fixedFileLimits(4), newMax: 1 } })
  for (const directory of ['/t-1', '/missing']) await readPlan(reader, directory, planOf(0, 0), 1)
  await t.resolves(read(0))
})

t.test('files close when their limit falls', async t => {
  let filesMax = 5
  const { disk, reader, readInTurn } = await open(5, { fileLimits: { ...fixedFileLimits(5), keptMax: () => filesMax } })
  await readInTurn()
  filesMax = 2
  reader.trim()
  await setImmediate()
  t.equal(disk.openFiles, filesMax)
})
