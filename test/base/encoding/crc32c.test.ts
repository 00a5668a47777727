import { execFileSync } from 'node:child_process'
import t from 'tap'
import { foldingCrc32c } from '../../../src/base/encoding/crc32c-folding.ts'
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

t.test('folding gives the same checksums, wherever the input begins and ends', async t => {
  const portable = portableCrc32c()
  const folding = foldingCrc32c(portable)
  const random = seededRandom(2)
  const bytes = new Uint8Array(new SharedArrayBuffer(200_000))
  for (let i = 0; i < bytes.length; i++) bytes[i] = random.uint32()
  const around = (length: number): number[] => Array.from({ length: 140 }, (_, i) => length - 70 + i)
  const lengths = [
    ...[74, 6144, 16_384, 32_768].flatMap(around),
    ...Array.from({ length: 300 }, () => 4 + random.uint32() % 190_000)
  ]
  const wrong = lengths.filter(length => {
    const part = bytes.subarray(random.uint32() % 64).subarray(0, length)
    const previous = length % 2 === 0 ? 0 : random.uint32()
    const expected = portable(part, previous)
    return folding(part, previous) !== expected || crc32c(part, previous) !== expected
  })
  t.same(wrong, [])
})

t.test('long inputs have their checksum without WebAssembly too', async t => {
  const script = `
    const { crc32c } = await import('${import.meta.resolve('../../../src/base/encoding/crc32c.ts')}')
    delete globalThis.WebAssembly
    process.stdout.write(String(crc32c(Buffer.alloc(50000, 'abc'))))`
  const printed = execFileSync(process.execPath, ['--input-type=module', '--eval', script], { encoding: 'utf8' })
  t.equal(Number(printed), crc32c(Buffer.alloc(50_000, 'abc')))
})
