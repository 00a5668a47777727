/** Readers of committed messages receive every committed batch below their end offset, and no aborted one. */
import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import type { AbortedRange } from '../../../src/storage/log/aborted-range.ts'
import { AbortedRanges } from '../../../src/storage/log/aborted-ranges.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import { SegmentReader } from '../../../src/storage/log/reading/segment-reader.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { frameHidden, hiddenValueStart } from '../../../src/protocol/record/hidden-batch.ts'
import { leaderEpochOf } from '../../../src/protocol/record/record-batch.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import fc from '../../support/properties.ts'
import { Draws } from '../../sim/models/draws.ts'
import { testSeeds } from '../../support/seeds.ts'
import { batchOf, type BatchSeen, isAbortMarker, LogHost, readOnce, readPlan, splitBatches } from './kit.ts'

const directory = '/data/topics/t-0'
const producers = 3

const written = (producerId: number, count: number, bytes: number): Uint8Array =>
  buildBatch({
    attributes: 0x10,
    producerId,
    producerEpoch: 0,
    baseSequence: 0,
    records: Array.from({ length: count }, () => ({ value: 'x'.repeat(bytes) }))
  })
const marker = (producerId: number, isCommit: boolean): Uint8Array =>
  buildBatch({
    attributes: 0x30,
    producerId,
    producerEpoch: 0,
    records: [{ key: Uint8Array.of(0, 0, 0, Number(isCommit)), value: 'xxxxxx' }]
  })
const hidden = (offsets: number, bytes: number): Uint8Array =>
  frameHidden(new Uint8Array(hiddenValueStart + bytes + 1), hiddenValueStart + bytes, {
    type: ControlType.put,
    offsets,
    timestampMs: 1000
  })

interface Step {
  readonly kind: 'plain' | 'hidden' | 'write' | 'commit' | 'abort'
  readonly producerId: number
  readonly offsets: number
  readonly bytes: number
  readonly flush: boolean
}

const steps = fc.array(
  fc.record<Step>({
    kind: fc.constantFrom('plain', 'hidden', 'write', 'write', 'write', 'commit', 'abort', 'abort'),
    producerId: fc.nat({ max: producers - 1 }),
    offsets: fc.integer({ min: 1, max: 5 }),
    bytes: fc.constantFrom(0, 30, 300, 3000),
    flush: fc.boolean()
  }),
  { minLength: 1, maxLength: 60 }
)

/** The log as a list, which knows of each batch what became of it. */
class Written {
  readonly aborted: AbortedRange[] = []
  readonly #open = new Map<number, Row[]>()
  readonly rows: Row[] = []

  /** Puts the step's batch into the log, and notes what comes of it. */
  take (step: Step, host: LogHost): void {
    const { kind, producerId, offsets, bytes } = step
    const mine = this.#open.get(producerId) ?? []
    const batch = kind === 'plain'
      ? batchOf(offsets, bytes)
      : kind === 'hidden'
      ? hidden(offsets, bytes)
      : kind === 'write'
      ? written(producerId, offsets, bytes)
      : marker(producerId, kind === 'commit')
    const base = host.append(batch, 1 + this.rows.length)
    const row: Row = { base, next: host.log.logEndOffset, isFor: kind === 'plain' || kind === 'commit' }
    this.rows.push(row)
    if (kind === 'write') this.#open.set(producerId, [...mine, row])
    if (kind !== 'commit' && kind !== 'abort') return
    this.#open.delete(producerId)
    for (const one of mine) one.isFor = kind === 'commit'
    // A participant in which nothing was written gets its marker, too.
    if (kind === 'abort') this.aborted.push({ producerId, first: mine[0]?.base ?? base, marker: base })
  }

