import t, { type Test } from 'tap'
import { AppendProblem } from '../../../src/protocol/domain/append-problem.ts'
import { isBody, writeRecord } from '../../../src/storage/pending/body.ts'
import { DelayedBatch, mayDelay } from '../../../src/storage/pending/delayed-batch.ts'
import { EntryCursor, EntryWriter } from '../../../src/storage/pending/entries.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import { hiddenTypeOf, hiddenValueAt } from '../../../src/protocol/record/hidden-batch.ts'
import {
  BatchFault,
  batchHeaderBytes,
  lastOffsetDeltaOf,
  maxTimestampOf,
  producerIdOf,
  recordCountOf,
  validateBatch,
  validateStoredBatch
} from '../../../src/protocol/record/record-batch.ts'
import { buildBatch, readRecords, RecordError, type RecordInput } from '../../../src/protocol/record/records.ts'

const now = 1_700_000_000_000
const limits = { delayMsMax: 40 * 24 * 3600 * 1000 }
const header = (key: string, value: string): { key: string, value: string } => ({ key, value })

function split (records: readonly RecordInput[], input = {}) {
  const entries = new EntryWriter()
  const batch = buildBatch({ records, timestamp: now - 10, producerId: 7, producerEpoch: 1, baseSequence: 3, ...input })
  const delayed = new DelayedBatch(entries)
  const problem = delayed.split(batch, batch.subarray(batchHeaderBytes), now, limits)
  return { batch, delayed, entries, problem }
}

/** The slots of a `put` as their entries and bodies say. */
function slotsOf (entries: EntryWriter, offsets: number) {
  const batch = new Uint8Array(entries.frame(0, { type: ControlType.put, offsets, timestampMs: now }))
  const cursor = new EntryCursor()
  cursor.open(hiddenTypeOf(batch, 0), batch, hiddenValueAt(batch, 0), 1000)
  const slots = []
  while (cursor.next()) {
    const body = batch.subarray(cursor.bodyAt, cursor.bodyAt + cursor.bodyBytes)
    const record = new Uint8Array(1000)
    const [parsed] = readRecords(record.subarray(0, writeRecord(body, 5, record, 0)), 1)
    slots.push({
      id: cursor.id,
      due: cursor.due - now,
      idempotencyKey: cursor.idempotencyKey,
      sound: isBody(body),
      ...plain(parsed!)
    })
  }
  return { batch, slots }
}

const text = (bytes: Uint8Array | null): string | null => bytes === null ? null : Buffer.from(bytes).toString()
const plain = (
  { offsetDelta, key, value, headers }: ReturnType<typeof readRecords> extends Generator<infer R> ? R : never
) => ({
  offsetDelta,
  key: text(key),
  value: text(value),
  headers: headers.map(({ key, value }) => `${key}=${text(value)}`)
})
const recordsOf = (batch: Uint8Array) =>
  [...readRecords(batch.subarray(batchHeaderBytes), recordCountOf(batch, 0))].map(plain)

t.test('a batch in which all is delayed becomes a put', async t => {
  const { delayed, entries, problem } = split([
    { key: 'a', value: 'one', headers: [header('x', '1'), header('ringmq-delay-ms', '5000')] },
    {
      value: 'two',
      headers: [header('ringmq-delay-level', '18'), header('ringmq-delay-id', 'order-7é')],
      timestampDelta: 4
    },
    { value: null, headers: [header('ringmq-deliver-at', String(now + 7))] }
  ])
  t.equal(problem, AppendProblem.none)
  t.equal(delayed.delayed, 3)
  t.equal(delayed.rest, undefined)
  t.same(delayed.idempotencyKeys, ['order-7é'])
  const { batch, slots } = slotsOf(entries, 3)
  t.equal(validateStoredBatch(batch, 0, batch.length), BatchFault.none)
  t.equal(lastOffsetDeltaOf(batch, 0), 2)
  t.same(slots, [
    {
      id: 1000,
      due: 5000,
      idempotencyKey: '',
      sound: true,
      offsetDelta: 5,
      key: 'a',
      value: 'one',
      headers: ['x=1', `ringmq-created-at=${now - 10}`]
    },
    {
      id: 1001,
      due: 7_200_000,
      idempotencyKey: 'order-7é',
      sound: true,
      offsetDelta: 5,
      key: null,
      value: 'two',
      headers: [`ringmq-created-at=${now - 6}`]
    },
    {
      id: 1002,
      due: 7,
      idempotencyKey: '',
      sound: true,
      offsetDelta: 5,
      key: null,
      value: null,
      headers: [`ringmq-created-at=${now - 10}`]
    }
  ])
})

t.test('a delivered message that is delayed again gets a new time of creation, not a second one', async t => {
  const { entries } = split([{
    value: 'retry',
    headers: [header('ringmq-created-at', '1'), header('x', '1'), header('ringmq-delay-ms', '5000')]
  }])
  t.same(slotsOf(entries, 1).slots[0]?.headers, ['x=1', `ringmq-created-at=${now - 10}`])
})

