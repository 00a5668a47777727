/** Entries that a Raft group must not lose are synced before they count as written, in every flush mode. */
import t from 'tap'
import { setImmediate } from 'node:timers/promises'
import { seededRandom } from '../../../src/base/prng.ts'
import type { FlushMode } from '../../../src/storage/log/log.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { batchOf, LogHost } from './kit.ts'

const directory = '/data/topics/t-0'

async function opened (
  flush: FlushMode,
  seed = 1
): Promise<{ host: LogHost, disk: FaultyDisk, append: (count: number) => void }> {
  const disk = new FaultyDisk({ random: seededRandom(seed) })
  const host = await LogHost.open({ directory, disk, config: { flush, segmentBytesMax: 1500 }, bootId: 'a' })
  const append = (count: number): void => {
    for (let i = 0; i < count; i++) host.append(batchOf(1, 200))
  }
  return { host, disk, append }
}

for (const flush of ['os', 'interval'] as const) {
  t.test(`${flush}: a loss of power takes nothing up to such an entry, in older segments neither`, async t => {
    const ends = new Set<number>()
    for (let seed = 1; seed <= 30; seed++) {
      const { host, disk, append } = await opened(flush, seed)
      append(10)
      await host.flush()
      append(2)
      host.log.syncAppended()
      append(1)
      await host.flush()
      append(10)
      await host.flush()
      const again = await LogHost.open({ directory, disk: disk.crash(), bootId: 'b' })
      t.ok(again.log.logEndOffset >= 12, `${again.log.logEndOffset} entries are left`)
      ends.add(again.log.logEndOffset)
    }
    t.ok(ends.size > 1, 'what came later may be lost')
  })
}

t.test('the entry is not durable while its sync is under way', async t => {
  const { host, disk, append } = await opened('os')
  const syncs: number[] = []
  disk.fault = operation => {
    if (operation === 'sync') syncs.push(host.log.durableEndOffset)
    return undefined
  }
  append(3)
  host.log.syncAppended()
  await host.flush()
  t.same(syncs, [0])
  append(1)
  await host.flush()
  t.same(syncs, [0], 'later ones are as before')
})

t.test('an entry whose sync fails is cut, and the log goes on', async t => {
  for (const flush of ['os', 'interval'] as const) {
    const { host, disk, append } = await opened(flush)
    let fails = 1
    disk.fault = operation => operation === 'sync' && fails-- > 0 ? 'EIO' : undefined
    append(3)
    host.log.syncAppended()
    host.log.flush(host)
    await host.settle(() => host.events.some(one => one !== 'none'))
    t.equal(host.events.find(one => one !== 'none'), 'cut')
    t.equal(host.log.logEndOffset, 0)
    await host.settle(() => host.log.rejection === undefined)
    append(2)
    host.log.syncAppended()
    await host.flush()
    t.equal(host.log.durableEndOffset, 2)
  }
})

t.test('`always` that becomes `os` while the entry waits behind a write', async t => {
  const held: Array<() => void> = []
  let holds = false
  const disk = new FaultyDisk({
    random: seededRandom(1),
    schedule: (delayMs, work) => {
      if (delayMs > 0) held.push(work)
      else queueMicrotask(work)
    },
    delayMs: (operation, path) => holds && operation === 'write' && path.endsWith('.log') ? 1 : 0
  })
  const host = await LogHost.open({ directory, disk, config: { flush: 'always' }, bootId: 'a' })
  const rest = async (): Promise<void> => {
    for (let i = 0; i < 30; i++) {
      await setImmediate()
      host.drain()
    }
  }
  holds = true
  host.append(batchOf(1, 50))
  host.log.flush(host)
  await rest()
  t.equal(held.length, 1)
  host.append(batchOf(1, 50))
  host.log.syncAppended()
  host.log.configure({ ...host.log.config, flush: 'os' })
  host.log.maintain(1000, host)
  await rest()
  holds = false
  for (const work of held.splice(0)) work()
  await host.settle(() => host.log.durableEndOffset === 2)
  const again = await LogHost.open({ directory, disk: disk.crash(), bootId: 'b' })
  t.equal(again.log.logEndOffset, 2)
})
