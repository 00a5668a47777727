/** The budgets that keep a partition cheap when a broker has thousands. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { ProducerState } from '../../../src/actors/partition/writing/producer-state.ts'
import { createShares, fairShare } from '../../../src/base/fair-share.ts'
import { capacityOf } from '../../../src/broker/main/capacity.ts'
import { Openings, openingsMax } from '../../../src/storage/maintenance/openings.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import { Descriptors } from '../../../src/storage/disk/descriptors.ts'
import { briefly } from '../../../src/storage/disk/disk.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { SpareFiles } from '../../../src/storage/disk/spare-files.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import { range } from './kit.ts'

t.test('new producers beyond the limit share one search, which spares active ones and open transactions', async t => {
  let visits = 0
  const state = new ProducerState(1000, id => ++visits > 0 && id === 0)
  for (const id of range(3000)) {
    state.update(id, 0, 0, 2 * id, 0, id)
    state.update(1, 0, id, 2 * id + 1, 0, id)
  }
  t.ok(visits <= 2000 * 11, `${visits} producers were looked at`)
  t.ok(state.size <= 1000)
  t.same([0, 1, 2, 1999, 2200].map(id => state.hasSequence(id)), [true, true, false, false, true])
})

t.test('partitions open at the pace at which they finish, urgent ones first', async t => {
  const openings = new Openings()
  const begun = new Map<number, PromiseWithResolvers<void>>()
  for (const id of range(100)) {
    openings.run(id === 99, () => begun.set(id, Promise.withResolvers()).get(id)!.promise).catch(() => {})
  }
  const later = async (): Promise<number[]> => await nextTurn().then(() => [...begun.keys()].slice(openingsMax))
  t.same(await later(), [])
  begun.get(0)!.resolve()
  begun.get(1)!.reject(new Error('the disk is full'))
  t.same(await later(), [99, openingsMax])
  openings.tick()
  t.equal((await later()).length, 2)
  openings.tick()
  t.equal((await later()).length, 3, 'openings that never end do not hold all places')
})

t.test('a small write to many logs takes little memory, and the cache then returns to its size', async t => {
  const pool = new BlockPool(1 << 20)
  const holder = { blockLost: () => {} }
  const blocks = range(1000).map(() => pool.take(holder, 100))
  t.ok(blocks.reduce((sum, { bytes }) => sum + bytes.length, 0) < 4 << 20)
  for (const block of blocks) pool.retire(block)
  pool.trim()
  t.equal(pool.bytes, 1 << 20)
  t.equal(pool.take(holder).bytes.length, pool.blockBytes, 'a small block is not reused')
})

t.test('one of many threads may have all spare descriptors, until another needs its share', async t => {
  const shared = createShares(8)
  const [first, second] = range(2).map(thread =>
    new Descriptors(256, 8, fairShare(shared, 'spare-files', thread)).spares
  )
  let closed = 0
  const granted = (spares: SpareFiles): number =>
    range(20).filter(() => spares.use({ closeSpare: () => ++closed > 0 })).length
  t.same([granted(first!), granted(second!)], [16, 8])
  first!.trim()
  t.same([closed, granted(first!), granted(second!)], [8, 0, 0])
})

t.test('spare descriptors pass from idle holders to busy ones', async t => {
  const spares = new SpareFiles(3)
  const [idle, busy, writing, late] = [true, true, false, true].map(closes => ({
    closeSpare: t.captureFn(() => closes)
  }))
  t.same([idle, busy, writing, late].map(holder => spares.use(holder!)), [true, true, true, false])
  spares.closeUnused()
  spares.use(busy!)
  spares.closeUnused()
  t.equal(busy!.closeSpare.calls.length, 0)
  t.same([late, idle, writing].map(holder => spares.use(holder!)), [true, false, true])
})

t.test('only a few files are open briefly at a time, and a failed open frees its place', async t => {
  const descriptors = new Descriptors(64)
  const disk = new RealDisk(undefined, descriptors)
  let [open, most] = [0, 0]
  await Promise.all(
    range(10).map(async () => {
      await disk.open(`${import.meta.filename}.missing`, 'read', briefly).catch(() => {})
      const file = await disk.open(import.meta.filename, 'read', briefly)
      most = Math.max(most, ++open)
      await file.stat()
      open--
      await file.close()
    })
  )
  t.ok(most <= descriptors.briefMax)
})

t.test('the scarcest resource sets the capacity of a broker', async t => {
  const descriptors = new Descriptors(20_000)
  const usual = {
    config: brokerConfig(),
    threads: 2,
    memoryBytes: 2 ** 33,
    heapBytes: 2 ** 31,
    descriptors,
    connections: 0
  }
  t.match(capacityOf(usual), { replicasMax: 15_803, limit: /20000 open files/, remedy: /ulimit/ })
  t.match(capacityOf({ ...usual, connections: 5000 }), { replicasMax: 10_803 })
  t.match(capacityOf({ ...usual, memoryBytes: 2 ** 29 }), {
    replicasMax: 2293,
    limit: /512 MiB/,
    remedy: /more memory/
  })
  t.match(capacityOf({ ...usual, heapBytes: 2 ** 27 }), { replicasMax: 1638, remedy: /larger heap/ })
})
