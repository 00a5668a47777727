import t from 'tap'
import { murmur2 } from '../../../src/base/encoding/murmur2.ts'
import { slotCount, slotCounts, slotOf, slotPartition, withSlots } from '../../../src/protocol/domain/message-slots.ts'

t.test('slots of message groups: other programs compute the same', async t => {
  // The lowest 12 bits of murmur2 with the Java client's seed: 21 is a vector of Kafka's own tests (-973932308), as are
  // the others.
  t.same(
    [
      '21',
      'foobar',
      'a-little-bit-long-string',
      'a-little-bit-longer-string',
      'lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8'
    ].map(slotOf),
    [-973932308, -790332482, -985981536, -1486304829, -58897971].map(hash => hash & 4095)
  )
  for (const name of ['Zoë', '注文-17', '🛒', 'half \ud83d', 'long '.repeat(60), '注'.repeat(300)]) {
    t.equal(slotOf(name), murmur2(new TextEncoder().encode(name)) & 4095, name)
  }
})

t.test('a slot keeps its first partition', async t => {
  t.equal(slotPartition(undefined, 7), -1)
  const first = withSlots(undefined, [7, 4095], [0, 65_534])
  t.same([7, 4095, 0].map(slot => slotPartition(first, slot)), [0, 65_534, -1])
  const second = withSlots(first, [7, 0], [3, 3])
  t.same([7, 4095, 0].map(slot => slotPartition(second, slot)), [0, 65_534, 3])
  t.equal(slotPartition(first, 0), -1, 'the earlier table is as it was')
  t.same(slotCounts(withSlots(undefined, [1, 2, 3], [2, 0, 2]), 3), [1, 0, 2])
  t.same(slotCounts(undefined, 2), [0, 0])
  t.equal(first.length, 2 * slotCount)
})
