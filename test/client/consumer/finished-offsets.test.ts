import t from 'tap'
import { FinishedOffsets } from '../../../src/client/consumer/finished-offsets.ts'
import fc from '../../support/properties.ts'

const at = (
  offset: number,
  metadata?: string
): { topic: string, partition: number, offset: number, metadata?: string } => ({
  topic: 'orders',
  partition: 0,
  offset,
  ...metadata === undefined ? {} : { metadata }
})

function finishedOf (offsets: Iterable<number>, finished = new FinishedOffsets()): FinishedOffsets {
  for (const offset of offsets) finished.add(at(offset))
  return finished
}

t.test('the format, which later versions must read', async t => {
  t.same(finishedOf([21, 18, 19]).listedIn(at(17)), at(17, 'ringmq-done=17:1,2,1,1'))
  t.same(finishedOf([18]).listedIn(at(17, 'starts=1')), at(17, 'starts=1 ringmq-done=17:1,1'))
  t.same(finishedOf([16]).listedIn(at(17)), at(17))
})

t.test('the list survives any number of owners', async t => {
  fc.assert(fc.property(fc.array(fc.tuple(fc.nat(10), fc.array(fc.nat(60))), { maxLength: 6 }), owners => {
    const model = new Set<number>()
    let committed = at(0)
    for (const [progress, offsets] of owners) {
      for (const offset of offsets) model.add(offset)
      committed = finishedOf(offsets, new FinishedOffsets([committed])).listedIn(
        at(committed.offset + progress)
      ) as typeof committed
    }
    const next = new FinishedOffsets([committed])
    return Array.from({ length: 70 }, (_, offset) => offset).every(offset =>
      next.has(at(offset)) === (offset >= committed.offset && model.has(offset))
    )
  }))
  t.pass()
})

t.test('a list that is too long is cut, and one for another offset is ignored', async t => {
  const listed = finishedOf(Array.from({ length: 5000 }, (_, i) => 2 * i + 1)).listedIn(at(0, 'starts=1'))
  t.ok(listed.metadata!.length <= 4096)
  const read = new FinishedOffsets([listed])
  t.same([1, 2, 1999, 9999].map(offset => read.has(at(offset))), [true, false, true, false])
  t.ok(new FinishedOffsets([{ ...listed, offset: 1 }, at(0, 'the note of another client')]).isEmpty)
})
