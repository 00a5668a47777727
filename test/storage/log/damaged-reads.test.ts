/** A client may check nothing, so a read must end before a damaged batch, and fail there. */
import t from 'tap'
import { systemClock } from '../../../src/base/clock.ts'
import type { Offset } from '../../../src/base/ids.ts'
import type { AbortedRange } from '../../../src/storage/log/aborted-range.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { scanFile } from '../../../src/storage/log/recovery/scan.ts'
import { Scrubber } from '../../../src/storage/log/recovery/scrub.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { batchHeaderBytes, producerIdOf } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { findTimestamp } from '../../../src/storage/log/reading/timestamp-search.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { LogHost, readAll, readOnce } from './kit.ts'

const directory = '/data/topics/t-0'
const records = [{ value: 'a' }, { value: 'b' }, { value: 'c' }]
/** The id of this producer differs by one bit from that of the batches. */
const aborted = [{ producerId: 3, first: 0, marker: 100 }] as AbortedRange[]

for (
  const [place, batchesInSegment, attributes] of [
    ['amid the newest segment', 10, 0],
    ['at the end of a closed segment', 2, 0],
    ['alone in a closed segment', 1, 0],
    ["beside another producer's aborted transaction", 10, 0x10]
  ] as const
) {
  t.test(`a client gets an error at a batch ${place}, whichever of its bits has changed`, async t => {
    const batch = buildBatch({ records, attributes, producerId: 2 })
    const disk = new FaultyDisk()
    const input = { directory, disk, config: { segmentBytesMax: batchesInSegment * batch.length } }
    const host = await LogHost.open(input)
    for (let i = 0; i < 3; i++) {
      host.append(batch, 1)
      await host.flush()
    }
    await host.log.close()
    const { log } = await LogHost.open(input)
    const path = segmentPath(directory, (batchesInSegment === 1 ? 3 : 0) as Offset, 'log')
    const stored = disk.peek(path).slice()
    const file = await disk.open(path, 'write')
    // A read fails only once its plan has seemed stale for some seconds.
    let nowMs = 0
    const clock = { ...systemClock, monotonicMs: () => nowMs }

    async function readToError (reader: SegmentReader): Promise<string> {
      let offset = 0
      for (let reads = 0; reads < 5 && offset < 9; reads++, nowMs += 60_000) {
        const plan = { ...log.read(offset as Offset, 1 << 20, 9 as Offset)!, aborted }
        const read = await readOnce(reader, directory, plan).catch(() => undefined)
        if (read === undefined) return `an error at ${offset}`
        offset = read.next ?? offset
      }
      return `no error up to ${offset}`
    }

    const wrong: string[] = []
    for (let bit = 0; bit < batch.length * 8; bit++) {
      const at = bit >> 3
      const changed = stored.slice()
      changed[(batchesInSegment === 1 ? 0 : batch.length) + at]! ^= 1 << bit % 8
      file.writeNow([changed], 0)
      const reader = new SegmentReader({ disk, clock })
      const outcome = await readToError(reader)
      if (outcome !== 'an error at 3') wrong.push(`bit ${bit}: ${outcome}`)
      await reader.close()
    }
    t.same(wrong, [])
  })
}

/** Opens a log of a closed and an active segment. Each has three batches, whose producer ids tell their offsets. */
async function twoSegments (indexIntervalBytes: number) {
  const batchBytes = buildBatch({ records }).length
  const disk = new FaultyDisk()
  const input = { directory, disk, config: { segmentBytesMax: 3 * batchBytes, indexIntervalBytes } }
  const host = await LogHost.open(input)
  for (let base = 0; base < 18; base += 3) {
    host.append(buildBatch({ records, producerId: 100 + base, timestamp: 1000 }), 1)
    await host.flush()
  }
  await host.log.close()
  const { log } = await LogHost.open(input)

  async function flip (base: number, bit: number): Promise<void> {
    const path = segmentPath(directory, base - base % 9 as Offset, 'log')
    const at = base % 9 / 3 * batchBytes + (bit >> 3)
    const file = await disk.open(path, 'write')
    file.writeNow([Uint8Array.of(disk.peek(path)[at]! ^ 1 << bit % 8)], at)
    await file.close()
  }

  /** Reads from every offset, and lists those that get nothing or any batch with wrong offsets. */
  async function failures (): Promise<string> {
    const reader = new SegmentReader({ disk, clock: { ...systemClock, monotonicMs: () => 0 } })
    const found = []
    for (let offset = 0; offset < 18; offset++) {
      const plan = log.read(offset as Offset, 1000, 18 as Offset, aborted)!
      const { batches } = await readOnce(reader, directory, plan, 1000).catch(() => ({ batches: [] }))
      if (batches[0]?.base !== offset - offset % 3) found.push(offset)
      if (batches.some(({ base, next, bytes }) => producerIdOf(bytes, 0) !== 100 + base || next > base + 3)) {
        found.push(`wrong offsets from ${offset}`)
      }
    }
    await reader.close()
    return found.join()
  }
  return { disk, log, flip, failures }
}

