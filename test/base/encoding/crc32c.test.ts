import t from 'tap'
import { crc32c, portableCrc32c } from '../../../src/base/encoding/crc32c.ts'
import { seededRandom } from '../../../src/base/prng.ts'

t.test('the implementation without native code gives the same checksums', async t => {
  const portable = portableCrc32c()
  t.equal(portable(Buffer.from('123456789'), 0), 0xe3069283, 'the check value of CRC-32C')
  const random = seededRandom(1)
  const bytes = Uint8Array.from({ length: 300 }, () => random.uint32())
  const parts = Array.from(bytes, (_, length) => ({
    part: bytes.subarray(length % 5, length),
    previous: random.uint32()
  }))
  t.same(
    parts.map(({ part, previous }) => portable(part, previous)),
    parts.map(({ part, previous }) => crc32c(part, previous))
  )
})
