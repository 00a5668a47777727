/** Garbage is collected early only while the process is short of memory. */
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { encodeInPlace } from '../../src/base/encoding/msgpack.ts'
import { MemoryBoard } from '../../src/runtime/memory-board.ts'
import { MemoryPressure } from '../../src/runtime/threads/memory-pressure.ts'
import { until } from '../support/until.ts'

const mib = 2 ** 20

t.test('a thread collects and trims only while the process uses much of its memory', async t => {
  let trims = 0
  const board = MemoryBoard.create(1)
  board.publishBytes('early', 256 * mib)
  const pressure = new MemoryPressure(board, 0, () => trims++)
  const garbage = new WeakRef(new Uint8Array(20 * mib))
  // A weak reference holds its target until the end of the turn.
  await setImmediate()
  for (let i = 0; i < 2; i++) pressure.check()
  t.equal(trims, 0)
  board.publishBytes('used', 257 * mib)
  for (let i = 0; i < 2; i++) pressure.check()
  t.equal(trims, 1)
  t.equal(garbage.deref(), undefined)
})

t.test('a ring makes a thread collect although its heap has not grown, and it reports the end', async t => {
  const board = MemoryBoard.create(1)
  const pressure = new MemoryPressure(board, 0, undefined)
  t.teardown(board.listen(() => pressure.check()))
  const asked = board.count('collections')
  await until(() => {
    board.ring()
    return board.cell(0, 'collections') === asked
  })
  t.ok(board.totalBytes('live') > 0)
})

t.test('the encoder does not keep the buffer of a very large value', async t => {
  t.ok(encodeInPlace(new Uint8Array(5 * mib)).length > 5 * mib)
  t.ok(encodeInPlace(1).buffer.byteLength < mib)
})
