/** ValueBatch must produce the same bytes as `buildBatch`. */
import t from 'tap'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { ValueBatch } from '../../../src/protocol/record/value-batch.ts'

const lengths = [
  [0],
  [1, 2, 3],
  [57, 58, 59, 60, 61, 62, 63, 64, 65],
  [8184, 8185, 8186, 8187, 8188, 8189, 8190],
  [3, 300_000, 1 << 20],
  Array.from({ length: 70 }, (_, i) => i)
]

t.test('each batch is what its values alone come to', t => {
  const batch = new ValueBatch()
  for (const [number, each] of lengths.entries()) {
    const values = each.map(length => new Uint8Array(length).fill(number + length))
    for (const value of values) batch.add(value)
    const expected = buildBatch({ records: values.map(value => ({ value })) })
    t.equal(batch.bytes, expected.length)
    t.ok(Buffer.from(expected).equals(batch.finish()), `values of ${each.slice(0, 9).join(', ')} bytes`)
  }
  t.end()
})

t.test('what is forgotten leaves nothing', t => {
  const batch = new ValueBatch()
  batch.add(new Uint8Array(100).fill(7))
  batch.clear()
  batch.add(new Uint8Array(3))
  t.ok(Buffer.from(buildBatch({ records: [{ value: new Uint8Array(3) }] })).equals(batch.finish()))
  t.end()
})
