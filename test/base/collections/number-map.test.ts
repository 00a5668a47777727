import assert from 'node:assert/strict'
import t from 'tap'
import { NumberMap } from '../../../src/base/collections/number-map.ts'
import fc from '../../support/properties.ts'

/** Small ones, neighbours of large ones, and multiples of a table's size. */
const keys = fc.oneof(fc.nat(40), fc.nat(20).map(key => 2 ** 52 + key), fc.nat(20).map(key => key * 4096))

t.test('any changes leave what a Map has', async t => {
  const steps = fc.array(fc.record({ key: keys, deletes: fc.boolean() }), { maxLength: 300 })
  fc.assert(
    fc.property(steps, steps => {
      const map = new NumberMap<number>()
      const plain = new Map<number, number>()
      for (const [value, { key, deletes }] of steps.entries()) {
        if (deletes) assert.equal(map.delete(key), plain.delete(key))
        else {
          map.set(key, value)
          plain.set(key, value)
        }
        assert.equal(map.get(key), plain.get(key))
        assert.equal(map.size, plain.size)
      }
      for (const [key, value] of plain) assert.equal(map.get(key), value)
      assert.deepEqual(map.values().sort(), [...plain.values()].sort())
    }),
    { numRuns: 300 }
  )
  t.pass()
})

t.test('it holds many entries, and few after them', async t => {
  const map = new NumberMap<number>()
  for (let key = 0; key < 10_000; key++) map.set(key, -key)
  for (let key = 0; key < 9990; key++) map.delete(key)
  t.equal(map.size, 10)
  for (let key = 9990; key < 10_000; key++) t.equal(map.get(key), -key)
  t.equal(map.get(5), undefined)
  map.clear()
  t.same(map.values(), [])
})
