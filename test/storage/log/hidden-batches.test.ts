/** Clients read past the hidden batches in a log, and never receive them. */
import assert from 'node:assert/strict'
import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { findTimestamp } from '../../../src/storage/log/reading/timestamp-search.ts'
import { isHidden } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { markerBatch } from '../../../src/protocol/record/transaction-marker.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import fc from '../../support/properties.ts'
import {
  batchOf,
  type BatchSeen,
  hiddenBatchOf as hidden,
  LogHost,
  readFrom,
  readOnce,
  readPlan,
  splitBatches
} from './kit.ts'

const directory = '/data/topics/t-0'

/** Ends a transaction: clients need it. */
const marker = buildBatch({ attributes: 0x30, records: [{ key: Uint8Array.of(0, 0, 0, 1), value: 'xxxxxx' }] })

const kinds = { plain: (offsets: number, bytes: number) => batchOf(offsets, bytes), hidden, marker: () => marker }
const steps = fc.array(
  fc.record({
    kind: fc.constantFrom('plain' as const, 'hidden' as const, 'hidden' as const, 'marker' as const),
    offsets: fc.integer({ min: 1, max: 5 }),
    bytes: fc.constantFrom(0, 30, 300, 3000),
    flush: fc.boolean()
  }),
  { minLength: 1, maxLength: 40 }
)

t.test('from every offset a client gets all that is visible, in order, and comes to the end', async () =>
  await fc.assert(
    fc.asyncProperty(
      steps,
      fc.constantFrom(1, 500, 4000, 1 << 20),
      fc.constantFrom(1024, 65536),
      fc.boolean(),
      async (steps, maxBytes, blockBytes, reopened) => {
        const disk = new FaultyDisk()
        const input = {
          directory,
          disk,
          pool: new BlockPool(4 * blockBytes, blockBytes),
          config: { segmentBytesMax: 9000, indexIntervalBytes: 500 }
        }
        let host = await LogHost.open(input)
        for (const [index, { kind, offsets, bytes, flush }] of steps.entries()) {
          host.append(kinds[kind](offsets, bytes), 1 + index)
          if (flush) await host.flush()
        }
        await host.flush()
        if (reopened) {
          await host.log.close()
          host = await LogHost.open(input)
        }
        const reader = new SegmentReader({ disk })
        const end = host.log.highWatermark
        const stored: BatchSeen[] = []
        for (let offset = 0; offset < end; offset = stored.at(-1)!.next) {
          const plan = host.log.readStored(offset as Offset, 1 << 20, end)!
          stored.push(...splitBatches(plan.memory?.slice() ?? await readPlan(reader, directory, plan, 1 << 20)))
        }
        if (stored.length !== steps.length) throw new Error('replicas get everything')
        const visible = stored.filter(({ bytes }) => !isHidden(bytes, 0))
        for (let from = 0; from < end; from++) {
          const expected = visible.filter(({ next }) => next > from)
          const seen: BatchSeen[] = []
          for (let offset = from; offset < host.log.visibleEnd(end);) {
            const batches = await readFrom(host, reader, offset, maxBytes)
            const last = batches.at(-1)
            if (last === undefined || last.next <= offset) throw new Error(`no way on from ${offset}`)
            seen.push(...batches)
            offset = last.next
          }
          if (
            seen.length !== expected.length ||
            seen.some(({ bytes }, index) => !Buffer.from(bytes).equals(expected[index]!.bytes))
          ) throw new Error(`something else than is visible from ${from} on`)
        }
        await host.log.close()
        await reader.close()
      }
    ),
    { numRuns: 60 }
  ))

t.test('a read ends after 4 MiB of hidden batches, and says how far it got', async t => {
  const disk = new FaultyDisk()
  const host = await LogHost.open({ directory, disk, pool: new BlockPool(4096, 1024) })
  const reader = new SegmentReader({ disk })
  for (let i = 0; i < 100; i++) host.append(hidden(10, 100_000))
  host.append(batchOf(1, 10))
  await host.flush()
  const ends = [0]
  for (let plan; (plan = host.log.read(ends.at(-1) as Offset, 1 << 20, host.log.highWatermark)) !== undefined;) {
    ends.push((await readOnce(reader, directory, plan)).next!)
  }
  t.same(ends, [0, 420, 840, 1001])
  await host.log.close()
})

