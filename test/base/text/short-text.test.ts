/** Cached text must equal what a decoder returns, even if names share a slot of the cache. */
import t from 'tap'
import { readText, writeText } from '../../../src/base/text/short-text.ts'

t.test('names of all lengths, first and again', t => {
  const names = [
    '',
    'a',
    'ä',
    '\ufffd',
    '\ufeffbom',
    'group',
    'x'.repeat(64),
    'x'.repeat(65),
    ...Array.from({ length: 3000 }, (_, i) => `group-${i}`)
  ]
  const bytes = new Uint8Array(300)
  const wrong = [...names, ...names].filter(name => {
    const end = writeText(name, bytes, 7)
    return end !== 7 + Buffer.byteLength(name) || readText(bytes, 7, end - 7) !== name
  })
  t.same(wrong, [])
  t.end()
})

t.test('malformed bytes are read anew each time', t => {
  for (const byte of [0xff, 0xfe, 0xff]) t.equal(readText(Uint8Array.of(0x61, byte), 0, 2), 'a\ufffd')
  t.end()
})
