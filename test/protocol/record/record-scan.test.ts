import t from 'tap'
import fc from '../../support/properties.ts'
import { encodeRecords, readRecords, type RecordInput } from '../../../src/protocol/record/records.ts'
import { RecordScan } from '../../../src/protocol/record/record-scan.ts'

const bytes = fc.oneof(fc.constant(null), fc.uint8Array({ maxLength: 200 }))
const record: fc.Arbitrary<RecordInput> = fc.record({
  key: bytes,
  value: fc.oneof(bytes, fc.constantFrom(new Uint8Array(9_000), new Uint8Array(17_000))),
  headers: fc.array(fc.record({ key: fc.string({ maxLength: 5 }), value: bytes }), { maxLength: 3 }),
  timestampDelta: fc.oneof(fc.integer({ min: -300, max: 300 }), fc.integer({ min: -(2 ** 41), max: 2 ** 41 }))
})

t.test('records that a reader can read are sound, and their times are known', async () => {
  const scan = new RecordScan()
  fc.assert(
    fc.property(
      fc.array(record, { minLength: 1, maxLength: 70 }),
      fc.constantFrom(-1, 0, 2 ** 40),
      fc.nat(5),
      (records, base, before) => {
        const encoded = encodeRecords(records)
        const payload = new Uint8Array(before + encoded.length)
        payload.set(encoded, before)
        const times = records.map(({ timestampDelta }) => base + timestampDelta!)
        const timed = times.filter(time => time >= 0)
        return scan.read(payload, before, records.length, base) && scan.youngest === Math.max(-1, ...timed) &&
          scan.oldest === Math.min(Infinity, ...timed) &&
          scan.hasUntimed === (timed.length < times.length)
      }
    )
  )
})

t.test('what is cut, counted wrongly or changed at its first record is no more taken than a reader could read it', async t => {
  const scan = new RecordScan()
  const payload = encodeRecords([
    { key: 'k', value: 'value', headers: [{ key: 'h', value: 'x' }] },
    { value: 'second' }
  ])
  for (let end = 0; end < payload.length; end++) t.notOk(scan.read(payload.subarray(0, end), 0, 2, 0), `cut at ${end}`)
  for (const count of [1, 3]) t.notOk(scan.read(payload, 0, count, 0), `counted as ${count}`)
  const canRead = (changed: Uint8Array): boolean => {
    try {
      return [...readRecords(changed, 1)].length === 1
    } catch {
      return false
    }
  }
  const one = encodeRecords([{ key: 'k', value: 'value', headers: [{ key: 'h', value: 'x' }] }])
  let rejected = 0
  for (let at = 0; at < one.length; at++) {
    for (let value = 0; value < 256; value++) {
      const changed = one.slice()
      changed[at] = value
      if (scan.read(changed, 0, 1, 0)) {
        if (!canRead(changed)) t.fail(`taken with ${value} at ${at}`)
      } else rejected++
    }
  }
  t.ok(rejected > 1000)
})

t.test('bytes by chance are no records, and end the walk', async () => {
  const scan = new RecordScan()
  fc.assert(
    fc.property(
      fc.uint8Array({ minLength: 40, maxLength: 500 }),
      fc.integer({ min: 1, max: 2 ** 31 - 1 }),
      (payload, count) => {
        if (!scan.read(payload, 0, count, 0)) {
          return true
        }
        return [...readRecords(payload, count)].length === count
      }
    )
  )
})

t.test('one pass over keyed records finds their times and missing keys, and checks each record', async t => {
  const scan = new RecordScan()
  fc.assert(fc.property(fc.array(record, { minLength: 1, maxLength: 70 }), records => {
    const keyless = records.flatMap(({ key }, index) => key === null ? [index] : [])
    return scan.readKeyed(encodeRecords(records), records.length, 0)?.join() === keyless.join() &&
      scan.youngest === Math.max(-1, ...records.map(({ timestampDelta }) => timestampDelta!))
  }))
  const payload = encodeRecords(new Array<RecordInput>(200).fill({ key: 'k', value: 'v' }))
  t.same(scan.readKeyed(payload, 200, 0), [])
  for (const [field, at] of Object.entries({ offset: -7, key: -5, value: -3, headers: -1 })) {
    t.equal(scan.readKeyed(payload.with(at, payload.at(at)! + 2), 200, 0), undefined, `the last record's ${field}`)
  }
})
