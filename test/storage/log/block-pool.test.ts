/** How the write cache follows a thread's load. memory.test.ts has the blocks beyond its limit. */
import t from 'tap'
import { createShares, fairShare } from '../../../src/base/fair-share.ts'
import { type Block, BlockPool, type PoolLimits } from '../../../src/storage/log/writing/block-pool.ts'

const blockBytes = 4096
const holder = { blockLost: () => {} }

/** A thread's pool, in a broker whose cache has 32 blocks. */
class Thread {
  turn = 0
  readonly pool: BlockPool
  readonly #seen = new Set<Block>()

  constructor (limits: PoolLimits = {}) {
    this.pool = new BlockPool(32 * blockBytes, blockBytes, () => this.turn, limits)
  }

  get blocks (): number {
    return this.pool.bytes / blockBytes
  }

  /** Each second, fills `count` blocks at once and then writes them. Returns how many blocks were allocated. */
  write (count: number, seconds: number, bytes = blockBytes): number {
    const before = this.#seen.size
    for (let second = 0; second < seconds; second++) {
      for (const block of Array.from({ length: count }, () => this.pool.take(holder, bytes))) {
        this.#seen.add(block)
        this.pool.retire(block)
      }
      this.pool.trim()
      this.pool.checkInvariants()
    }
    return this.#seen.size - before
  }
}

t.test('the cache grows for a burst, allocates nothing while it lasts, and shrinks at rest', async t => {
  const thread = new Thread({ burstFactor: 8 })
  thread.write(10, 30)
  t.equal(thread.blocks, 32, 'a light load does not grow it')
  thread.write(100, 2)
  t.same([thread.write(100, 30), thread.blocks], [0, 200])
  thread.write(1000, 1)
  t.equal(thread.blocks, 8 * 32)
  thread.write(0, 20)
  t.equal(thread.blocks, 32)
})

t.test('the cache does not grow without a burst factor, nor for small writes', async t => {
  const [fixed, small] = [new Thread(), new Thread({ burstFactor: 8 })]
  fixed.write(100, 3)
  small.write(100, 3, 100)
  t.same([fixed.blocks, small.blocks], [32, 32])
})

t.test('a block that is given back while it is lent is used again, but only in a later turn', async t => {
  const thread = new Thread()
  const { pool } = thread
  const block = pool.take(holder)
  pool.lend(block)
  pool.give(block)
  pool.trim()
  t.equal(pool.pinnedBytes, 0)
  t.not(pool.take(holder), block)
  thread.turn++
  t.equal(pool.take(holder), block)
})

t.test('one of many threads has the whole cache, shares it with a second, and frees it once its logs leave', async t => {
  const shared = createShares(16)
  const [first, second] = [0, 1].map(thread => new Thread({ share: fairShare(shared, 'write-cache', thread) }))
  first!.write(8, 5)
  t.equal(first!.blocks, 32)
  const blocks = Array.from({ length: 16 }, () => second!.pool.take(holder))
  second!.pool.trim()
  first!.write(8, 1)
  t.same([first!.blocks, second!.blocks], [16, 16])
  for (const block of blocks) second!.pool.give(block)
  second!.write(0, 20)
  first!.write(8, 5)
  t.same([first!.blocks, second!.blocks], [32, 0])
})

t.test('a large cache gives way to a shortage of memory, and grows back step by step', async t => {
  const mib = 2 ** 20
  const pool = new BlockPool(16 * mib, mib)
  const fill = (): number => {
    for (let i = 0; i < 16; i++) pool.retire(pool.take(holder))
    return pool.bytes / mib
  }
  t.equal(fill(), 16)
  pool.shrink()
  t.equal(pool.bytes / mib, 4)
  t.equal(fill(), 4)
  for (let second = 0; second < 10; second++) pool.trim()
  t.equal(fill(), 2 * 4)
  pool.checkInvariants()
})
