import t from 'tap'
import { ChurnMap } from '../../../src/base/collections/churn-map.ts'

t.test('a deleted key is absent, before and after the empty entries are removed, and can be set again', async t => {
  const map = new ChurnMap<string, { key: string }>()
  for (const key of 'abcda') map.set(key, { key })
  for (const key of 'aax') map.delete(key)
  t.equal(map.size, 3)
  t.equal(map.get('a'), undefined)
  t.equal([...map.values()].length, 3)
  map.set('a', { key: 'a' })
  for (const key of 'bcd') map.delete(key)
  t.equal(map.size, 1)
  t.same([...map.values()], [{ key: 'a' }])
})
