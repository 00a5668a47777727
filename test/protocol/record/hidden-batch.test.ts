/** Hidden batches: their bytes are part of the log's format. */
import t from 'tap'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { fillerBatch, hiddenTypeOf } from '../../../src/protocol/record/hidden-batch.ts'
import {
  attributesOf,
  baseOffsetOf,
  batchHeaderBytes,
  BatchFault,
  leaderEpochOf,
  nextOffsetOf,
  recordCountOf,
  validateStoredBatch
} from '../../../src/protocol/record/record-batch.ts'
import { readRecords } from '../../../src/protocol/record/records.ts'

t.test('a filler takes up all offsets up to its end, with one record at the last: clients go on behind that', async t => {
  for (const [offset, end] of [[7, 8], [2 ** 40, 2 ** 40 + 300], [5, 5 + 2 ** 31 - 1]] as const) {
    const filler = fillerBatch(offset, end, 9)
    t.equal(validateStoredBatch(filler, 0, filler.length), BatchFault.none)
    t.same(
      [
        baseOffsetOf(filler, 0),
        nextOffsetOf(filler, 0),
        leaderEpochOf(filler, 0),
        attributesOf(filler, 0),
        recordCountOf(filler, 0)
      ],
      [offset, end, 9, 0x20, 1]
    )
    const [record] = readRecords(filler.subarray(batchHeaderBytes), 1)
    t.match(record, { offsetDelta: end - offset - 1, headers: [] })
    t.same([record!.key, record!.value].map(bytes => Buffer.from(bytes!).toString('hex')), ['000003ed', ''])
    t.equal(hiddenTypeOf(filler, 0), ControlType.filler)
  }
})
