import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import type { ReadPlan } from '../../../src/storage/log/log.ts'
import { scanFile } from '../../../src/storage/log/recovery/scan.ts'
import { Scrubber } from '../../../src/storage/log/recovery/scrub.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { findTimestamp } from '../../../src/storage/log/reading/timestamp-search.ts'
import { entriesReader } from '../../../src/replication/replica/entries.ts'
import { closeSegment, compact, directory, keyed, recordsIn, stored } from './compaction-kit.ts'
import { CountingDisk, LogHost, readPlan, splitBatches } from './kit.ts'

/** Returns a reopened log of two closed segments, of which a round keeps offsets 3 to 7. */
async function filled (): Promise<{ disk: CountingDisk, host: LogHost, plan: (offset: number) => ReadPlan }> {
  const disk = new CountingDisk()
  const input = { directory, disk, config: { indexIntervalBytes: 64 } }
  const first = await LogHost.open(input)
  for (const [offset, key] of [...'abcdabce'].entries()) {
    first.append(keyed([{ key, value: 'x'.repeat(offset) }], { timestamp: 100 + offset }))
    if (offset % 4 === 3) await closeSegment(first)
  }
  await first.log.close()
  const host = await LogHost.open(input)
  return { disk, host, plan: offset => host.log.read(offset as Offset, 1000, host.log.highWatermark)! }
}

const offsetsIn = (bytes: Uint8Array): number[] => recordsIn(splitBatches(bytes)).map(({ offset }) => offset)

t.test('a read finishes on the old file if that is open, and otherwise finds nothing', async t => {
  const { disk, host, plan } = await filled()
  const [early, late] = [new SegmentReader({ disk }), new SegmentReader({ disk })]
  const [replaced, removed] = [plan(1), plan(5)]
  await readPlan(early, directory, replaced, 1000)
  await compact(host)
  t.same(offsetsIn(await readPlan(early, directory, replaced, 1000)), [1, 2, 3])
  for (const stale of [replaced, removed]) {
    t.same(offsetsIn(await readPlan(late, directory, stale, 1000)), [])
    t.equal(
      await new Promise(resolve => entriesReader(directory, late, undefined)(stale, 1000, false, resolve)),
      undefined
    )
  }
  const [, current] = await Promise.all([replaced, plan(1)].map(one => readPlan(late, directory, one, 1000)))
  t.same(offsetsIn(current!), [3, 4, 5, 6, 7], 'a stale read does not fail another one of the same file')
})

t.test('a file that stays missing is an error', async t => {
  const { disk, plan } = await filled()
  let nowMs = 0
  const reader = new SegmentReader({ disk, clock: { wallMs: () => 0, monotonicMs: () => nowMs } })
  await disk.remove(`${directory}/${'0'.repeat(20)}.log`)
  await readPlan(reader, directory, plan(0), 1000)
  nowMs = 6000
  await t.rejects(readPlan(reader, directory, plan(0), 1000), { code: 'ENOENT' })
})

t.test("the new file's index is not used for the old file", async t => {
  const { disk, host, plan } = await filled()
  const gate = Promise.withResolvers<void>()
  disk.indexGate = gate.promise
  const reader = new SegmentReader({ disk })
  const reading = new Promise(resolve => entriesReader(directory, reader, undefined)(plan(3), 1000, false, resolve))
  await compact(host)
  gate.resolve()
  t.equal(await reading, undefined)
})

t.test('a position after the requested offset skips no records', async t => {
  const { disk, host, plan } = await filled()
  const position = (await stored(host, disk))[0]!.bytes.length
  const wrong = { ...plan(0), indexed: true, position, bytes: plan(0).bytes - position }
  t.same(offsetsIn(await readPlan(new SegmentReader({ disk }), directory, wrong, 1000)), [])
})

t.test('a search by time follows its segments through a swap', async t => {
  const { disk, host } = await filled()
  const plans = [101, 106, Infinity].map(timestamp => host.log.timestampPlan(timestamp, host.log.logEndOffset))
  await compact(host)
  const search = async (): Promise<unknown> =>
    await Promise.all(plans.map(async plan => (await findTimestamp(disk, plan))?.offset))
  t.same(await search(), [3, 6, 7])
  for (const name of await disk.list(directory)) if (name.endsWith('index')) await disk.remove(`${directory}/${name}`)
  t.same(await search(), [3, 6, 7], 'also before the swap has written the indexes')
})

t.test('the scrubber starts a replaced segment again', async t => {
  const { disk, host } = await filled()
  const scrubber = new Scrubber()
  const first = { ...scrubber.next(host.log)!, stopPosition: 1 }
  scrubber.done(first, await scanFile(disk, first))
  const second = scrubber.next(host.log)!
  await compact(host)
  t.equal(scrubber.done(second, await scanFile(disk, second)), undefined)
  t.match(scrubber.next(host.log), { fromPosition: 0, toPosition: host.log.segments[0]!.size })
})
