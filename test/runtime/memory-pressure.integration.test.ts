/** Garbage is collected early only while the process is short of memory. */
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { encodeInPlace } from '../../src/base/encoding/msgpack.ts'
import { MemoryPressure } from '../../src/runtime/threads/memory-pressure.ts'

const mib = 2 ** 20

t.test('a thread collects and trims if the process has more than half of its memory', async t => {
  const trims = { short: 0, ample: 0 }
  const short = new MemoryPressure(mib, () => trims.short++)
  const ample = new MemoryPressure(2 ** 50, () => trims.ample++)
  const garbage = new WeakRef(new Uint8Array(20 * mib))
  // A weak reference holds its target until the end of the turn.
  await setImmediate()
  for (const pressure of [ample, ample, short, short]) pressure.check()
  t.same([garbage.deref(), trims], [undefined, { short: 1, ample: 0 }])
})

t.test('the encoder does not keep the buffer of a very large value', async t => {
  t.ok(encodeInPlace(new Uint8Array(5 * mib)).length > 5 * mib)
  t.ok(encodeInPlace(1).buffer.byteLength < mib)
})
