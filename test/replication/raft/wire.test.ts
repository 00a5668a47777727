import assert from 'node:assert/strict'
import fc from '../../support/properties.ts'
import t from 'tap'
import { peersCodecs } from '../../../src/replication/replica/link-codec.ts'
import type { Offset, RaftGroupKey } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import type { AppendEntries, RaftMessage } from '../../../src/replication/raft/messages.ts'
import {
  groupKeyBytes,
  raftMessageBytes,
  readGroupKey,
  readRaftMessage,
  writeGroupKey,
  writeRaftMessage
} from '../../../src/replication/raft/wire.ts'
import { Codecs } from '../../../src/runtime/codec.ts'
import { memoryOf } from '../../../src/runtime/rings/ring.ts'
import { groupKeys, oneOfEachKind, raftMessages } from './messages.ts'

/** Written in the middle of other bytes, which must stay as they are. */
function written (message: RaftMessage, before = 0): { bytes: Uint8Array, view: DataView, end: number } {
  const { bytes, view } = memoryOf(new ArrayBuffer(before + raftMessageBytes(message) + 8))
  bytes.fill(0xee)
  const end = writeRaftMessage(message, bytes, view, before)
  return { bytes, view, end }
}

t.test('every message is read as it was written, in exactly the bytes that were announced', async t => {
  fc.assert(
    fc.property(raftMessages, fc.nat({ max: 9 }), (message, before) => {
      const { bytes, view, end } = written(message, before)
      assert.equal(end, before + raftMessageBytes(message))
      assert.ok(
        bytes.subarray(0, before).every(byte => byte === 0xee) && bytes.subarray(end).every(byte => byte === 0xee),
        'nothing else is touched'
      )
      assert.deepEqual(readRaftMessage(bytes, view, before, end), structuredClone(message))
    }),
    { numRuns: 500 }
  )
  t.pass('no difference')
})

t.test('what is not whole, or has something behind it, is no message', async t => {
  const random = seededRandom(3)
  for (const message of [...oneOfEachKind(), ...fc.sample(raftMessages, { seed: 9, numRuns: 60 })]) {
    const { bytes, view, end } = written(message)
    const left = [...Array(end).keys()].filter(size => readRaftMessage(bytes, view, 0, size) !== undefined)
    // The state of a reset has no length of its own: a part of it is a state too. Frames have one.
    t.same(message.kind === 'reset-log' ? left.filter(size => size < 36) : left, [], message.kind)
    if (message.kind !== 'reset-log') t.equal(readRaftMessage(bytes, view, 0, end + 1), undefined)
    t.equal(readRaftMessage(bytes, view, 0, 0), undefined)
    for (let i = 0; i < 300; i++) {
      const other = bytes.slice()
      other[Math.floor(random.next() * end)] = random.uint32()
      const read = readRaftMessage(other, memoryOf(other.buffer).view, 0, end)
      if (read !== undefined) assert.ok(read.from > 0 && read.to > 0 && read.term >= 0)
    }
  }
})

t.test('what is out of range is no message', async t => {
  const rejected = (change: (view: DataView) => void, message: RaftMessage): void => {
    const { bytes, view, end } = written(message)
    change(view)
    t.equal(readRaftMessage(bytes, view, 0, end), undefined, `${message.kind}: ${change.toString()}`)
  }
  for (const message of oneOfEachKind()) {
    rejected(view => view.setUint8(0, 0), message)
    rejected(view => view.setUint8(0, 12), message)
    rejected(view => view.setUint8(0, 255), message)
    rejected(view => view.setUint8(1, 3), message)
    if (message.kind !== 'entries-appended') rejected(view => view.setUint8(1, 2), message)
    if (!('round' in message)) rejected(view => view.setUint16(2, 1), message)
    rejected(view => view.setInt32(4, 0, true), message)
    rejected(view => view.setInt32(8, -1, true), message)
    rejected(view => view.setInt32(12, -1, true), message)
    if (raftMessageBytes(message) === 16) continue
    for (const value of [-1, 0.5, 2 ** 53, NaN, Infinity, -Infinity]) {
      rejected(view => view.setFloat64(16, value, true), message)
    }
  }
  const message = oneOfEachKind().find(({ kind }) => kind === 'append-entries') as AppendEntries
  rejected(view => view.setUint32(48, 0xffffffff, true), message)
  rejected(view => view.setUint32(48, (1 << 20) + 1, true), message)
  rejected(view => view.setUint32(52, 0xffffffff, true), message)
  rejected(view => view.setFloat64(32, message.offset - 1, true), message)
  rejected(view => view.setInt32(44, -1, true), message)
})

