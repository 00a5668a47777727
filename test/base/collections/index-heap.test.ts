import assert from 'node:assert/strict'
import t from 'tap'
import { IndexHeap, Places } from '../../../src/base/collections/index-heap.ts'
import fc from '../../support/properties.ts'

t.test('heaps that share their places stay in order while they grow and shrink', async t => {
  const size = 100
  const steps = fc.array(fc.record({ index: fc.nat(size - 1), key: fc.nat(20) }), { maxLength: 200, size: 'max' })
  fc.assert(fc.property(steps, steps => {
    const keys = new Map<number, number>()
    const compare = (a: number, b: number): number => keys.get(a)! - keys.get(b)! || a - b
    const places = new Places()
    places.resize(size)
    const heaps = [0, 1].map(() => new IndexHeap((a, b) => compare(a, b) < 0, places))
    const toggle = (index: number, key: number): void => {
      const heap = heaps[index % 2]!
      if (keys.delete(index)) heap.remove(index)
      else {
        keys.set(index, key)
        heap.add(index)
      }
      const sorted = [...keys.keys()].filter(other => other % 2 === index % 2).sort(compare)
      assert.deepEqual([heap.first, heap.count, [...heap.inOrder()]], [sorted[0] ?? -1, sorted.length, sorted])
    }
    for (const { index, key } of steps) toggle(index, key)
    for (const index of keys.keys()) toggle(index, 0)
  }))
  t.pass()
})
