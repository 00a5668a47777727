/** The bounds on what the share states of a thread use. */
import assert from 'node:assert/strict'
import t from 'tap'
import { BufferPool } from '../../../../src/actors/partition/buffer-pool.ts'
import { Chunk } from '../../../../src/actors/partition/share/chunk.ts'
import { shareLimits } from '../../../../src/actors/partition/share/limits.ts'
import { ShareMemory } from '../../../../src/actors/partition/share/memory.ts'
import { ScanThrottle } from '../../../../src/actors/partition/share/parking/scan-throttle.ts'
import { batchHeaderBytes, recordCountOf } from '../../../../src/protocol/record/record-batch.ts'
import { buildBatch, readRecords } from '../../../../src/protocol/record/records.ts'
import type { Fullness } from '../../../../src/runtime/memory-budget.ts'
import { Leader, lowerLimits, range } from './kit.ts'

const mib = 2 ** 20

/** Whether the pool lends these bytes' buffers again, after they were returned in an earlier turn. */
function reuses (pool: BufferPool, returned: readonly Uint8Array[]): boolean[] {
  for (const bytes of returned) pool.give(bytes)
  pool.checkInvariants()
  pool.beginTurn(1)
  const buffers = returned.map(({ length }) => pool.take(length).buffer)
  pool.checkInvariants()
  return returned.map(({ buffer }) => buffers.includes(buffer))
}

t.test('the pool reuses its own buffers from 4 KiB on, up to 8 MiB in all', async t => {
  const reusesOwn = (...lengths: number[]): boolean[] => {
    const pool = new BufferPool()
    return reuses(pool, lengths.map(length => pool.take(length)))
  }
  t.same(reusesOwn(4095, 4096, 4096, 5000), [false, true, true, true])
  t.same(reusesOwn(8 * mib, 8 * mib + 1), [true, false])
  t.same([reusesOwn(4 * mib, 4 * mib), reusesOwn(4 * mib, 5 * mib)], [[true, true], [false, true]])
  t.same(reuses(new BufferPool(), [new Uint8Array(4096)]), [false])
})

t.test('a buffer has one of four sizes for each power of two, and stays intact for its turn', async t => {
  const pool = new BufferPool()
  t.same([4096, 4097, 5121, 7169].map(length => pool.take(length).buffer.byteLength), [4096, 5120, 6144, 8192])
  const bytes = pool.take(4096)
  pool.give(bytes)
  pool.beginTurn(0)
  t.not(pool.take(4096).buffer, bytes.buffer)
})

t.test('the cache evicts the least recently used chunks, and no more than it must', async t => {
  const memory = new ShareMemory()
  const chunks = [0, 1, 2, 3].map(start => new Chunk(start, start + 1, memory.buffers))
  lowerLimits(t, { cacheBytesMax: 2 * chunks[0]!.bytes })
  const evicted: number[] = []
  const owner = {
    evict: (chunk: Chunk) => {
      evicted.push(chunk.start)
      memory.forget(chunk)
    }
  }
  for (const index of [0, 1, 0, 2, 2, 3]) {
    memory.use(chunks[index]!, owner)
    memory.checkInvariants()
  }
  t.same(evicted, [1, 0])
})

t.test('groups whose batches do not all fit into the cache keep the records that they need next', async t => {
  const [groupCount, recordCount, fetchCount] = [8, 400, 2]
  const records = range(0, recordCount).map(index => ({ value: `${index}`.padEnd(200) }))
  const leaders = range(0, groupCount).map(() => new Leader('none').append(buildBatch({ records })))
  const { memory, batches } = leaders[0]!
  lowerLimits(t, { cacheBytesMax: 3 * batches[0]!.length })
  let readCount = 0
  for (const { io } of leaders) {
    const { read } = io
    const countedRead: typeof read = (...words) => {
      readCount++
      read(...words)
    }
    Object.assign(io, { memory, read: countedRead })
  }
  const rounds = 40
  for (let first = 0; first < rounds * fetchCount; first += fetchCount) {
    for (const leader of leaders) {
      const reply = leader.acquire('A', fetchCount)
      const got = readRecords(reply.records.subarray(batchHeaderBytes), recordCountOf(reply.records, 0))
      const offsets = range(first, first + fetchCount)
      assert.deepEqual(Array.from(got, ({ value }) => Number(Buffer.from(value!).toString())), offsets)
      leader.acknowledge('A', 'accept', offsets)
      memory.checkInvariants()
    }
  }
  // A group's share of half the cache holds over a tenth of its batch, and it takes a fifth.
  t.ok(readCount <= 2 * groupCount, `${readCount} reads for ${rounds * groupCount} fetches`)
})