t.test('an append carries its generation under a code of its own', async t => {
  const plain = oneOfEachKind().find(({ kind }) => kind === 'append-entries') as AppendEntries
  t.equal(written(plain).bytes[0], 5, 'older brokers read an append without a generation')
  for (const id of [2 ** 40, -7]) {
    const message = { ...plain, edition: { purgeTo: 2 ** 40 as Offset, id } }
    const { bytes, view, end } = written(message, 3)
    t.same([bytes[3], end], [11, 3 + raftMessageBytes(plain) + 16])
    t.same(readRaftMessage(bytes, view, 3, end), message)
    for (let cut = 3; cut < end; cut++) t.equal(readRaftMessage(bytes, view, 3, cut), undefined)
    for (const [at, value] of [[48, -1], [48, NaN], [56, 0.5], [56, 2 ** 41]] as const) {
      const other = written(message)
      other.view.setFloat64(at, value, true)
      t.equal(readRaftMessage(other.bytes, other.view, 0, other.end), undefined)
    }
  }
})

t.test('pieces of a message stay apart, and are views', async t => {
  const pieces = [new Uint8Array(70_000).fill(1), new Uint8Array(0), new Uint8Array([2, 3])]
  const message = { ...oneOfEachKind().find(({ kind }) => kind === 'append-entries') as AppendEntries, batches: pieces }
  const { bytes, view, end } = written(message)
  const read = readRaftMessage(bytes, view, 0, end) as AppendEntries
  t.same(read.batches, pieces)
  t.equal(read.batches[0]!.buffer, bytes.buffer)
})

t.test('the keys of groups', async t => {
  fc.assert(fc.property(groupKeys, fc.nat({ max: 5 }), (key, before) => {
    const { bytes, view } = memoryOf(new ArrayBuffer(before + groupKeyBytes))
    writeGroupKey(key, bytes, view, before)
    t.equal(readGroupKey(bytes, view, before), key)
  }))
  const { bytes, view } = memoryOf(new ArrayBuffer(groupKeyBytes))
  for (const wrong of [
    '',
    'x',
    `${'0'.repeat(32)}`,
    `${'0'.repeat(32)}-`,
    `${'0'.repeat(32)}--1`,
    `${'g'.repeat(32)}-1`,
    `${'0'.repeat(32)}-01`,
    `${'0'.repeat(33)}-1`
  ]) {
    t.throws(() => writeGroupKey(wrong as RaftGroupKey, bytes, view, 0), /32 hex digits/)
  }
})

t.test('rings carry what links and groups say to each other', async t => {
  const codecs = new Codecs(peersCodecs)
  fc.assert(
    fc.property(groupKeys, raftMessages, (group, message) => {
      for (const told of [{ kind: 'raft-in', message }, { kind: 'raft-out', group, message }]) {
        const encoded = codecs.encode(told)
        t.same(
          codecs.decode(
            codecs.codeOf(told.kind),
            memoryOf(encoded.buffer, encoded.byteOffset, encoded.byteLength),
            0,
            encoded.byteLength
          ),
          told
        )
      }
    }),
    { numRuns: 50 }
  )
  t.same([codecs.codeOf('raft-in'), codecs.codeOf('raft-out')], [10, 11])
})