t.test('in a mixed batch the records that stay keep their offsets, and the last one moves to the end', async t => {
  const later = [header('ringmq-delay-ms', '1')]
  const many = Array.from({ length: 200 }, (_, i): RecordInput => ({
    value: `v${i}`,
    headers: i === 1 || i >= 100 ? later : [],
    timestampDelta: i
  }))
  const { batch, delayed, problem } = split(many)
  t.equal(problem, AppendProblem.none)
  t.equal(delayed.delayed, 101)
  const rest = delayed.rest!
  t.equal(validateStoredBatch(rest, 0, rest.length), BatchFault.none)
  t.same(
    [lastOffsetDeltaOf(rest, 0), recordCountOf(rest, 0), producerIdOf(rest, 0), maxTimestampOf(rest, 0)],
    [199, 99, 7, now - 10 + 99]
  )
  const expected = recordsOf(batch).filter((_, i) => i !== 1 && i < 100).map(record =>
    record.offsetDelta === 99 ? { ...record, offsetDelta: 199 } : record
  )
  t.same(recordsOf(rest), expected)
})

t.test('a batch without headers that schedule is left alone', async t => {
  const { batch, delayed, problem } = split([{
    value: 'a',
    headers: [header('ringmq-dexterity', '5'), header('a', 'b')]
  }])
  t.same([problem, delayed.delayed, delayed.rest], [AppendProblem.none, 0, undefined])
  t.notOk(mayDelay(batch, batchHeaderBytes))
})

t.test('the search finds a delay header behind records of any size, and nothing in keys or values', async t => {
  const text = 'ringmq-delay-ms'
  for (const bytes of [0, 40, 100, 10_000, 2_000_000]) {
    const other = { key: text, value: text.padEnd(bytes), headers: [header('', text), header('ringmq-dlq-error', '')] }
    const before = [...Array.from({ length: 200 }, () => ({ value: null })), other]
    const finds = (name: string) =>
      mayDelay(
        buildBatch({ records: [...before, { ...other, headers: [header('a', ''), header(name, '')] }] }),
        batchHeaderBytes
      )
    t.same([text, 'RINGMQ_DELIVER_AT', 'ringmqDelay', 'ringmq-del', 'rabbit-delay'].map(finds), [
      true,
      true,
      true,
      false,
      false
    ])
  }
})

t.test('wrong headers are named', async t => {
  const problemOf = (...headers: Array<[string, string]>): AppendProblem =>
    split([{ value: 'a' }, { headers: headers.map(([key, value]) => header(`ringmq-${key}`, value)) }]).problem
  t.equal(problemOf(['delay-ms', '5'], ['delay-level', '1']), AppendProblem.severalTimes)
  for (const value of ['', '-1', '1.5', '1e3', ' 5', '0x10', '9'.repeat(16)]) {
    t.equal(problemOf(['delay-ms', value]), AppendProblem.malformed, value)
  }
  for (const value of ['0', '19']) t.equal(problemOf(['delay-level', value]), AppendProblem.unknownLevel, value)
  t.equal(problemOf(['delay-ms', String(limits.delayMsMax + 1)]), AppendProblem.tooLate)
  t.equal(problemOf(['delay-ms', String(limits.delayMsMax)]), AppendProblem.none)
  for (const value of ['0', '100000000000', String(now - 1)]) {
    t.equal(problemOf(['deliver-at', value]), AppendProblem.none, 'a time in the past is due at once')
  }
  for (const value of ['1', String(now / 1000 + 60), '99999999999']) {
    t.equal(problemOf(['deliver-at', value]), AppendProblem.seconds, value)
  }
  for (const name of ['delay', 'delay-seconds', 'delays-ms', 'deliver-after']) {
    t.equal(problemOf([name, '5']), AppendProblem.unknownHeader, name)
  }
  t.equal(problemOf(['dexterity', '5']), AppendProblem.none, 'other names are free')
  t.equal(problemOf(['delay-ms', '1'], ['delay-id', '']), AppendProblem.idempotencyKeyMalformed)
  t.equal(problemOf(['delay-ms', '1'], ['delay-id', 'x'.repeat(256)]), AppendProblem.idempotencyKeyMalformed)
  t.equal(problemOf(['delay-id', 'x']), AppendProblem.malformed, 'an id without a time')
})

t.test('bytes that are no records are refused, wherever they end', async (t: Test) => {
  const batch = buildBatch({
    records: [
      { key: 'key', value: 'value', headers: [header('ringmq-delay-ms', '5'), header('other', 'x')] },
      { value: 'b', headers: [header('c', 'd')] }
    ]
  })
  const payload = batch.subarray(batchHeaderBytes)
  const delayed = new DelayedBatch(new EntryWriter())
  for (let end = 0; end < payload.length; end++) {
    t.throws(() => delayed.split(batch, payload.subarray(0, end), now, limits), RecordError, `cut at ${end}`)
  }
  let rejected = 0
  for (let at = 0; at < payload.length; at++) {
    for (const value of [0, 1, 0x7f, 0xff]) {
      const wrong = new Uint8Array(payload)
      wrong[at] = value
      try {
        delayed.split(batch, wrong, now, limits)
      } catch (error) {
        if (!(error instanceof RecordError)) throw error
        rejected++
      }
    }
  }
  t.ok(rejected > 50)
  t.equal(validateBatch(batch, 0, batch.length), BatchFault.none)
})
