/** Retention by time when producers' timestamps are unreliable. File ages come from the disk's clock. */
import t, { type Test } from 'tap'
import { systemClock } from '../../../src/base/clock.ts'
import type { Offset } from '../../../src/base/ids.ts'
import { BlockPool } from '../../../src/storage/log/writing/block-pool.ts'
import { defaultLogConfig, Log } from '../../../src/storage/log/log.ts'
import { type Expired, isDue } from '../../../src/storage/log/segments/retention.ts'
import { Segment } from '../../../src/storage/log/segments/segment.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { Codec, compress } from '../../../src/protocol/record/compression.ts'
import { lastOffsetDeltaOf, setMaxTimestamp } from '../../../src/protocol/record/record-batch.ts'
import { type BatchInput, encodeRecords, frameBatch } from '../../../src/protocol/record/records.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { LogHost } from './kit.ts'

const day = 24 * 3_600_000
const written = 1_800_000_000_000
const config = { ...defaultLogConfig, retentionMs: 7 * day, segmentMs: 1000 * day }

/** A batch whose header says `maxTimestamp`, as earlier versions stored it. */
function batch (input: BatchInput, codec: Codec, maxTimestamp: number): Uint8Array {
  const made = frameBatch({ ...input, attributes: codec }, compress(codec, encodeRecords(input.records)))
  setMaxTimestamp(made, 0, maxTimestamp)
  return made
}

/**
 * A log of one closed segment with the batch in it, and what retention leaves of it so many days after that was
 * written.
 */
async function keptAfter (t: Test, stored: Uint8Array, days: readonly number[], reopened: boolean): Promise<boolean[]> {
  const clock = { now: written }
  const disk = new FaultyDisk({ random: seededRandom(1), wallMs: () => clock.now })
  const expired: Expired[] = []
  const open = async (): Promise<LogHost> => {
    const opened = await Log.open({
      directory: '/log',
      disk,
      pool: new BlockPool(1 << 20),
      config,
      clock: { ...systemClock, wallMs: () => clock.now },
      onExpired: one => {
        expired.push(one)
      }
    })
    if (opened.state === 'damaged') throw new Error(opened.damage.reason)
    return new LogHost(opened.log)
  }
  let host = await open()
  host.append(stored)
  await host.flush()
  // A new segment: this one is what retention looks at.
  host.log.applyRetention(written + 2000 * day, host)
  await host.settle(() => host.events.includes('rolled'))
  if (reopened) {
    await host.log.close()
    host = await open()
    host.log.advanceHighWatermark(host.log.logEndOffset)
  }
  expired.length = 0
  const kept: boolean[] = []
  for (const count of days) {
    clock.now = written + count * day
    host.log.applyRetention(clock.now, host)
    await host.settle(() => host.idle)
    kept.push(host.log.logStartOffset === 0)
  }
  t.same(
    expired.map(({ segments, records, tooOld }) => [segments, records, tooOld]),
    kept.includes(false) ? [[1, lastOffsetDeltaOf(stored, 0) + 1, 1]] : []
  )
  await host.log.close()
  return kept
}

const cases: ReadonlyArray<[name: string, input: BatchInput, maxTimestamp: number, kept: readonly boolean[]]> = [
  [
    'a record of now beside one of long ago, which alone is in the header',
    { timestamp: written - 30 * day, records: [{ value: 'old' }, { value: 'new', timestampDelta: 30 * day }] },
    written - 30 * day,
    [true, true, false]
  ],
  ['records without a time', { timestamp: -1, records: [{ value: 'a' }] }, 0, [true, true, false]],
  ['a record of next year', { timestamp: written + 365 * day, records: [{ value: 'a' }] }, written + 365 * day, [
    true,
    true,
    false
  ]],
  ['a record of now', { timestamp: written, records: [{ value: 'a' }] }, written, [true, true, false]],
  [
    'a record that was old when it came',
    { timestamp: written - 30 * day, records: [{ value: 'a' }] },
    written - 30 * day,
    [true, true, false]
  ]
]

for (const [name, input, maxTimestamp, kept] of cases) {
  t.test(`${name}: when it is too old`, async t => {
    for (const codec of [Codec.none, Codec.zstd]) {
      for (const reopened of [false, true]) {
        t.same(
          await keptAfter(t, batch(input, codec, maxTimestamp), [0, 6.9, 7.1], reopened),
          kept,
          `codec ${codec}, ${reopened ? 'opened anew' : 'still open'}`
        )
      }
    }
  })
}

t.test('a segment that is written every day ends by its age, however often the log is opened', async t => {
  const clock = { now: written }
  const disk = new FaultyDisk({ random: seededRandom(1), wallMs: () => clock.now })
  const starts: number[] = []
  for (let days = 0; days < 17; days++, clock.now += day) {
    const opened = await Log.open({
      directory: '/log',
      disk,
      pool: new BlockPool(1 << 20),
      config: defaultLogConfig,
      clock: { ...systemClock, wallMs: () => clock.now }
    })
    if (opened.state === 'damaged') throw new Error(opened.damage.reason)
    const host = new LogHost(opened.log)
    host.append(batch({ timestamp: clock.now, records: [{ value: 'a' }] }, Codec.none, clock.now))
    await host.flush()
    host.log.applyRetention(clock.now, host)
    await host.settle(() => host.idle)
    starts.push(host.log.logStartOffset)
    await host.log.close()
  }
  t.same(starts, [...Array(16).fill(0), 9], 'it ends after a week, and is removed a week later')
})

t.test('a segment with nothing but batches of brokers ends by its age only where retention can remove it', async t => {
  const segment = new Segment(0 as Offset, written)
  segment.add(0 as Offset, 100, -1, 4096)
  const ends = (retentionMs: number, retentionBytes: number): boolean =>
    isDue(segment, { ...defaultLogConfig, retentionMs, retentionBytes }, written + 8 * day)
  t.same([ends(-1, -1), ends(-1, 1 << 30), ends(-1, 0), ends(30 * day, -1)], [false, false, true, true])
})

t.test('a file of 1970 with timestamps beyond the estimated date ages from when it was seen closed', async t => {
  const disk = new FaultyDisk({ random: seededRandom(1), wallMs: () => 0 })
  const clock = { ...systemClock, wallMs: () => written }
  const opened = await Log.open({ directory: '/log', disk, pool: new BlockPool(1 << 20), config, clock })
  if (opened.state === 'damaged') throw new Error(opened.damage.reason)
  const host = new LogHost(opened.log)
  const isKeptAfter = async (days: number): Promise<boolean> => {
    host.log.dateSegments(written + days * day)
    host.log.applyRetention(written + days * day, host)
    await host.settle(() => host.idle)
    return host.log.logStartOffset === 0
  }
  const timestamp = written + 100 * day
  host.append(batch({ timestamp, records: [{ value: 'x' }] }, Codec.none, timestamp))
  await host.flush()
  t.ok(await isKeptAfter(0))
  host.log.endSegment(host)
  await host.settle(() => host.events.includes('rolled'))
  t.ok(await isKeptAfter(2))
  t.ok(await isKeptAfter(2 + 7))
  t.notOk(await isKeptAfter(2 + 8))
  await host.log.close()
})
