import t from 'tap'
import { systemClock } from '../../../src/base/clock.ts'
import { silentLogger } from '../../../src/base/logging/logger.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { CleanerQueue } from '../../../src/storage/maintenance/cleaner-queue.ts'
import type { Disk } from '../../../src/storage/disk/disk.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { MemoryDisk } from '../../../src/storage/disk/memory-disk.ts'
import { createSharedPermits, SharedPermits } from '../../../src/runtime/threads/shared-permits.ts'
import { closeSegment, compact, directory, keyed, recordsIn, stored } from '../log/compaction-kit.ts'
import { LogHost } from '../log/kit.ts'
import { MemoryKit } from '../../runtime/memory-kit.ts'

function queueOf (
  disk: Disk,
  {
    permits = new SharedPermits(createSharedPermits(2), 0),
    bytesPerSecond = Infinity,
    memory = new MemoryKit().memory,
    onSleep = (_delayMs: number) => {}
  } = {}
): CleanerQueue {
  let nowMs = 0
  const sleep = async (delayMs: number): Promise<void> => {
    nowMs += delayMs
    onSleep(delayMs)
    await new Promise(setImmediate)
  }
  const clock = { ...systemClock, monotonicMs: () => nowMs }
  const log = { logger: silentLogger, flush: () => {}, close: async () => {} }
  const io = { disk, log, diskIsShared: disk instanceof RealDisk, clock, random: seededRandom(1), sleep, memory }
  return new CleanerQueue({ io, permits, memoryBytes: 1 << 20, bytesPerSecond })
}

t.test('a round runs on another thread, and keeps the time of the last write', async t => {
  const disk = new RealDisk()
  const queue = queueOf(disk)
  const folder = t.testdir()
  const host = await LogHost.open({ directory: folder, disk, cleaner: queue.cleaner })
  host.append(keyed([{ key: 'a', value: '0' }, { key: 'b', value: '1' }, { key: 'a', value: '2' }], { codec: 3 }))
  await closeSegment(host)
  const path = `${folder}/${'0'.repeat(20)}.log`
  await disk.setModified(path, 5000)
  t.match(await compact(host), { state: 'done', keys: 2 })
  t.same(recordsIn(await stored(host, disk)).map(({ value }) => value), ['1', '2'])
  t.equal((await disk.stat(path))!.modifiedMs, 5000)
  await host.log.close()
  await queue.close()
})

t.test('a thread runs one round at a time, and all threads share the permits', async t => {
  const shared = createSharedPermits(2)
  const queues = [0, 1, 2].map(thread => queueOf(new MemoryDisk(), { permits: new SharedPermits(shared, thread) }))
  const stop = new Uint8Array(1)
  const first = await queues[0]!.cleaner(new Uint8Array(1))
  const behindFirst = queues[0]!.cleaner(stop)
  await queues[1]!.cleaner(new Uint8Array(1))
  const third = queues[2]!.cleaner(new Uint8Array(1))
  t.equal(await Promise.race([behindFirst, third, new Promise(resolve => setImmediate(resolve, 'wait'))]), 'wait')
  await first!.end()
  t.ok(await third, 'another thread gets the permit first')
  stop[0] = 1
  t.equal(await behindFirst, undefined)
  t.ok(new SharedPermits(shared, 1).take(), 'a restarted thread frees its permit')
})

t.test('the throttle counts reads and writes', async t => {
  const disk = new MemoryDisk()
  let sleptMs = 0
  const { cleaner } = queueOf(disk, {
    bytesPerSecond: 100_000,
    onSleep: delayMs => {
      sleptMs += delayMs
    }
  })
  const host = await LogHost.open({ directory, disk, cleaner })
  for (let i = 0; i < 2; i++) host.append(keyed([{ key: 'a', value: 'x'.repeat(100_000) }]))
  await closeSegment(host)
  await compact(host)
  t.equal(Math.round(sleptMs / 1000), 5, 'two reads of 200 kB, and one write of 100 kB')
})

t.test('no round begins while memory is critical', async t => {
  const kit = new MemoryKit()
  kit.setFullness('critical')
  const turn = queueOf(new MemoryDisk(), { memory: kit.memory }).cleaner(new Uint8Array(1))
  t.equal(await Promise.race([turn, new Promise(resolve => setImmediate(resolve, 'wait'))]), 'wait')
  kit.setFullness('full')
  t.ok(await turn)
})
