/** Tests which client batches a leader accepts, and how it treats the timestamps in their headers. */
import { Buffer } from 'node:buffer'
import t from 'tap'
import { BatchCheck } from '../../../src/actors/partition/writing/batch-check.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import { compactionConfig } from '../../../src/actors/partition/partition-config.ts'
import { AppendProblem } from '../../../src/protocol/domain/append-problem.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { crc32c } from '../../../src/base/encoding/crc32c.ts'
import { Codec, compress } from '../../../src/protocol/record/compression.ts'
import {
  BatchFault,
  maxTimestampOf,
  setMaxTimestamp,
  validateBatch
} from '../../../src/protocol/record/record-batch.ts'
import { type BatchInput, encodeRecords, frameBatch } from '../../../src/protocol/record/records.ts'

const now = 1_800_000_000_000
const hour = 3_600_000
const week = 7 * 24 * hour
const compaction = compactionConfig(brokerConfig(), {})
const limits = { compaction, checkRecords: true, timestampAfterMaxMs: hour, timestampBeforeMaxMs: Infinity }
const { none, gzip, lz4, snappy, zstd } = Codec
const { NONE, INVALID_RECORD, INVALID_TIMESTAMP } = ErrorCode

/** A batch whose header claims `maxTimestamp`, whatever its records say. */
function batch (input: BatchInput, codec: number, maxTimestamp?: number): Uint8Array {
  const made = frameBatch({ ...input, attributes: codec }, compress(codec as Codec, encodeRecords(input.records)))
  if (maxTimestamp !== undefined) setMaxTimestamp(made, 0, maxTimestamp)
  return made
}

/** Returns the header's timestamp of an accepted batch, or the error of a rejected one. */
function taken (check: BatchCheck, bytes: Uint8Array, more: Partial<typeof limits> = {}): number | string {
  const code = check.check(bytes, { ...limits, ...more }, now)
  if (code !== NONE) {
    return ErrorCode.INVALID_RECORD === code
      ? 'INVALID_RECORD'
      : code === INVALID_TIMESTAMP
      ? 'INVALID_TIMESTAMP'
      : JSON.stringify(code)
  }
  return validateBatch(bytes, 0, bytes.length) === BatchFault.none ? maxTimestampOf(bytes, 0) : 'no longer sound'
}

t.test('the header gets the time of the youngest record, whatever the client wrote there', async t => {
  for (const codec of [none, gzip, snappy, lz4, zstd]) {
    for (const checkRecords of [true, false]) {
      const check = (bytes: Uint8Array): number | string =>
        taken(new BatchCheck(wallMs => wallMs), bytes, { checkRecords })
      // kafkajs: one message of last week, one that brings no time and gets that of now.
      t.equal(
        check(
          batch(
            { timestamp: now - week, records: [{ value: 'old' }, { value: 'new', timestampDelta: week }] },
            codec,
            now - week
          )
        ),
        now
      )
      // librdkafka: records without a time have -1, the header says 0.
      t.equal(check(batch({ timestamp: -1, records: [{ value: 'a' }, { value: 'b' }] }, codec, 0)), now)
      t.equal(
        check(
          batch(
            { timestamp: now - week, records: [{ value: 'a' }, { value: 'b', timestampDelta: -1 - now + week }] },
            codec
          )
        ),
        now
      )
      t.equal(check(batch({ timestamp: now - week, records: [{ value: 'really old' }] }, codec)), now - week)
      t.equal(
        check(batch({ timestamp: now - 5, records: [{ value: 'a' }, { value: 'b', timestampDelta: 3 }] }, codec)),
        now - 2
      )
    }
  }
})

t.test("records too far from the broker's clock are refused, on both sides", async t => {
  for (const codec of [none, zstd]) {
    const of = (timestamp: number): Uint8Array =>
      batch({ timestamp, records: [{ value: 'x' }, { value: 'y', timestampDelta: -1 }] }, codec)
    const check = new BatchCheck(wallMs => wallMs)
    t.equal(taken(check, of(now + hour)), now + hour)
    t.equal(taken(check, of(now + hour + 1)), 'INVALID_TIMESTAMP')
    const awoken = new BatchCheck(wallMs => wallMs - week, wallMs => wallMs)
    t.equal(taken(awoken, of(now)), now, "the broker has yet to follow its machine's clock")
    t.equal(taken(check, of(now * 1000)), 'INVALID_TIMESTAMP', 'microseconds')
    t.equal(taken(check, of(now * 1000), { timestampAfterMaxMs: Infinity }), now * 1000)
    t.equal(taken(check, of(now - 9), { timestampBeforeMaxMs: 10 }), now - 9)
    t.equal(taken(check, of(now - 10), { timestampBeforeMaxMs: 10 }), 'INVALID_TIMESTAMP', 'the older of the two')
  }
})

