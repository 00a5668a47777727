import { murmur2 as theirs } from '@platformatic/kafka'
import fc from '../../support/properties.ts'
import t from 'tap'
import { murmur2 } from '../../../src/base/encoding/murmur2.ts'

t.test('a key goes where every other Kafka client sends it', async t => {
  // From the tests of Kafka's own client, UtilsTest.
  for (
    const [key, hash] of [
      ['21', -973932308],
      ['foobar', -790332482],
      ['a-little-bit-long-string', -985981536],
      ['abc', 479470107]
    ] as const
  ) t.equal(murmur2(Buffer.from(key)), hash, key)
  t.doesNotThrow(() =>
    fc.assert(fc.property(fc.uint8Array({ maxLength: 40 }), bytes => murmur2(bytes) === theirs(Buffer.from(bytes))))
  )
})
