import t from 'tap'
import { parseMoment, parseSpan, spanAsText } from '../../../src/cli/terminal/times.ts'

t.test('spans have their two largest units', async t => {
  const cases: ReadonlyArray<[ms: number, text: string]> = [
    [0, '0ms'],
    [999.4, '999ms'],
    [1000, '1s'],
    [1499, '1s'],
    [59_400, '59s'],
    [59_999, '1m'],
    [3_599_999, '1h'],
    [86_399_999, '1d'],
    [61_000, '1m 1s'],
    [1_799_999, '30m'],
    [3_600_000, '1h'],
    [7_199_000, '2h'],
    [7_140_000, '1h 59m'],
    [86_400_000, '1d'],
    [93_600_000, '1d 2h'],
    [40 * 86_400_000 - 1, '40d']
  ]
  for (const [ms, text] of cases) t.equal(spanAsText(ms), text)
})

t.test('a moment is UTC without a time zone, and its day exists', async t => {
  t.equal(parseMoment('--at', '2028-02-29'), Date.UTC(2028, 1, 29))
  t.equal(parseMoment('--at', '2026-12-24T10:00'), Date.UTC(2026, 11, 24, 10))
  t.equal(parseMoment('--at', '2026-12-31T23:30-01:00'), Date.UTC(2027, 0, 1, 0, 30))
  for (const text of ['2026-02-29', '2026-02-30T10:00Z', '2026-04-31', '2026-13-01', '2026-12-24T25:00']) {
    t.throws(() => parseMoment('--at', text), { message: /is not allowed/ }, text)
  }
})

t.test('a moment may have the spaces that people and databases write', async t => {
  const spellings = [
    '2026-12-31 18:00',
    '2026-12-31 18:00:00 UTC',
    '2026-12-31t18:00z',
    '2026-12-31 19:00:00+01',
    '2026-12-31 19:00 +0100',
    ' 2026-12-31 18:00:00.000 ',
    '2026-12-31 9:00 -09:00'
  ]
  for (const text of spellings) t.equal(parseMoment('--at', text), Date.UTC(2026, 11, 31, 18), text)
  t.throws(() => parseMoment('--at', '2026-12-31 18:00 CET'), { message: /is not allowed/ })
})

t.test('a span that a command prints can be given to a flag', async t => {
  for (const ms of [250, 61_000, 5_400_000, 93_600_000]) t.equal(parseSpan('--delay', spanAsText(ms)), ms)
  t.throws(() => parseSpan('--delay', '6M'), { message: /is not allowed/ })
})
