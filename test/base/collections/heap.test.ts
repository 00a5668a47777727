import assert from 'node:assert/strict'
import t from 'tap'
import { Heap, type HeapItem, isBefore } from '../../../src/base/collections/heap.ts'
import fc from '../../support/properties.ts'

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

t.test('items without a place leave by rank, subrank and id, and get no place', async t => {
  const keys: Array<[number, number, number]> = [[1, 5, 9], [2, 0, 8], [2, 1, 3], [2, 1, 4], [3, 0, 0]]
  const items = (): HeapItem[] => keys.map(([rank, subrank, id]) => ({ rank, subrank, id }))
  const heap = new Heap<HeapItem>()
  for (const item of items().reverse()) heap.add(item)
  const removed: HeapItem[] = []
  for (let first = heap.first; first !== undefined; first = heap.first) {
    heap.remove(first)
    removed.push(first)
  }
  t.strictSame(removed, items())
})