for (const [index, intervalBytes] of [['no batch', 1000], ['every batch', 1]] as const) {
  t.test(`damaged offsets fail the reads from that batch and no others, with ${index} in the index`, async t => {
    const { flip, failures } = await twoSegments(intervalBytes)
    const baseBits = Array(64).keys()
    const raisingDeltaBits = [26 * 8, 26 * 8 + 6, 23 * 8]
    const wrong: string[] = []
    for (const bit of [...baseBits, ...raisingDeltaBits]) {
      for (let base = 0; base < 18; base += 3) {
        await flip(base, bit)
        const failed = await failures()
        if (failed !== [base, base + 1, base + 2].join()) wrong.push(`bit ${bit} of batch ${base}: ${failed}`)
        await flip(base, bit)
      }
    }
    t.same(wrong, [])
  })
}

t.test('a backup and a search by time fail at a batch whose offset, term or records have changed', async t => {
  const { disk, log, flip } = await twoSegments(1000)
  const reader = new SegmentReader({ disk })
  const backUp = async (offset: number): Promise<number[]> => {
    const plan = log.readStored(offset as Offset, 1000, 18 as Offset, 'backup')!
    return (await readOnce(reader, directory, plan).catch(() => ({ batches: [] }))).batches.map(({ base }) => base)
  }
  for (const base of [3, 12]) {
    for (const byte of [6, 14, batchHeaderBytes + 6]) {
      await flip(base, 8 * byte)
      t.same([await backUp(base - 3), await backUp(base)], [[base - 3], []])
      await t.rejects(findTimestamp(disk, { ...log.timestampPlan(0, 18 as Offset), startOffset: base as Offset }), {
        name: 'SearchDamage',
        offset: base
      })
      await flip(base, 8 * byte)
    }
  }
})

t.test('a log with more terms than a plan holds is read to its end', async t => {
  const disk = new FaultyDisk()
  const host = await LogHost.open({ directory, disk })
  for (let term = 1; term <= 100; term++) host.append(buildBatch({ records }), term)
  await host.flush()
  await host.log.close()
  t.equal((await readAll(await LogHost.open({ directory, disk }), new SegmentReader({ disk }))).length, 100)
})

t.test('the scrub names the true offset of a batch whose base offset was raised', async t => {
  const { disk, log, flip } = await twoSegments(1000)
  for (const base of [6, 3, 0]) {
    await flip(base, 6 * 8)
    const scrubber = new Scrubber()
    const request = scrubber.next(log)!
    t.equal(scrubber.done(request, await scanFile(disk, request))?.offset, base)
  }
})

t.test('a damaged batch of an aborted transaction is neither sent nor passed', async t => {
  const disk = new FaultyDisk()
  const host = await LogHost.open({ directory, disk })
  for (const producerId of [2, 3, 2]) host.append(buildBatch({ records, attributes: 0x10, producerId }), 1)
  await host.flush()
  disk.flip(segmentPath(directory, 0 as Offset, 'log'), buildBatch({ records }).length + batchHeaderBytes)
  const reader = new SegmentReader({ disk })
  const basesFrom = async (offset: number): Promise<number[]> => {
    const plan = host.log.read(offset as Offset, 1 << 20, 9 as Offset, aborted)!
    return (await readOnce(reader, directory, plan)).batches.map(({ base }) => base)
  }
  t.same(await basesFrom(0), [0])
  await t.rejects(basesFrom(3), { message: /damaged batch/, damagedEnd: 6 })
})

t.test('a read fails if a closed segment was empty when the log opened', async t => {
  const input = { directory, disk: new FaultyDisk(), config: { segmentBytesMax: 1 } }
  const host = await LogHost.open(input)
  for (let i = 0; i < 3; i++) {
    host.append(buildBatch({ records }), 1)
    await host.flush()
  }
  await host.log.close()
  input.disk.poke(segmentPath(directory, 0 as Offset, 'log'), new Uint8Array(1))
  let nowMs = 0
  const reader = new SegmentReader({
    disk: input.disk,
    clock: { ...systemClock, monotonicMs: () => (nowMs += 60_000) }
  })
  const plan = (await LogHost.open(input)).log.read(0 as Offset, 1 << 20, 9 as Offset, aborted)!
  await readOnce(reader, directory, plan)
  await t.rejects(readOnce(reader, directory, plan), { code: 'ESTALE' })
})

t.test('a read fails if the file has been cut off within its batch', async t => {
  const disk = new FaultyDisk()
  const host = await LogHost.open({ directory, disk })
  host.append(buildBatch({ records }), 1)
  await host.flush()
  const file = await disk.open(segmentPath(directory, 0 as Offset, 'log'), 'write')
  await file.truncate(batchHeaderBytes + 1)
  let nowMs = 0
  const reader = new SegmentReader({ disk, clock: { ...systemClock, monotonicMs: () => nowMs } })
  const plan = host.log.read(0 as Offset, 1 << 20, 3 as Offset, aborted)!
  t.same((await readOnce(reader, directory, plan)).batches, [], 'at first, the plan may only be stale')
  nowMs += 60_000
  await t.rejects(readOnce(reader, directory, plan), { code: 'ESTALE' })
})
