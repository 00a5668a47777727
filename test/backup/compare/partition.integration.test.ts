/** The comparison of one partition against a plain model, on logs that are compacted and damaged at random. */
import assert from 'node:assert/strict'
import t from 'tap'
import { Findings } from '../../../src/backup/compare/findings.ts'
import { OpenKeys } from '../../../src/backup/compare/open-keys.ts'
import { compareTuning, PartitionComparison } from '../../../src/backup/compare/partition.ts'
import type { Both, ComparedLog } from '../../../src/backup/compare/side.ts'
import { Semaphore } from '../../../src/base/semaphore.ts'
import { Codec, compress } from '../../../src/protocol/record/compression.ts'
import { gapBatch } from '../../../src/protocol/record/gap-batch.ts'
import { KeyedRecords } from '../../../src/protocol/record/keyed-records.ts'
import { encodeRecords, frameBatch } from '../../../src/protocol/record/records.ts'
import fc from '../../support/properties.ts'
import { override } from '../../support/override.ts'

interface Message {
  readonly key: string | null
  readonly value: string | null
}
/** By offset, with undefined for a hole. */
type Messages = Array<Message | undefined>

const compact = { 'cleanup.policy': 'compact' }
const batchOffsets = 3
override(t, compareTuning, { lastOffsets: 2, fewKeysMax: 1, keysMax: 3 })

/** Serves one batch for each read, so that a test can change the log at an exact point of a comparison. */
class ListedLog {
  readonly name = 'the partition'
  side = { name: '', fail: assert.ifError }
  messages: Messages
  start = 0
  end: number
  highWatermark: number
  codec: Codec = Codec.none
  timestamp = 1_700_000_000_000
  size = 0
  reads = 0
  onRead = (_offset: number): void => {}

  constructor (messages: Messages, more: Partial<ListedLog> = {}) {
    this.messages = [...messages]
    this.end = this.highWatermark = messages.length
    Object.assign(this, more)
  }

  async bytes (): Promise<number> {
    return this.size
  }

  async read (from: number, end: number): Promise<Uint8Array> {
    this.reads++
    this.onRead(from)
    if (this.start >= end) return new Uint8Array()
    const offset = batchOffsets * Math.floor(Math.max(from, this.start) / batchOffsets)
    const own = this.messages.slice(offset, offset + batchOffsets)
    if (!own.some(Boolean)) return gapBatch({ offset, endOffset: offset + own.length, term: 1, forgottenMax: -1 })
    const [{ codec, timestamp }, records, batch] = [this, own.map(message => message ?? {}), new KeyedRecords()]
    const payload = compress(codec, encodeRecords(records))
    return batch.open(frameBatch({ records, baseOffset: offset, timestamp, attributes: codec }, payload), () => {
      for (const [index, message] of own.entries()) if (message === undefined) batch.remove(index)
      return batch.thinned()
    })!
  }
}

async function compare (kafka: ListedLog, ringmq: ListedLog, config = {}, full = true): Promise<string[]> {
  kafka.side.name = 'Kafka'
  ringmq.side.name = 'RingMQ'
  let done = 0
  const [differences, manyKeys] = [new Findings(), new Semaphore(1)]
  const context = {
    differences,
    expected: new Findings(),
    full,
    manyKeys,
    onWork: (amount: number) => (done += amount)
  }
  const comparison = new PartitionComparison([kafka, ringmq] as unknown as Both<ComparedLog>, config, context)
  await comparison.run()
  assert.equal(done, comparison.work)
  await manyKeys.acquire()
  return differences.listed.map(({ kind, text }) => `${kind}: ${text}`)
}

const numbered = (length: number): Messages => Array.from({ length }, (_, at) => ({ key: `k${at}`, value: 'v' }))
const holes = (length: number): Messages => Array.from({ length })

/** Keeps each key's newest message below the higher point, and no tombstone below the lower one. */
const compacted = (messages: Messages, points: number[]): Messages =>
  messages.map((message, at) =>
    messages.slice(at + 1, Math.max(...points)).some(later => later?.key === message?.key) ||
      (message?.value === null && at < Math.min(...points))
      ? undefined
      : message
  )

function tableOf (messages: Messages): string {
  const table = new Map(messages.flatMap((one, at) => one === undefined ? [] : [[one.key, one.value && at] as const]))
  return [...table].filter(([, at]) => at !== null).sort().join(' ')
}

