import t from 'tap'
import { BoundedMap, BoundedSet } from '../../../src/base/collections/bounded.ts'

t.test('a full map forgets its oldest key for a new one', async t => {
  const map = new BoundedMap<string, number>(2).set('a', 1).set('b', 2)
  t.same([...map.set('a', 3)], [['a', 3], ['b', 2]], 'a known key keeps its place, and evicts nothing')
  t.same([...map.set('c', 4)], [['b', 2], ['c', 4]])
  map.delete('b')
  t.same([...map.set('b', 5).set('d', 6)], [['b', 5], ['d', 6]], 'a key that was deleted first is the youngest')
})

t.test('a full set forgets its oldest key for a new one', async t => {
  const set = new BoundedSet<string>(2).add('a').add('b')
  t.same([...set.add('a')], ['a', 'b'])
  t.same([...set.add('c')], ['b', 'c'])
})
