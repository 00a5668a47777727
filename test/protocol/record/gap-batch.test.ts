import t from 'tap'
import { forgottenMaxOf, gapBatch, isGap, trimGap } from '../../../src/protocol/record/gap-batch.ts'
import { BatchFault, isHidden, validateStoredBatch } from '../../../src/protocol/record/record-batch.ts'

t.test('a gap is a valid hidden batch, and trimming keeps its end, term and value', async t => {
  for (const forgottenMax of [-1, 2 ** 40]) {
    const gap = { offset: 11, endOffset: 2 ** 31, term: 4, forgottenMax }
    const bytes = Buffer.concat([new Uint8Array(3), gapBatch(gap)])
    t.equal(validateStoredBatch(bytes, 3, bytes.length), BatchFault.none)
    t.ok(isHidden(bytes, 3) && isGap(bytes, 3))
    t.equal(forgottenMaxOf(bytes, 3), forgottenMax)
    t.same(trimGap(bytes, 3, 20), gapBatch({ ...gap, offset: 20 }))
    t.throws(() => trimGap(bytes, 3, 10), /it never grows/)
  }
})
