import { setImmediate as nextTurn } from 'node:timers/promises'
import t, { type Test } from 'tap'
import type { Log } from '../../../src/storage/log/log.ts'
import { silentLogger } from '../../../src/base/logging/logger.ts'
import { Scans } from '../../../src/storage/maintenance/scans.ts'
import { scanFile, type ScanRequest } from '../../../src/storage/log/recovery/scan.ts'
import { Scrubber } from '../../../src/storage/log/recovery/scrub.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { directory } from '../log/compaction-kit.ts'
import { batchOf, LogHost } from '../log/kit.ts'
import { MemoryKit } from '../../runtime/memory-kit.ts'

const logOf = (directory: string, segments: Array<{ base: number }>): Log =>
  ({
    directory,
    segments,
    get closedEnd () {
      return segments.at(-1)!.base
    }
  }) as unknown as Log

const disk = new FaultyDisk()
const host = await LogHost.open({ directory, disk, config: { segmentBytesMax: 100 } })
for (const valueBytes of [5 << 20, ...Array<number>(10).fill(100)]) {
  host.append(batchOf(1, valueBytes))
  await host.flush()
}
await host.rest()
const options = {
  disk,
  offload: undefined,
  share: () => 1,
  wallMs: () => 0,
  every: () => () => {},
  logger: silentLogger
}

const gib = 2 ** 30

/** Returns the reads of 40 intervals, for a log that is too large to write in a test. */
async function readsOf (t: Test, { storedGiB = 1, share = 1, hour = 0 }): Promise<ScanRequest[]> {
  const every = t.captureFn((_: number, _callback: () => void) => () => {})
  const reads: ScanRequest[] = []
  const scanned = await scanFile(disk, new Scrubber().next(host.log)!)
  const offload = async (request: ScanRequest): Promise<typeof scanned> => {
    reads.push(request)
    return { ...scanned, endPosition: request.stopPosition! }
  }
  const scans = new Scans({ ...options, offload, every, share: () => share, wallMs: () => hour * 3_600_000 })
  const segments = Array.from({ length: storedGiB + 1 }, (_, base) => ({ base, size: gib }))
  scans.add('orders-0', logOf(directory, segments))
  for (let count = 0; count < 40; count++) {
    every.calls[0]!.args[1]()
    await nextTurn()
  }
  return reads
}

t.test("threads divide the scrub's steps by their shares of the data", async t => {
  for (const share of [1, 0.75, 0.25, 0]) t.equal((await readsOf(t, { share })).length, 40 * share)
})

t.test('the scrub reads the stored data in a day, and a restart does not send it back to the beginning', async t => {
  const reads = await readsOf(t, { storedGiB: 540, hour: 12 })
  t.equal(reads.length * (8 << 20) / 400 * 86_400, 540 * gib)
  t.equal(reads[0]!.fromOffset, 270)
  t.equal((await readsOf(t, { storedGiB: 9000 })).length, 40 * 64, 'its rate has a limit')
})

t.test('logs that move to another thread after each step keep their turns and their positions', async t => {
  const scanned = await scanFile(disk, new Scrubber().next(host.log)!)
  const reads: string[] = []
  const offload = async ({ path, fromPosition, toPosition, stopPosition }: ScanRequest): Promise<typeof scanned> => {
    reads.push(`${path[1]}${fromPosition >> 23}`)
    return { ...scanned, endPosition: Math.min(toPosition, stopPosition!) }
  }
  const segments = () => [0, 1].map(base => ({ base, size: 16 << 20, fileId: base + 1 }))
  const moved = new Map<string, ReturnType<Scans['exportState']>>()
  for (let step = 0; step < 5; step++) {
    const every = t.captureFn((_: number, _callback: () => void) => () => {})
    const scans = new Scans({ ...options, offload, every, wallMs: () => step })
    const logs = ['/a', '/b'].map(directory => logOf(directory, segments()))
    for (const log of logs) scans.add(log.directory, log, moved.get(log.directory))
    every.calls[0]!.args[1]()
    await nextTurn()
    for (const log of logs) moved.set(log.directory, scans.exportState(log))
  }
  t.same(reads, ['a0', 'a1', 'b0', 'b1', 'a0'])
})

t.test('a pass ends although the log grows faster than it is checked', async t => {
  const segmentAt = (base: number) => ({ base, size: 100, writtenSize: 100 })
  const segments = [0, 1, 2].map(segmentAt)
  const [scrubber, log] = [new Scrubber(), logOf(directory, segments)]
  const offsets = Array.from({ length: 4 }, () => {
    const request = scrubber.next(log)
    if (request !== undefined) scrubber.done(request, undefined)
    segments.push(segmentAt(segments.length))
    return request?.fromOffset
  })
  t.same(offsets, [0, 1, undefined, 0])
})

t.test('the scrub goes on after a step that had nothing to scan', async t => {
  const every = t.captureFn((_: number, _callback: () => void) => () => {})
  const scans = new Scans({ ...options, every })
  const [, tick] = every.calls[0]!.args
  const steps = t.capture(scans, 'scan', scans.scan)
  for (let count = 0; count < 15; count++) {
    if (count === 1) scans.add('orders-0', host.log)
    tick()
    await nextTurn()
  }
  t.ok(steps().filter(({ args: [{ fromOffset }] }) => fromOffset === 0).length >= 2, 'it has begun its second round')
})

t.test('near the memory limit, the scrub pauses, and other scans start no thread', async t => {
  const kit = new MemoryKit()
  kit.measure(kit.memory.limitBytes)
  const every = t.captureFn((_: number, _callback: () => void) => () => {})
  const offload = t.captureFn(async (request: ScanRequest) => await scanFile(disk, request))
  const scans = new Scans({ ...options, every, offload, memory: kit.memory })
  await scans.scan(new Scrubber().next(host.log)!)
  t.equal(offload.calls.length, 0)
  const steps = t.capture(scans, 'scan', scans.scan)
  scans.add('orders-0', host.log)
  every.calls[0]!.args[1]()
  await nextTurn()
  t.equal(steps().length, 0)
})

t.test('a read that fails on another thread keeps its error code', async t => {
  const scans = new Scans({
    ...options,
    offload: async request => await scanFile(disk, request).catch(error => Promise.reject(structuredClone(error)))
  })
  disk.fault = operation => operation === 'read' ? 'EIO' : undefined
  await t.rejects(scans.scan(new Scrubber().next(host.log)!), { code: 'EIO' })
})
