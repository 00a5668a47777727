/** A header changes on the disk, where a range within a span passes it unread. No checksum covers these fields. */
import t from 'tap'
import { intactBatches } from '../../../../src/client/reader/intact-batches.ts'
import { SegmentRange } from '../../../../src/storage/log/reading/segment-ranges.ts'
import { segmentPath } from '../../../../src/storage/log/segments/segment.ts'
import { directory } from '../compaction-kit.ts'
import { batchOf, splitBatches } from '../kit.ts'
import { Machine } from './kit.ts'

const batch = batchOf(10, 1500)
const count = 6

t.test('the SDK gets the batches before it, and nothing from there on', async t => {
  const machine = await Machine.with([...Array<Uint8Array>(count - 1).fill(batch), batchOf(1, 10)])
  const path = segmentPath(directory, 0, 'log')
  const [file, intact] = [await machine.disk.open(path, 'write'), machine.disk.peek(path)]
  const wrong: string[] = []
  let lentCount = 0
  for (let index = 0; index < count; index++) {
    // The bytes of the base offset, the length and the format number.
    for (
      const [field, bit] of [[0, 128], [3, 1], [7, 1], [7, 2], [7, 8], [8, 128], [9, 2], [11, 4], [16, 1]] as const
    ) {
      const at = index * batch.length + field
      file.writeNow([Uint8Array.of(intact[at]! ^ bit)], at)
      const reader = machine.openReader()
      const bases: number[] = []
      for (let offset = 0, last = -1; offset > last;) {
        const fetched = await machine.fetch(reader, last = offset).catch(() => undefined)
        if (fetched?.lease instanceof SegmentRange) lentCount++
        const { bytes, end } = intactBatches(fetched?.bytes ?? new Uint8Array(0), offset)
        bases.push(...splitBatches(bytes).map(({ base }) => base))
        offset = end
      }
      const isRight = bases.length === index && bases.every((base, i) => base === 10 * i)
      if (!isRight) wrong.push(`batch ${index}, byte ${field}, bit ${bit}: ${bases}`)
      file.writeNow([intact.subarray(at, at + 1)], at)
    }
  }
  t.same(wrong, [])
  t.ok(lentCount > 0)
})
