/** Markers: their bytes are part of the log's format, and clients read them as Kafka's. */
import t from 'tap'
import {
  batchHeaderBytes,
  BatchFault,
  baseSequenceOf,
  isHidden,
  maxTimestampOf,
  recordCountOf,
  stamp,
  validateBatch
} from '../../../src/protocol/record/record-batch.ts'
import { controlTypeOf } from '../../../src/protocol/record/hidden-batch.ts'
import { buildBatch, readRecords } from '../../../src/protocol/record/records.ts'
import { isMarker, markerBatch, markerOf } from '../../../src/protocol/record/transaction-marker.ts'

const hex = (bytes: Uint8Array | null | undefined): string => Buffer.from(bytes!).toString('hex')
const commit = { producerId: 2 ** 40 + 7, epoch: 32_767, number: 2 ** 41 + 9, isCommit: true, coordinatorTerm: 258 }

t.test("a marker is a sound batch with one record, whose key and value begin as Kafka's", async t => {
  for (const isCommit of [true, false]) {
    const batch = markerBatch({ ...commit, isCommit }, 1_700_000_000_000)
    t.equal(validateBatch(batch, 0, batch.length), BatchFault.none)
    t.same(
      [
        isMarker(batch, 0),
        isHidden(batch, 0),
        recordCountOf(batch, 0),
        baseSequenceOf(batch, 0),
        maxTimestampOf(batch, 0)
      ],
      [true, false, 1, -1, 1_700_000_000_000]
    )
    const [record] = readRecords(batch.subarray(batchHeaderBytes), 1)
    t.equal(hex(record!.key), isCommit ? '00000001' : '00000000')
    t.equal(hex(record!.value), '0000' + '00000102' + '0000020000000009')
    t.equal(controlTypeOf(batch, 0), Number(isCommit))
  }
})

t.test('a marker comes back as it was given, from the middle of other bytes too', async t => {
  for (const marker of [commit, { producerId: 1, epoch: 0, number: 1, isCommit: false, coordinatorTerm: 0 }]) {
    const batch = markerBatch(marker, 5)
    stamp(batch, 0, 2 ** 33, 4)
    const around = new Uint8Array(200)
    around.set(batch, 50)
    t.same(markerOf(around.subarray(50, 50 + batch.length)), marker)
  }
})

t.test('only a control batch of a transaction is a marker', async t => {
  t.same([0, 0x10, 0x20, 0x30].map(attributes => isMarker(buildBatch({ records: [{ value: 'x' }], attributes }), 0)), [
    false,
    false,
    false,
    true
  ])
})
