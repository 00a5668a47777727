/** A lent batch is written from its sender's memory if it can be, and copied before that memory changes if not. */
import t from 'tap'
import { systemClock } from '../../../src/base/clock.ts'
import type { Offset, Term } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import { stamp } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { FaultyDisk, losingAll } from '../disk/faulty-disk.ts'
import { directory, stored } from './compaction-kit.ts'
import { batchOf, LogHost } from './kit.ts'

const lend = (host: LogHost, batch: Uint8Array): Offset => host.log.append(batch, 1 as Term, 0, 1000, host)

for (const [flush, writeMs] of [['os', 0], ['os', 30], ['always', 0]] as const) {
  t.test(`${flush}, writes of ${writeMs} ms: files and followers get the bytes as they were lent`, async t => {
    const random = seededRandom(1)
    const disk = new FaultyDisk({ random })
    let nowMs = 0
    const clock = { ...systemClock, monotonicMs: () => (nowMs += writeMs) }
    const host = await LogHost.open({ directory, disk, clock, config: { flush, segmentBytesMax: 200_000 } })
    const expected: Uint8Array[] = []
    let [gathered, wrong] = [0, 0]
    const gather = (): void => {
      const from = Math.max(0, expected.length - 1 - random.uint32() % 3) as Offset
      const parts: Uint8Array[] = []
      if (host.log.gather(from, host.log.logEndOffset, Infinity, parts) === undefined) return
      gathered++
      if (!Buffer.concat(parts).equals(Buffer.concat(expected.slice(from)))) wrong++
    }
    for (let offset = 0; offset < 300; offset++) {
      const value = Buffer.alloc(random.uint32() % 20_000, `${random.uint32()} `)
      const batch = buildBatch({ records: [{ value }], timestamp: 1000 })
      expected.push(new Uint8Array(batch))
      stamp(expected[offset]!, 0, offset, 1)
      if (random.uint32() % 4 === 0) host.append(batch)
      else lend(host, batch)
      if (random.uint32() % 5 === 0) host.log.syncAppended()
      if (random.uint32() % 5 === 0) gather()
      host.drain()
      batch.fill(0)
      gather()
      if (random.uint32() % 2 === 0) await host.rest()
    }
    await host.flush()
    t.ok(gathered > 0)
    t.equal(wrong, 0)
    t.ok(Buffer.concat((await stored(host, disk)).map(({ bytes }) => bytes)).equals(Buffer.concat(expected)))
  })
}

t.test('an unsynced log copies only the ends of a lent batch, and does not change it', async t => {
  const pool = new BlockPool(1 << 20, 4096)
  const host = await LogHost.open({
    directory,
    disk: new FaultyDisk({ random: losingAll }),
    pool,
    config: { flush: 'os' }
  })
  const batch = batchOf(1, 40_000)
  lend(host, batch)
  await host.rest()
  const blocks = Array.from({ length: 10 }, () => pool.take({ blockLost () {} }))
  t.equal(blocks.filter(({ bytes }) => bytes.some(byte => byte !== 0)).length, 2)
  t.equal(Buffer.compare(batch, batchOf(1, 40_000)), 0)
})

t.test('a lent batch whose write fails is discarded, and the log goes on', async t => {
  const disk = new FaultyDisk({ random: losingAll })
  const host = await LogHost.open({ directory, disk, config: { flush: 'os' } })
  disk.fault = operation => operation === 'write' ? 'ENOSPC' : undefined
  lend(host, batchOf(1, 40_000))
  await host.rest()
  disk.fault = undefined
  host.log.maintain(0, host)
  await host.rest()
  const batch = batchOf(1, 30_000)
  t.equal(lend(host, batch), 0)
  await host.flush()
  t.same((await stored(host, disk)).map(({ bytes }) => bytes.length), [batch.length])
})
