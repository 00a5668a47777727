import assert from 'node:assert/strict'
import t from 'tap'
import { Heap, type HeapItem, isBefore } from '../../../src/base/collections/heap.ts'
import fc from '../../properties.ts'

t.test('any additions and removals leave the items in order', async t => {
  const steps = fc.array(fc.record({ remove: fc.boolean(), rank: fc.integer({ min: 0, max: 50 }), at: fc.nat(200) }), {
    maxLength: 200
  })
  fc.assert(
    fc.property(steps, steps => {
      const heap = new Heap<HeapItem>()
      const plain: HeapItem[] = []
      for (const [id, { remove, rank, at }] of steps.entries()) {
        if (remove && plain.length > 0) {
          heap.remove(plain.splice(at % plain.length, 1)[0]!)
        } else {
          const item = { id, rank, place: 0 }
          heap.add(item)
          plain.push(item)
        }
        const first = plain.reduce<HeapItem | undefined>(
          (first, item) => first === undefined || isBefore(item, first) ? item : first,
          undefined
        )
        if (heap.first !== first || heap.count !== plain.length) return false
      }
      assert.deepEqual([...heap.inOrder()], plain.sort((a, b) => isBefore(a, b) ? -1 : 1))
    }),
    { numRuns: 300 }
  )
  t.pass()
})
