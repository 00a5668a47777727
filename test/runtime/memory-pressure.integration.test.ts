// own process: it sets V8's flags, and measures the heap
/** Garbage is collected early only while the process is short of memory. */
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { encodeInPlace } from '../../src/base/encoding/msgpack.ts'
import { DelayedBatch } from '../../src/storage/pending/delayed-batch.ts'
import { EntryCursor, EntryWriter } from '../../src/storage/pending/entries.ts'
import { ControlType } from '../../src/protocol/record/control-types.ts'
import { hiddenValueAt } from '../../src/protocol/record/hidden-batch.ts'
import { batchHeaderBytes } from '../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../src/protocol/record/records.ts'
import { MemoryBoard } from '../../src/runtime/memory-board.ts'
import { MemoryPressure } from '../../src/runtime/threads/memory-pressure.ts'
import { collectGarbage } from '../../src/runtime/threads/start-garbage.ts'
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

t.test("a collection in one go at the brink fulfils the main thread's request", async t => {
  const board = MemoryBoard.create(1, 512 * mib)
  board.publishBytes('brink', 60 * mib)
  board.publishBytes('used', 470 * mib)
  const pressure = new MemoryPressure(board, 0, undefined)
  const asked = board.count('collections')
  for (let i = 0; i < 2; i++) pressure.check(true)
  t.equal(board.cell(0, 'collections'), asked)
})

t.test('a cursor does not keep the batch that it has read', async t => {
  const [entries, cursor] = [new EntryWriter(), new EntryCursor()]
  const headers = ['ringmq-delay-ms', 'ringmq-delay-id', 'ringmq-delay-hold-ms'].map(key => ({ key, value: '1000' }))
  const sent = buildBatch({ timestamp: 0, records: [{ value: 'x', headers }] })
  new DelayedBatch(entries).split(sent, sent.subarray(batchHeaderBytes), 0, { delayMsMax: Infinity })
  function open (): WeakRef<ArrayBuffer> {
    const batch = new Uint8Array(entries.frame(0, { type: ControlType.put, offsets: 1, timestampMs: 0 }))
    cursor.open(ControlType.put, batch, hiddenValueAt(batch, 0), 0)
    return new WeakRef(batch.buffer)
  }
  const buffer = open()
  t.ok(cursor.next())
  t.notOk(cursor.next())
  await setImmediate()
  collectGarbage()
  t.equal(buffer.deref(), undefined)
})

t.test('the encoder does not keep the buffer of a very large value', async t => {
  t.ok(encodeInPlace(new Uint8Array(5 * mib)).length > 5 * mib)
  t.ok(encodeInPlace(1).buffer.byteLength < mib)
})