t.test('the visible end is known of all that was appended, or too high: after a cut and a restart', async t => {
  const disk = new FaultyDisk()
  const input = { directory, disk, pool: new BlockPool(4096, 1024) }
  let host = await LogHost.open(input)
  for (const batch of [batchOf(2, 10), hidden(3, 10), batchOf(1, 10), hidden(1, 10)]) host.append(batch)
  const visibleEnds = (): number[] =>
    Array.from({ length: host.log.logEndOffset + 1 }, (_, end) => host.log.visibleEnd(end as Offset))
  t.same(visibleEnds(), [0, 1, 2, 2, 2, 2, 6, 6])
  host.log.flush(host)
  await host.settle(() => host.log.durableEndOffset === 7)
  host.log.truncate(5 as Offset, host)
  await host.waitFor('truncated')
  t.same(visibleEnds(), [0, 1, 2, 2, 2, 2])
  host.append(hidden(1, 10))
  t.same(visibleEnds(), [0, 1, 2, 2, 2, 2, 2])
  host.append(batchOf(1, 10))
  await host.flush()
  await host.log.close()
  host = await LogHost.open(input)
  t.same(visibleEnds(), [0, 1, 2, 3, 4, 5, 6, 7])
  await host.log.close()
})

/** Each covers two offsets. */
const withoutMessages: ReadonlyArray<readonly [string, (timestamp: number) => readonly Uint8Array[]]> = [
  ['hidden batches', timestamp => [hidden(2, 50, timestamp)]],
  [
    'markers',
    timestamp =>
      Array.from(
        { length: 2 },
        () => markerBatch({ producerId: 1, epoch: 0, number: 1, isCommit: true, coordinatorTerm: 1 }, timestamp)
      )
  ]
]
for (const [name, batchesOf] of withoutMessages) {
  t.test(`by time ${name} are passed over, also after a restart`, async t => {
    const disk = new FaultyDisk()
    const input = { directory, disk, config: { segmentBytesMax: 1000, indexIntervalBytes: 200 } }
    let host = await LogHost.open(input)
    for (let i = 0; i < 30; i++) {
      for (const batch of batchesOf(1000 + i * 10)) host.append(batch)
      if (i % 3 === 0) host.append(batchOf(1, 50, i * 10))
    }
    await host.flush()
    for (let again = 0; again < 2; again++) {
      for (let wanted = 0; wanted <= 270; wanted += 5) {
        const nth = Math.ceil(wanted / 30)
        t.match(await findTimestamp(disk, host.log.timestampPlan(wanted, host.log.logEndOffset)), {
          offset: 2 + nth * 7,
          timestamp: nth * 30
        })
      }
      t.equal(await findTimestamp(disk, host.log.timestampPlan(271, host.log.logEndOffset)), undefined)
      t.match(await findTimestamp(disk, host.log.timestampPlan(Infinity, host.log.logEndOffset)), { timestamp: 270 })
      await host.log.close()
      host = await LogHost.open(input)
    }
    await host.log.close()
  })
}

t.test('a log knows its visible end after a restart, wherever its uncommitted part is cut', async () =>
  await fc.assert(
    fc.asyncProperty(steps, fc.nat(), async (steps, committed) => {
      const config = { segmentBytesMax: 9000, indexIntervalBytes: 500 }
      const input = { directory, disk: new FaultyDisk(), config }
      let host = await LogHost.open(input)
      const ends = [{ end: 0 as Offset, visibleEnd: 0 }]
      for (const { kind, offsets, bytes } of steps) {
        host.append(kinds[kind](offsets, bytes))
        const end = host.log.logEndOffset
        ends.push({ end, visibleEnd: kind === 'hidden' ? ends.at(-1)!.visibleEnd : end })
        if (ends.length === 1 + committed % (steps.length + 1)) await host.flush()
      }
      host.log.flush(host)
      await host.settle(() => host.log.unflushedBytes === 0)
      await host.log.close()
      host = await LogHost.open(input)
      const possible = ends.filter(({ end }) => end >= host.log.highWatermark)
      assert.deepEqual(possible.map(({ end }) => ({ end, visibleEnd: host.log.visibleEnd(end) })), possible)
      await host.log.close()
    })
  ))

t.test('a plan that begins behind hidden batches in memory reads the same from the file on another thread', async t => {
  const disk = new FaultyDisk()
  const host = await LogHost.open({ directory, disk })
  const reader = new SegmentReader({ disk })
  host.append(hidden(4, 30))
  host.append(batchOf(1, 10))
  await host.flush()
  const plan = host.log.read(0 as Offset, 1 << 20, host.log.highWatermark)!
  t.ok(plan.memory)
  const bytes = await readPlan(reader, directory, { ...plan, memory: undefined }, 1 << 20)
  t.same(splitBatches(bytes).map(({ base }) => base), [4])
  await host.log.close()
  await reader.close()
})
