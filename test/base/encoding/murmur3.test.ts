import t from 'tap'
import { hash128 } from '../../../src/base/encoding/murmur3.ts'

const hashOf = (text: string, before = 0): string => {
  const hash = new Uint32Array(4)
  const bytes = Buffer.from(' '.repeat(before) + text + 'more')
  hash128(new DataView(bytes.buffer, bytes.byteOffset, bytes.length), before, bytes.length - 4, hash)
  return Array.from(hash, word => word.toString(16).padStart(8, '0')).join('')
}

t.test('gives the values of other implementations', async t => {
  t.equal(hashOf(''), '0'.repeat(32))
  t.equal(hashOf('I will not buy this record, it is scratched.'), 'a0a9683b25ac5e40d9af2895890dddf5')
  t.equal(hashOf("I will not buy this tobacconist's, it is scratched."), '9b5b7ba2ef3f7866889adeaf00f3f98e')
  t.equal(hashOf('My hovercraft is full of eels.'), 'e3a186aee169ba6c6a8bd9343c68fa9c')
})

t.test('each byte counts, and its place in the memory does not', async t => {
  const text = 'abcdefghijklmnopqrstuvwxyz0123456789'
  const seen = new Set<string>()
  for (let length = 0; length <= text.length; length++) {
    seen.add(hashOf(text.slice(0, length)))
    t.equal(hashOf(text.slice(0, length), 3), hashOf(text.slice(0, length)))
    for (let i = 0; i < length; i++) seen.add(hashOf(`${text.slice(0, i)}_${text.slice(i + 1, length)}`))
  }
  t.equal(seen.size, 37 + 36 * 37 / 2)
})