t.test('what no client may write, and what holds no records, is refused', async t => {
  const records = [{ value: 'x' }]
  const rejected = (bytes: Uint8Array, text: string): void => {
    t.equal(taken(new BatchCheck(wallMs => wallMs), bytes), 'INVALID_RECORD', text)
  }
  for (
    const [attributes, text] of [
      [5, 'codec 5'],
      [7, 'codec 7'],
      [0x08, 'time of arrival'],
      [0x20, 'control batch']
    ] as const
  ) {
    rejected(frameBatch({ timestamp: now, records, attributes }, encodeRecords(records)), text)
  }
  rejected(
    frameBatch({ timestamp: now, records, producerId: 5, producerEpoch: 0 }, encodeRecords(records)),
    'a producer without a sequence'
  )
  const rubbish = Buffer.from('this is no record, and no compressed data either')
  for (const codec of [none, gzip, snappy, lz4, zstd]) {
    rejected(frameBatch({ timestamp: now, records, attributes: codec }, rubbish), `rubbish as codec ${codec}`)
    rejected(
      frameBatch(
        { timestamp: now, records: [...records, ...records], attributes: codec },
        compress(codec, encodeRecords(records))
      ),
      `one record too few, codec ${codec}`
    )
  }
})

t.test('of a large batch with usual times the first records are looked at, of others all', async t => {
  const records = Array.from({ length: 40 }, () => ({ value: 'x' }))
  const made = (timestamp: number, unsoundAt: number): Uint8Array => {
    const payload = encodeRecords(records)
    payload.fill(0, unsoundAt * payload.length / 40)
    return frameBatch({ timestamp, records }, payload)
  }
  t.equal(taken(new BatchCheck(wallMs => wallMs), made(now, 10)), 'INVALID_RECORD')
  t.equal(taken(new BatchCheck(wallMs => wallMs), made(now - week, 30)), 'INVALID_RECORD')
  t.equal(taken(new BatchCheck(wallMs => wallMs), made(now, 40)), now)
  t.equal(taken(new BatchCheck(wallMs => wallMs), made(now - week, 40)), now - week)
})

t.test('a compressed batch is opened when it counts more than it could well hold', async t => {
  const check = new BatchCheck(wallMs => wallMs)
  const sound = (): Uint8Array => batch({ timestamp: now, records: [{ value: 'x' }] }, zstd)
  for (let i = 0; i < 10; i++) t.equal(taken(check, sound()), now)
  const forged = sound()
  const view = new DataView(forged.buffer, forged.byteOffset)
  view.setInt32(23, 2 ** 31 - 2)
  view.setInt32(57, 2 ** 31 - 1)
  view.setUint32(17, crc32c(forged.subarray(21)))
  t.equal(validateBatch(forged, 0, forged.length), BatchFault.none)
  t.equal(taken(check, forged), 'INVALID_RECORD')
  const same = Array.from({ length: 20_000 }, () => ({ value: '' }))
  t.equal(taken(check, batch({ timestamp: now, records: same }, zstd)), now, 'so many may be in there')
})

t.test('of usual compressed batches some are opened, and after an unsound one all for a while', async t => {
  const check = new BatchCheck(wallMs => wallMs)
  const records = [{ value: 'x' }]
  const unsound = frameBatch({ timestamp: now, records, attributes: zstd }, Buffer.from('rubbish'))
  const sound = batch({ timestamp: now, records }, zstd)
  t.equal(taken(check, unsound), 'INVALID_RECORD')
  t.equal(taken(check, unsound), 'INVALID_RECORD')
  for (let i = 0; i < 200; i++) check.check(sound, limits, now)
  let accepted = 0
  while (taken(check, unsound) === now) accepted++
  t.ok(accepted < 64, `${accepted} taken unopened`)
  t.equal(taken(check, unsound), 'INVALID_RECORD')
  t.equal(check.check(unsound, { ...limits, checkRecords: false }, now), NONE, 'unless nobody asks')
  t.not(INVALID_RECORD, NONE)
})

t.test('a batch that unpacks to more than is opened here counts from its arrival', async t => {
  const value = new Uint8Array(17 * 1024 * 1024)
  const payload = compress(zstd, encodeRecords([{ value }]))
  const check = (timestamp: number, count = 1): number | string => {
    const bytes = frameBatch({ timestamp, records: [{}], attributes: zstd }, payload)
    new DataView(bytes.buffer, bytes.byteOffset).setInt32(57, count)
    return taken(new BatchCheck(wallMs => wallMs), bytes)
  }
  t.same([check(now - week), check(now + hour), check(now + hour + 1)], [now, now + hour, 'INVALID_TIMESTAMP'])
  t.equal(check(now, 3_000_000), 'INVALID_RECORD', 'so many records would not fit')
})

