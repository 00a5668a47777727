/** The history and its file under gaps, clock jumps, churn, damage and a full disk; and the merge of several. */
import t from 'tap'
import type { Logger } from '../../../src/base/logging/logger.ts'
import { mergeAlerts, mergeHistories } from '../../../src/client/admin/monitor-merge.ts'
import { writeChecked } from '../../../src/storage/disk/checked-file.ts'
import { MemoryDisk } from '../../../src/storage/disk/memory-disk.ts'
import { History } from '../../../src/broker/monitor/history.ts'
import { PartitionEnds } from '../../../src/broker/monitor/lag-ages.ts'
import { MonitorFiles } from '../../../src/broker/monitor/monitor-files.ts'
import { Sample, type Signal } from '../../../src/broker/monitor/sample.ts'

const start = 180_000_000
const day = 8640

function sampleOf (...values: Array<[Signal, number, string?]>): Sample {
  const sample = new Sample()
  for (const [signal, value, key] of values) sample.set(signal, value, key)
  return sample
}
const cpu = (value: number): Sample => sampleOf(['broker.cpu', value])
const valuesOf = (history: History, range: 'hour' | 'day' = 'hour'): number[] => [
  ...history.read(range, ['broker.cpu'], null).series[0]?.values ?? []
]
const known = (values: number[]): number[] => values.filter(value => !Number.isNaN(value))

t.test('the rings hold the newest samples in order, and missed ones as gaps', async t => {
  const history = new History(10_000, 10)
  for (let at = 0; at < 1000; at++) history.record(start + at, cpu(at))
  t.same(valuesOf(history), Array.from({ length: 360 }, (_, at) => 640 + at))
  t.same(valuesOf(history, 'day').slice(-3), [944.5, 974.5, 994.5], 'coarse values are means')
  history.record(start + 1200, cpu(7))
  t.same(known(valuesOf(history)), [...Array.from({ length: 159 }, (_, at) => 841 + at), 7])
  t.match(history.read('hour', [], null), { lastMs: (start + 1200) * 10_000, stepMs: 10_000 })
})

t.test('a clock that jumps leaves no sample at a wrong time', async t => {
  const history = new History(10_000, 10)
  for (let at = 0; at < 10; at++) history.record(start + at, cpu(at))
  history.record(start + 5, cpu(50))
  t.same(known(valuesOf(history)), [0, 1, 2, 3, 4, 50])
  history.record(start + 365 * day, cpu(8))
  t.same(known(valuesOf(history, 'day')), [8])
  history.record(start + 6, cpu(9))
  t.same([known(valuesOf(history)), known(valuesOf(history, 'day'))], [[9], [9]])
})

t.test('topics that come and go for a year stay within the limit, and leave room for groups', async t => {
  const history = new History(10_000, 10)
  let most = 0
  for (let at = 0; at < 365 * 4; at++) {
    history.record(start + at * day / 4, sampleOf(['topic.bytesIn', 1, `a${at}`], ['topic.bytesIn', 1, `b${at}`]))
    most = Math.max(most, history.all().toArray().length)
    if (history.omitted > 0) t.fail('a new topic must replace one that is gone')
  }
  t.equal(most, 6)
  const many = Array.from({ length: 9 }, (_, at): [Signal, number, string] => ['topic.bytesIn', 1, `c${at}`])
  history.record(start + 365 * day, sampleOf(...many, ['group.lag', 5, 'g'], ['group.lag', 0, 'idle']))
  t.same([history.omitted, history.read('hour', ['group.lag'], null).series.map(({ key }) => key)], [3, ['g']])
  history.record(start + 367 * day, new Sample())
  t.same(history.all().toArray(), [], 'an idle day frees all')
})

t.test('the file', async t => {
  const disk = new MemoryDisk({ wallMs: () => 0 })
  await disk.makeFolder('/meta')
  const warnings: string[] = []
  const files = new MonitorFiles(
    disk,
    '/meta',
    { warn: (_: object, text: string) => warnings.push(text) } as unknown as Logger
  )
  const read = async (intervalMs = 10_000): Promise<number[]> => {
    const restored = new History(intervalMs, 10)
    await files.readHistory(restored)
    return known(valuesOf(restored))
  }
  t.same([await read(), warnings], [[], []], 'may be missing')
  const history = new History(10_000, 10)
  history.record(start, sampleOf(['broker.cpu', 1], ['group.lag', 2, 'ü"\n']))
  await files.writeHistory(history)
  t.same([await read(), await read(5000)], [[1], []], 'is valid for its interval')

  history.record(start + 1, cpu(2))
  disk.freeBytes = async () => 1000
  await files.writeHistory(history)
  await files.writeHistory(history)
  t.same([await read(), warnings.splice(0).length], [[1], 1], 'stays as it was on a full disk, with one warning')

  const file = await disk.open('/meta/history', 'write')
  await file.truncate(1000)
  await file.close()
  t.same(await read(), [], 'is ignored if torn')
  for (const [version, content] of [[2, 'newer'], [1, 'x'], [1, '\x02\0\0\0{}']] as const) {
    await writeChecked(disk, '/meta/history', version, Buffer.from(content))
    t.same(await read(), [])
  }
  t.equal(warnings.length, 4)
})

t.test('merged histories end where all brokers have a sample, and keep gaps', async t => {
  const of = (lastMs: number, ...values: number[]) => ({
    lastMs,
    stepMs: 10,
    series: [{ name: 'broker.cpu', key: '', values: new Uint8Array(Float32Array.from(values).buffer) }]
  })
  const { times, series } = mergeHistories(
    new Map([[1, of(40, 1, NaN, 3, 4)], [2, of(50, NaN, 30, NaN, 50)]]),
    'hour',
    false
  )
  t.same([times, series.map(({ values }) => values)], [[10, 20, 30, 40], [[1, null, 33, 4]]])
})

t.test('the age of a lag', async t => {
  const ends = new PartitionEnds()
  for (let second = 0; second <= 3600; second += 30) ends.observe(10 * second, 0, 1000 * second)
  for (const seconds of [3000, 600, 45]) {
    t.equal(Math.round(ends.ageMs(10 * (3600 - seconds), 3_600_000) / 1000), seconds)
  }
  ends.observe(36_000, 36_000, 600_000_000)
  ends.observe(36_001, 36_000, 600_030_000)
  t.equal(ends.ageMs(36_000, 600_030_000), 0, 'the first message after an idle week is new')
})

t.test("the alert of a topic is listed once, although each of its partitions' leaders reports it", async t => {
  const texts = { rule: 'DeadLetters', severity: 'warning', resource: 'topic', summary: '', remedy: '' } as const
  const reportOf = (subject: string, broker: string, endsAtMs = -1) => ({
    ...texts,
    subject,
    broker,
    fingerprint: subject + broker,
    startsAtMs: 1,
    endsAtMs,
    silencedBy: null
  })
  const { firing, past } = mergeAlerts([
    reportOf('a', '1', 5),
    reportOf('a', '2'),
    reportOf('a', '3'),
    reportOf('b', '1')
  ])
  t.same([firing.map(({ subject }) => subject), past], [['a', 'b'], []])
})