t.test('on a full broker, the reads of many groups fit into the cache together', async t => {
  const readBytesOf = (fullness: Fullness, readerCount: number): number =>
    Math.min(shareLimits.scanBytes, Object.assign(new ShareMemory(() => fullness), { readerCount }).readBytesMax)
  t.equal(readBytesOf('room', 64), shareLimits.scanBytes)
  t.equal(readBytesOf('full', 1), shareLimits.scanBytes)
  t.equal(readBytesOf('full', 64), 2 * mib / 64)
  t.ok(Number.isInteger(readBytesOf('full', 53)), 'a read that gets less than it has asked for counts as damaged')
})

t.test('windows are kept small while the thread or the coordinator is short of memory', async t => {
  const { shortWindowBytes, windowBytesMax } = shareLimits
  const states = [shortWindowBytes - 1, shortWindowBytes, windowBytesMax - 1, windowBytesMax]
    .map(windowBytes => Object.assign(new ShareMemory(), { windowBytes })).map((
      { isShort, isFull }
    ) => [isShort, isFull])
  t.same(states, [[false, false], [true, false], [true, false], [true, true]])
  const leader = Object.assign(new Leader('none'), { isCoordinatorFull: true }).append('-'.repeat(150))
  t.equal(leader.take('A').length, 100)
  t.hasStrict(leader.describe(), { windowMax: 100, waitReason: 'memory' })
  leader.acknowledge('A', 'accept', [0])
  t.hasStrict(leader.describe(), { waitReason: null })
  t.ok(leader.saves.every(({ sequence, wholeSequence }) => sequence === wholeSequence))
})

t.test('a state counts its window and its errors, and drops those of finished records', async t => {
  const leader = new Leader('key').append('ab')
  leader.take('A')
  const bytes = 4096 + 64 * 40
  t.equal(leader.memory.windowBytes, bytes)
  for (const offset of [0, 1]) leader.reportError('A', offset, 'failed')
  leader.acknowledge('A', 'accept', [0])
  t.equal(leader.memory.windowBytes, bytes + 2 * 600)
  leader.pass(2 * shareLimits.checkMs)
  t.same([leader.memory.windowBytes, leader.skip(1).lastError], [bytes + 600, 'failed'])
})

t.test('a state closes when it has been idle for a minute, and the last one empties the pool', async t => {
  const leader = new Leader('none').append(buildBatch({ records: [{ value: 'x'.repeat(5000) }] }))
  const { records } = leader.acquire('A')
  leader.acknowledge('A', 'accept', [0])
  leader.pass(59_999)
  t.equal(leader.groups.count, 1)
  leader.pass(1)
  t.equal(leader.groups.count, 0)
  leader.memory.buffers.beginTurn(0)
  t.notOk([1, 2].some(() => leader.memory.buffers.take(records.length).buffer === records.buffer))
})

t.test('the scans of a thread share a rate, and pause one after the other', async t => {
  lowerLimits(t, { scanBytes: 100, passedBytesPerSecond: 500 })
  const queue = { endsAt: 0 }
  const [one, other] = [new ScanThrottle(queue), new ScanThrottle(queue)]
  one.pass(99, 1000)
  t.equal(one.resumeAt, 0)
  one.pass(1, 1000)
  other.pass(150, 1000)
  other.pauseUntil(1200)
  t.same([one.resumeAt, other.resumeAt], [1190, 1490])
})