t.test('a compacted topic checks every record of every batch', async t => {
  const keyed = { ...limits, checkRecords: false, compaction: { ...compaction, isEnabled: true } }
  const records = Array.from({ length: 100 }, (_, i) => ({ key: i === 0 ? '' : 'k', value: i === 1 ? null : 'v' }))
  for (const codec of [none, gzip, snappy, lz4, zstd]) {
    const check = new BatchCheck(wallMs => wallMs)
    const result = (records: BatchInput['records']) =>
      check.check(batch({ timestamp: now, records }, codec), keyed, now)
    for (let i = 0; i < 3; i++) t.equal(result(records), NONE, 'empty keys and tombstones are accepted')
    t.strictSame(
      result([...records, { value: 'v' }, ...records, { value: null }]),
      { errorCode: INVALID_RECORD, problem: AppendProblem.keyMissing, badRecords: [100, 201] }
    )
    // The offset deltas restart at 0 in the middle of this batch.
    const twice = compress(codec, Buffer.concat([encodeRecords(records), encodeRecords(records)]))
    const restarted = frameBatch({ timestamp: now, records: [...records, ...records], attributes: codec }, twice)
    t.equal(check.check(restarted, keyed, now), INVALID_RECORD)
  }
  const check = (input: BatchInput, codec: number) =>
    new BatchCheck(wallMs => wallMs).check(batch(input, codec), keyed, now)
  const keyless = Array.from({ length: 2000 }, () => ({ value: 'v' }))
  t.match(check({ timestamp: now, records: keyless }, none), { badRecords: { length: 1000 } }, 'the list is bounded')
  t.equal(check({ timestamp: now + week, records }, none), INVALID_TIMESTAMP)
  for (const codec of [none, zstd]) {
    t.match(
      check({ timestamp: now, records: [{ key: 'k', value: new Uint8Array(16 << 20) }] }, codec),
      { errorCode: ErrorCode.MESSAGE_TOO_LARGE, problem: AppendProblem.tooLargeToCompact }
    )
  }
})

t.test('the header is trusted only for large or unchecked batches whose times are recent', async t => {
  /** The records are of `timestamp`, but the header claims `claimed`. */
  const isTrusted = (timestamp: number, claimed: number, count = 17, more: Partial<typeof limits> = {}): boolean => {
    const check = new BatchCheck(wallMs => wallMs)
    check.readClock(now)
    const records = Array.from({ length: count }, () => ({ value: 'x' }))
    return taken(check, batch({ timestamp, records }, none, claimed), more) === claimed
  }
  const recent = now - 60_000
  t.same([isTrusted(recent, now), isTrusted(now, recent), isTrusted(now, now + hour)], [true, true, true])
  t.same(
    [isTrusted(recent - 1, now), isTrusted(now, recent - 1), isTrusted(now, now + hour + 1)],
    [false, false, false]
  )
  t.same([isTrusted(recent, now, 16), isTrusted(recent, now, 16, { checkRecords: false })], [false, true])
  t.same([now, now - 1].map(timestampBeforeMaxMs => isTrusted(recent, now, 17, { timestampBeforeMaxMs })), [
    true,
    false
  ])
})

t.test('the gaps between opened batches double up to 63', async t => {
  const check = new BatchCheck(wallMs => wallMs)
  const sound = batch({ timestamp: now, records: [{ value: 'x' }] }, snappy, now + 1)
  const opened = Array.from({ length: 200 }, (_, i) => i).filter(() => taken(check, sound.slice()) === now)
  t.same(opened, [0, 2, 6, 14, 30, 62, 126, 190])
})

t.test('the clock is read only for a batch that lies ahead of its last reading', async t => {
  for (const count of [1, 17]) {
    let readings = 0
    const check = new BatchCheck(wallMs => [wallMs, readings++][0]!, wallMs => wallMs)
    const records = Array.from({ length: count }, () => ({ value: 'x' }))
    for (const timestamp of [now, now, now + hour]) {
      t.equal(taken(check, batch({ timestamp, records }, none)), timestamp)
    }
    t.equal(readings, 1)
  }
})

t.test("old batches read the machine's clock once in each turn", async t => {
  let readings = 0
  const check = new BatchCheck(() => now, () => now + readings++)
  const old = batch({ timestamp: now - week, records: [{ value: 'x' }] }, none)
  for (const turnMs of [1, 1, 1, 2, 2]) check.check(old, limits, turnMs)
  t.equal(readings, 2)
})

t.test("a record may be as far ahead as either the broker's clock or its machine's allows", async t => {
  for (const [wallMs, machineMs] of [[now, now - week], [now - week, now]] as const) {
    const check = new BatchCheck(() => wallMs, () => machineMs)
    t.equal(taken(check, batch({ timestamp: now + hour, records: [{ value: 'x' }] }, none)), now + hour)
  }
})

t.test('a broker has booted in 1970, and goes on from its last date', async t => {
  const check = new BatchCheck(() => now, () => hour, () => true)
  const datedAs = (timestamp: number) => taken(check, batch({ timestamp, records: [{ value: 'x' }] }, none))
  t.equal(datedAs(hour), now, 'retention counts from the arrival if the producer is in 1970 too')
  t.equal(datedAs(now + week), now + week, 'a producer may know the true date')
  t.equal(datedAs(week), now, 'or may have booted at another time')
})
