/** Batches that grow very much when they are decompressed wait for a later turn once the thread has done enough. */
import t from 'tap'
import type { Append } from '../../../src/actors/partition/messages.ts'
import { outgrowsMemory, turnWorkMax, UnpackQueue } from '../../../src/actors/partition/writing/unpack-queue.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { Codec, compress, decompress, excessWork } from '../../../src/protocol/record/compression.ts'
import { frameBatch } from '../../../src/protocol/record/records.ts'
import { ActorKit, KitOutbox } from '../../runtime/kit.ts'
import { MemoryKit } from '../../runtime/memory-kit.ts'

const mebibyte = 2 ** 20
const zeros = compress(Codec.zstd, new Uint8Array(8 * mebibyte))
const batchOf = (attributes: number, payload: Uint8Array): Uint8Array =>
  frameBatch({ records: [{}], attributes }, payload)
const growing = batchOf(Codec.zstd, zeros)
const ordinary = batchOf(Codec.zstd, compress(Codec.zstd, Buffer.from('an ordinary message')))
const plain = batchOf(Codec.none, new Uint8Array(10))

function setUp (awaitsDisk = () => false) {
  const events: Array<[correlation: number, errorCode: number]> = []
  const queue = new UnpackQueue({
    awaitsDisk,
    append: ({ correlation }) => events.push([correlation, ErrorCode.NONE]),
    reject: ({ correlation }, errorCode) => events.push([correlation, errorCode])
  })
  const kit = new ActorKit({ receive: () => {} })
  const out = new KitOutbox(kit)
  const takes = (correlation: number, records: Uint8Array, now: number): boolean => {
    const isTaken = queue.takes({ correlation, records } as Append, out, now)
    queue.checkInvariants()
    return isTaken
  }
  return { queue, events, kit, out, takes }
}

/** Begins a turn, and spends its whole budget. */
function exhaust (now: number): void {
  const { takes } = setUp()
  const before = excessWork()
  while (excessWork() - before < turnWorkMax) {
    if (takes(0, growing, now)) throw new Error('a batch had to wait while the turn had budget left')
    decompress(Codec.zstd, zeros, 8 * mebibyte)
  }
}

t.test('near the limit, only a batch that unpacks to much of the free memory is refused', async t => {
  const kit = new MemoryKit()
  t.notOk(outgrowsMemory(growing, kit.memory))
  kit.measure(kit.memory.limitBytes - 32 * mebibyte)
  t.ok(outgrowsMemory(growing, kit.memory))
  t.notOk(outgrowsMemory(ordinary, kit.memory))
})

t.test('a compressed batch waits while it would pile up in front of the disk', async t => {
  let awaitsDisk = true
  const { queue, events, out, takes } = setUp(() => awaitsDisk)
  const now = -20_000
  t.notOk(takes(1, plain, now))
  t.ok(takes(2, ordinary, now))
  queue.resume(out, now + 1)
  t.same(events, [])
  awaitsDisk = false
  queue.resume(out, now + 2)
  t.same(events, [[2, ErrorCode.NONE]])
})

t.test('a growing batch waits for the next turn, with later ones behind it, within bounds of time and size', async t => {
  const { queue, events, kit, out, takes } = setUp()
  t.teardown(() => queue.close())
  const [first, deadline] = [-9000, -4000] // no other test has a turn at these times
  exhaust(first)
  t.same([takes(1, plain, first), takes(2, ordinary, first)], [false, false])
  t.same([takes(3, growing, first), kit.timers.length, takes(4, plain, first), kit.timers.length], [true, 1, true, 1])
  queue.resume(out, first)
  t.same([events, kit.timers.length], [[], 2])
  queue.resume(out, first + 1)
  t.same([events.splice(0), kit.timers.length], [[[3, 0], [4, 0]], 2])

  exhaust(first)
  takes(5, growing, first)
  const freeBytes = 32 * mebibyte - growing.length - 2 * 512
  takes(6, new Uint8Array(freeBytes + 1), first)
  takes(7, new Uint8Array(freeBytes), first)
  t.same(events.splice(0), [[6, ErrorCode.NOT_ENOUGH_REPLICAS]])
  exhaust(deadline)
  queue.resume(out, deadline)
  t.same(events.splice(0), [5, 7].map(correlation => [correlation, ErrorCode.NOT_ENOUGH_REPLICAS]))
  takes(8, growing, deadline)
  queue.close()
  t.same([events, queue.count], [[], 0])
})
