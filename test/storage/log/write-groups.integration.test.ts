/** Power losses while large groups are written. */
import t from 'tap'
import { seededRandom } from '../../../src/base/prng.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import { defaultLogConfig, Log } from '../../../src/storage/log/log.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { batchOf, LogHost } from './kit.ts'

const directory = '/data/topics/t-0'

for (let seed = 1; seed <= 8; seed++) {
  t.test(`power that is lost before a large group is synced leaves a sound log, seed ${seed}`, async t => {
    let syncs = Infinity
    // A sync too many never ends: what it was to cover stays in the page cache.
    const schedule = (delayMs: number, work: () => void): void => {
      if (delayMs === 0) queueMicrotask(work)
    }
    const disk = new FaultyDisk({ random: seededRandom(seed), schedule })
    const pool = new BlockPool(64 << 20)
    const host = await LogHost.open({ directory, disk, pool, bootId: 'a' })
    host.append(batchOf(1, 50))
    await host.flush()
    syncs = seed % 3
    disk.delayMs = operation => operation === 'sync' && syncs-- <= 0 ? 1 : 0
    for (let i = 0; i < 150; i++) host.append(batchOf(1, 100_000))
    host.log.flush(host)
    for (let i = 0; i < 100; i++) {
      host.drain()
      await null
    }
    const durable = host.log.durableEndOffset
    t.ok(durable < 151, `${durable} were told to be durable`)
    const again = await Log.open({
      directory,
      disk: disk.crash(),
      pool,
      clock: systemClock,
      config: defaultLogConfig,
      bootId: 'b'
    })
    t.equal(again.state, 'ready')
    if (again.state === 'ready') t.ok(again.log.logEndOffset >= durable)
  })
}
