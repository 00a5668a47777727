/** The runner's preload makes the matchers strict, so this file fails without it. */
import t from 'tap'

t.test('a surplus element does not match', async t => {
  const cases = {
    'an empty array': [[1], []],
    'a duplicate at the end': [[1, 2, 2], [1, 2]],
    'a nested array': [{ topics: [{ partitions: [0, 1] }] }, { topics: [{ partitions: [0] }] }],
    'an array in an error': [Object.assign(new Error('failed'), { ids: [1, 2] }), { ids: [1] }],
    bytes: [Uint8Array.of(1, 2), Uint8Array.of(1)],
    'a set': [new Set([1]), new Set()],
    'a map': [new Map([['a', 1]]), new Map()],
    'an object in place of an array': [{ topics: { name: 'a' } }, { topics: [] }]
  }
  for (const [name, [found, pattern]] of Object.entries(cases)) {
    t.notMatch(found, pattern, `match: ${name}`)
    t.notHas(found, pattern, `has: ${name}`)
    t.notHasStrict(found, pattern, `hasStrict: ${name}`)
  }
})

t.test('the elements are still patterns', async t => {
  t.match([{ name: 'orders', id: 1 }, 2], [{ name: /^ord/ }, Number])
  t.match(new Set([{ name: 'orders', id: 1 }]), new Set([{ id: 1 }]))
  t.has({ topics: [{ name: 'orders', id: 1 }], errorCode: 0 }, { topics: [{ id: 1 }] })
  t.match({ topics: [] }, { topics: [] })
})
