import t from 'tap'
import { KeyMap } from '../../../src/storage/log/compaction/key-map.ts'

function keyOf (text: string): [view: DataView, at: number, length: number] {
  return [new DataView(new TextEncoder().encode(`?${text}`).buffer), 1, text.length]
}

t.test('the map keeps every key while it grows, and still updates them when it is full', async t => {
  const map = new KeyMap({ bytesMax: 2 << 20, keysMax: Infinity, seed: 7 })
  const name = (index: number): string => String(index).padStart(36, 'k')
  let count = 0
  while (map.put(...keyOf(name(count)), 2 ** 40 + count)) count++
  t.equal(count, Math.floor((2 << 20) * 27 / 32 / 44))
  t.ok(Array.from({ length: count }).every((_, index) => map.get(...keyOf(name(index))) === 2 ** 40 + index))
  t.equal(map.get(...keyOf(name(count))), -1)
  t.ok(map.put(...keyOf(name(0)), 2 ** 40 + count))
  t.notOk(map.put(...keyOf(name(0)), 2 ** 41), 'an offset too far from the first needs another round')
  t.equal(map.get(...keyOf(name(0))), 2 ** 40 + count)
})

t.test('keys that differ only in trailing zeros are different', async t => {
  const map = new KeyMap({ bytesMax: 256, keysMax: 6, seed: 0 })
  const keys = ['', '\0', '\0\0', '\0\0\0', '\0\0\0\0', '\0\0\0\0\0']
  keys.forEach((key, offset) => map.put(...keyOf(key), offset))
  t.same(keys.map(key => map.get(...keyOf(key))), [0, 1, 2, 3, 4, 5])
})

t.test('it knows the replaced records among its first offsets, and claims nothing about others', async t => {
  const map = new KeyMap({ bytesMax: 256, keysMax: Infinity, seed: 0 })
  for (let offset = 100; offset < 200; offset++) map.put(...keyOf(offset === 140 ? 'once' : 'often'), offset)
  t.same([map.covers(99, 101), map.covers(100, 164), map.covers(100, 165)], [false, true, false])
  t.same([139, 140, 141].map(offset => map.isReplaced(offset)), [true, false, true])
  t.same([[100, 140], [139, 141], [141, 164], [160, 170]].map(([from, to]) => map.areAllReplaced(from!, to!)), [
    true,
    false,
    true,
    false
  ])
})