  /** Where the oldest open transaction begins. */
  get lastStableOffset (): number {
    return Math.min(this.rows.at(-1)!.next, ...[...this.#open.values()].map(([first]) => first!.base))
  }

  /** What a plan for these offsets has to know. */
  abortedIn (offset: number, end: number): AbortedRange[] {
    return this.aborted.filter(({ first, marker }) => first < end && marker >= offset).toSorted((a, b) =>
      a.first - b.first
    )
  }
}

interface Row {
  readonly base: number
  readonly next: number
  /** For readers of committed messages. */
  isFor: boolean
}

t.test('from every offset a reader gets all that was committed, in order, and comes to the stable end', async () =>
  await fc.assert(
    fc.asyncProperty(
      steps,
      fc.constantFrom(1, 500, 4000, 1 << 20),
      fc.boolean(),
      async (steps, maxBytes, reopened) => {
        const disk = new FaultyDisk()
        const input = {
          directory,
          disk,
          pool: new BlockPool(262_144, 65_536),
          config: { segmentBytesMax: 9000, indexIntervalBytes: 500 }
        }
        let host = await LogHost.open(input)
        const log = new Written()
        for (const step of steps) {
          log.take(step, host)
          if (step.flush) await host.flush()
        }
        await host.flush()
        if (reopened) {
          await host.log.close()
          host = await LogHost.open(input)
        }
        const reader = new SegmentReader({ disk })
        const end = await host.log.findVisibleEnd(log.lastStableOffset as Offset)
        const isFor = log.rows.filter(row => row.isFor && row.next <= end)
        for (const { base: from } of log.rows) {
          const seen: BatchSeen[] = []
          for (let offset = from; offset < end;) {
            const plan = host.log.read(offset as Offset, maxBytes, end as Offset, log.abortedIn(offset, end))!
            const { batches, next = offset } = await readOnce(reader, directory, plan, maxBytes)
            if (next <= offset || next > end) throw new Error(`no way on from ${offset}`)
            const marker = batches.find(isAbortMarker)
            if (marker === undefined) seen.push(...batches)
            else if (
              batches.length > 1 ||
              leaderEpochOf(marker.bytes, 0) !== 1 + log.rows.findIndex(({ next }) => next === marker.next)
            ) throw new Error(`a wrong marker at ${marker.base}`)
            if (next === end && batches.at(-1)?.next !== end) throw new Error('the client does not reach the end')
            offset = next
          }
          const expected = isFor.filter(({ next }) => next > from)
          if (seen.map(({ base }) => base).join() !== expected.map(({ base }) => base).join()) {
            throw new Error(`something else than was committed from ${from} on`)
          }
        }
        await host.log.close()
        await reader.close()
      }
    ),
    { numRuns: 100 }
  ))

t.test('a read ends with a marker after 4 MiB of aborted batches, of which it reads the headers only', async t => {
  const disk = new FaultyDisk()
  const host = await LogHost.open({ directory, disk, pool: new BlockPool(4096, 1024) })
  for (let i = 0; i < 100; i++) host.append(written(1, 1, 100_000))
  const last = host.append(marker(1, false))
  host.append(batchOf(1, 10))
  await host.flush()
  const reader = new SegmentReader({ disk })
  const ends = [0]
  while (ends.at(-1)! < host.log.highWatermark) {
    const plan = host.log.read(ends.at(-1)! as Offset, 1 << 20, host.log.highWatermark, [{
      producerId: 1,
      first: 0,
      marker: last
    }])!
    ends.push(splitBatches(await readPlan(reader, directory, plan, 1 << 20)).at(-1)!.next)
  }
  t.same(ends, [0, 42, 84, 102])
  await host.log.close()
  await reader.close()
})

t.test('ranges are found by what they touch, as in a plain list of them', async t => {
  for (const seed of testSeeds(10)) {
    const draws = new Draws(seed)
    let ranges = new AbortedRanges()
    let list: AbortedRange[] = []
    const open: Array<{ readonly producerId: number, readonly first: number }> = []
    for (let offset = 0; offset < 6000; offset++) {
      if (open.length < 40 && draws.once(2)) open.push({ producerId: offset, first: offset })
      else if (open.length > 0) {
        // Some stay open for long.
        const [one] = open.splice(draws.once(50) ? 0 : Math.floor(open.length / 2 + draws.below(open.length) / 2), 1)
        list.push({ ...one!, marker: offset })
        ranges.add(list.at(-1)!)
      }
      if (offset % 100 > 0) continue
      const from = draws.below(offset + 1)
      if (draws.once(10)) {
        list = list.filter(({ marker }) => marker >= from / 2)
        ranges.forgetBefore(from / 2)
      }
      if (draws.once(10)) ranges = AbortedRanges.from(ranges.toNumbers())
      const to = from + 1 + draws.below(offset)
      const max = 1 + draws.below(1000)
      const touching = list.filter(({ first, marker }) => first < to && marker >= from).toSorted((a, b) =>
        a.first - b.first
      )
      const count = Math.max(max, touching.filter(({ first }) => first <= from).length)
      const problem = `TEST_SEED=${seed}: from ${from} to ${to}, of ${list.length}`
      if (ranges.count !== list.length) return t.equal(ranges.count, list.length, problem)
      const expected = { ranges: touching.slice(0, count), end: touching[count]?.first ?? to }
      if (JSON.stringify(ranges.touching(from, to, max)) !== JSON.stringify(expected)) {
        return t.same(ranges.touching(from, to, max), expected, problem)
      }
    }
  }
  t.pass()
})
