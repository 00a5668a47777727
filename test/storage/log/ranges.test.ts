/** The ranges that a reader lends for the plans of a real log, which let it skip headers. */
import fs from 'node:fs'
import t, { type Test } from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import type { ReadLease } from '../../../src/storage/log/reading/read-buffers.ts'
import type { ReadPlan } from '../../../src/storage/log/reading/read-plan.ts'
import { SegmentRange } from '../../../src/storage/log/reading/segment-ranges.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { isHidden } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { firstSeed } from '../../support/seeds.ts'
import { until } from '../../support/until.ts'
import { batchOf, LogHost, splitBatches } from './kit.ts'

const hidden = buildBatch({ records: [{ value: 'hidden' }], attributes: 0x20 })

async function openLog (t: Test, segmentBytesMax: number) {
  const directory = await temporaryFolder(t)
  const disk = new RealDisk()
  const open = async (): Promise<LogHost> =>
    await LogHost.open({ directory, disk, pool: new BlockPool(2048, 1024), config: { flush: 'os', segmentBytesMax } })
  const state = { host: await open(), peeks: 0 }
  const peek = (file: number, position: number, bytesMin: number): Uint8Array | undefined => {
    state.peeks++
    const bytes = new Uint8Array(64)
    return fs.readSync(file, bytes, 0, bytes.length, position) >= bytesMin ? bytes : undefined
  }
  const reader = new SegmentReader({ disk, pageCache: { peek, send: () => 0, sendAhead: () => 0 } })
  const append = async (batches: readonly Uint8Array[]): Promise<void> => {
    for (const batch of batches) state.host.append(batch)
    state.host.log.flush(state.host)
    await state.host.settle(() => state.host.log.unflushedBytes === 0)
  }
  const plan = (offset: number, maxBytes: number, endOffset: number = state.host.log.logEndOffset): ReadPlan => {
    state.host.log.advanceHighWatermark(endOffset as Offset)
    return { ...state.host.log.read(offset as Offset, maxBytes, endOffset as Offset)!, memory: undefined }
  }
  const pathOf = ({ segmentBase }: ReadPlan): string => segmentPath(directory, segmentBase, 'log')
  /** Returns undefined if the batches were copied. */
  const lend = async (plan: ReadPlan, maxBytes: number) => {
    const lease = await new Promise<ReadLease | SegmentRange | undefined>(resolve => {
      reader.readOrLend(directory, plan, maxBytes, true, (_error, lease) => resolve(lease))
    })
    lease?.release()
    if (!(lease instanceof SegmentRange)) return undefined
    const bytes = Buffer.alloc(lease.length)
    const file = fs.openSync(pathOf(plan), 'r')
    fs.readSync(file, bytes, 0, bytes.length, lease.position)
    fs.closeSync(file)
    return { bytes, nextOffset: lease.nextOffset }
  }
  const reopen = async (): Promise<void> => {
    await state.host.log.close()
    state.host = await open()
  }
  const close = async (): Promise<void> => {
    await reader.close()
    await state.host.log.close()
  }
  return { state, append, plan, lend, pathOf, reopen, close }
}

const repeated = (count: number, bytes: number): Uint8Array[] => Array<Uint8Array>(count).fill(batchOf(1, bytes))

t.test('a range is whole visible batches within its limits, after truncations, rolls and restarts', async t => {
  const random = seededRandom(firstSeed)
  const below = (end: number): number => Math.floor(random.next() * end)
  const { state, append, plan, lend, reopen, close } = await openLog(t, 1 << 20)
  const sizes = [100, 3000, 15_000, 15_000, 40_000].map(bytes => batchOf(1, bytes))
  const some = (count: number): Uint8Array[] => Array.from({ length: count }, () => sizes[below(sizes.length)]!)
  await append([...some(30), hidden, ...some(20)])
  await reopen()
  await append([...some(40), hidden, ...some(40)])
  state.host.log.truncate(80 as Offset, state.host)
  await state.host.waitFor('truncated')
  await append([...some(20), hidden, ...some(150), hidden, ...some(30)])
  const end = state.host.log.logEndOffset
  const counts = { lent: 0, wrong: 0 }
  for (let round = 0; round < 1200; round++) {
    const [offset, maxBytes] = [below(end - 1), 65_536 + below(400_000)]
    const planned = plan(offset, maxBytes, Math.min(end, offset + 2 + below(40)))
    // A response that is nearly full leaves a partition less than it planned for.
    const allowed = below(4) === 0 ? maxBytes - below(100_000) : maxBytes
    const range = await lend(planned, allowed)
    if (range === undefined) continue
    counts.lent++
    const batches = splitBatches(range.bytes)
    const isRight = batches.every(({ base, bytes }, index) => base === offset + index && !isHidden(bytes, 0)) &&
      sizes.some(({ length }) => length === batches.at(-1)!.bytes.length) &&
      range.nextOffset === offset + batches.length && range.nextOffset <= planned.endOffset &&
      range.bytes.length <= allowed
    if (!isRight) counts.wrong++
  }
  t.equal(counts.wrong, 0)
  t.ok(counts.lent > 20, JSON.stringify(counts))
  await close()
})

t.test('only the headers at both ends are read, in an active and in a closed segment', async t => {
  const { state, append, plan, lend, close } = await openLog(t, 1_500_000)
  await append(repeated(190, 15_000))
  await until(() => state.host.log.segments[0]!.index === undefined)
  for (const offset of [10, 110]) {
    state.peeks = 0
    t.equal((await lend(plan(offset, 1 << 20), 1 << 20))?.nextOffset, offset + 69)
    t.ok(state.peeks < 10, `${state.peeks} reads`)
  }
  await close()
})

t.test('a damaged header at the index hint leaves the read to a copy', async t => {
  const { append, plan, lend, pathOf, close } = await openLog(t, 1 << 30)
  await append(repeated(40, 15_000))
  const planned = plan(0, 400_000)
  t.ok(await lend(planned, 400_000))
  const file = fs.openSync(pathOf(planned), 'r+')
  // The base offset now lies beyond the end of the read.
  fs.writeSync(file, Uint8Array.of(1), 0, 1, planned.indexHint! + 4)
  fs.closeSync(file)
  t.equal(await lend(planned, 400_000), undefined)
  await close()
})

t.test('a raised base offset in the only batch of a range leaves the read to a copy', async t => {
  const { append, plan, lend, pathOf, close } = await openLog(t, 1 << 30)
  await append([batchOf(10, 10_000)])
  const planned = plan(1, 400_000)
  t.ok(await lend(planned, 400_000))
  const file = fs.openSync(pathOf(planned), 'r+')
  fs.writeSync(file, Uint8Array.of(1), 0, 1, 7)
  fs.closeSync(file)
  t.equal(await lend(planned, 400_000), undefined)
  await close()
})
