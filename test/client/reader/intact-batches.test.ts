import t from 'tap'
import { damageIn, intactBatches } from '../../../src/client/reader/intact-batches.ts'
import { fillerBatch } from '../../../src/protocol/record/hidden-batch.ts'
import { writeHeader } from '../../../src/protocol/record/frame-records.ts'
import { batchHeaderBytes } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'

const batchAt = (baseOffset: number): Uint8Array =>
  buildBatch({ baseOffset, records: [{ value: 'a' }, { value: 'b' }, { value: 'c' }] })
const size = batchAt(0).length
const [lengthAt, termAt, magicAt] = [8, 12, 16]

t.test('any changed bit but the term ends the intact batches, and the damaged offsets are named', async t => {
  const ends = new Set<number>()
  const ranges = new Set<string>()
  for (let bit = 0; bit < size * 8; bit++) {
    const at = bit >> 3
    if (at >= termAt && at < magicAt) continue
    const bytes = Buffer.concat([0, 3, 6].map(batchAt))
    bytes[size + at]! ^= 1 << bit % 8
    const { end, damage } = intactBatches(bytes, 0)
    ends.add(end)
    const looksTruncated = damage === undefined && at >= lengthAt && at < termAt
    if (!looksTruncated) ranges.add(`${damage?.first} to ${damage?.last}`)
  }
  t.same([...ends], [3])
  t.same([...ranges], ['3 to 5'])
})

t.test("an early start, Kafka's emptied batch, a gap, a filler and a truncated end are no damage", async t => {
  const emptied = writeHeader(new Uint8Array(batchHeaderBytes), { lastOffsetDelta: 4, count: 0, timestampMs: -1 })
  const whole = Buffer.concat([emptied, batchAt(10), fillerBatch(13, 20, 1)])
  const bytes = Buffer.concat([whole, batchAt(20).subarray(0, -1)])
  t.strictSame(intactBatches(bytes, 2), {
    bytes: whole,
    end: 20,
    newestMs: -1,
    epoch: 1,
    epochStart: 13,
    damage: undefined
  })
})

t.test('among batches that a broker has selected, a truncated one is damaged', async t => {
  t.equal(damageIn(batchAt(3)), undefined)
  t.same(damageIn(batchAt(3).subarray(0, -1)), { first: 3, last: 5, reason: 'its header is invalid' })
})
