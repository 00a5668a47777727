/** A read decides by headers that it has not checked. Their damage must reach the client, or fail the read. */
import t from 'tap'
import { systemClock } from '../../src/base/clock.ts'
import type { Offset } from '../../src/base/ids.ts'
import { intactBatches } from '../../src/client/reader/intact-batches.ts'
import type { AbortedRange } from '../../src/log/aborted-range.ts'
import { SegmentReader } from '../../src/log/reading/segment-reader.ts'
import { segmentPath } from '../../src/log/segments/segment.ts'
import { batchHeaderBytes } from '../../src/record/record-batch.ts'
import { buildBatch } from '../../src/record/records.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { LogHost, readOnce } from './kit.ts'

const directory = '/data/topics/t-0'
const records = [{ value: 'a' }, { value: 'b' }, { value: 'c' }]
const [termAt, magicAt] = [12, 16]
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
  t.test(`a client gets an error at a batch ${place}, whichever bit of its header has changed`, async t => {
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
        const { end, damage } = intactBatches(Buffer.concat(read.batches.map(({ bytes }) => bytes)), offset)
        if (damage !== undefined) return `an error at ${end}`
        offset = read.next ?? offset
      }
      return `no error up to ${offset}`
    }

    const wrong: string[] = []
    for (let bit = 0; bit < batchHeaderBytes * 8; bit++) {
      const at = bit >> 3
      if (at >= termAt && at < magicAt) continue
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

t.test('a damaged batch of an aborted transaction is not sent, because a client may check nothing', async t => {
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
  t.same(await basesFrom(3), [])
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