t.test('logs differ exactly if their messages do, or in a compacted topic their tables', async t => {
  const message = fc.record({ key: fc.constantFrom(...'abcdefgh'), value: fc.constantFrom('v', 'w', null) })
  const fate = fc.record({
    points: fc.tuple(fc.nat(30), fc.nat(30)),
    lost: fc.array(fc.nat(30), { maxLength: 2 }),
    codec: fc.constantFrom(...Object.values(Codec))
  })
  const verdicts = new Set<string>()
  await fc.assert(
    fc.asyncProperty(fc.array(message, { maxLength: 30 }), fc.boolean(), fate, fate, async (all, isTable, ...fates) => {
      const [a, b] = fates.map(({ points, lost, codec }) => {
        const rest = all.map((one, at) => lost.includes(at) ? undefined : one)
        return new ListedLog(isTable ? compacted(rest, points) : rest, { codec })
      }) as [ListedLog, ListedLog]
      const [contentOf, config] = isTable ? [tableOf, compact] : [JSON.stringify, {}]
      const isEqual = contentOf(a.messages) === contentOf(b.messages)
      verdicts.add(`${isTable} ${isEqual}`)
      assert.equal((await compare(a, b, config)).length, isEqual ? 0 : 1)
      if (isEqual) assert.deepEqual(await compare(a, b, config, false), [])
    }),
    { numRuns: 300 }
  )
  t.equal(verdicts.size, 4)
})

t.test('equal tables are read once, and others in passes with a bounded number of keys', async t => {
  const twice = [...numbered(30), ...numbered(30)]
  const equal = new ListedLog(twice)
  t.same(await compare(equal, new ListedLog(twice), compact), [])
  t.equal(equal.reads, twice.length / batchOffsets)

  const { note } = OpenKeys.prototype
  let sizeMax = 0
  t.capture(OpenKeys.prototype, 'note', function (this: OpenKeys, ...given: Parameters<OpenKeys['note']>) {
    note.apply(this, given)
    sizeMax = Math.max(sizeMax, this.size)
  })
  const returned = new ListedLog(twice.with(28, { key: 'deleted', value: 'v' }))
  t.same(await compare(new ListedLog(compacted(twice, [0, 60])), returned, compact), [
    'message: only RingMQ has the key "deleted" with its last value at offset 28'
  ])
  t.equal(sizeMax, compareTuning.keysMax)
})

t.test('a tombstone that is purged ahead of the reader is no difference', async t => {
  const all = [...numbered(9), { key: 'k0', value: null }]
  const purged = compacted(all, [10, 10])
  const kafka: ListedLog = new ListedLog(all, { onRead: offset => offset > 0 && (kafka.messages = purged) })
  t.same(await compare(kafka, new ListedLog(purged), compact), [])
})

t.test('only Kafka may drop the messages without a key from a compacted topic', async t => {
  const [keyless, dropped] = [new ListedLog([{ key: null, value: 'v' }]), new ListedLog(holes(1))]
  t.same(await compare(dropped, keyless, compact), [])
  t.same(await compare(keyless, dropped, compact), ['message: only Kafka has the message at offset 0'])
})

t.test('retention by age or size, or a deletion, raises one start before or during the comparison', async t => {
  const [byAge, bySize] = [{ 'retention.ms': '3600000' }, { 'retention.bytes': '100' }]
  const cases: Array<[config: object, log: Partial<ListedLog>, inKafka: boolean, inRingMQ: boolean]> = [
    [byAge, {}, true, true],
    [byAge, { timestamp: Date.now() }, false, false],
    [byAge, { timestamp: -1 }, true, false],
    [{ ...byAge, ...compact }, {}, false, false],
    [{ ...byAge, 'cleanup.policy': 'compact,delete' }, {}, true, true],
    [{ 'retention.ms': '-1', 'retention.bytes': '-1' }, {}, false, false],
    [bySize, { size: 100 }, true, true],
    [bySize, { size: 99 }, true, false]
  ]
  for (const [config, more, ...isExplained] of cases) {
    for (const [side, isLate, start] of [[0, 0, 7], [1, 0, 7], [0, 1, 12], [1, 1, 7]] as const) {
      const logs = [new ListedLog(numbered(12), more), new ListedLog(numbered(12), more)] as const
      if (isLate === 1) logs[side].onRead = offset => offset > 0 && (logs[side].start = start)
      else logs[side].start = start
      const found = await compare(...logs, config, isLate === 1)
      t.match(found.join(), isExplained[side] ? /^$/ : /^start: /, JSON.stringify([config, more, side, isLate]))
    }
  }
})

t.test('a tail without messages is no difference, and hides none', async t => {
  const quickly = async (kafka: Messages, ringmq: Messages, start = 0) =>
    await compare(new ListedLog(kafka, { start }), new ListedLog(ringmq), {}, false)
  const tailed = [...numbered(6), ...holes(100)]
  t.same(await quickly(tailed, numbered(6)), [])
  t.same(await quickly(numbered(6), tailed), [])
  t.same(await quickly(tailed, tailed.with(5, undefined)), ['message: only Kafka has the message at offset 5'])
  t.same(await quickly([...tailed, ...numbered(1)], numbered(6)), [
    'end: the end offset is 107 in Kafka, but 6 in RingMQ'
  ])
  t.same(await quickly(numbered(6), [], 6), ['end: the end offset is 6 in Kafka, but 0 in RingMQ'], 'since deleted')
})

t.test('times in nanoseconds raise no false alarm', async t => {
  const logOf = (codec: Codec) => new ListedLog(numbered(3), { codec, timestamp: 2 ** 60 })
  t.same(await compare(logOf(Codec.none), logOf(Codec.gzip)), [])
})
