import fc from '../../support/properties.ts'
import t from 'tap'
import {
  exactDuration,
  exactSize,
  formatBytes,
  missingUnit,
  parseByteRate,
  parseDuration,
  parseDurationWithUnit,
  parseSize
} from '../../../src/base/text/units.ts'

t.test('durations', async t => {
  for (
    const [text, ms] of [
      ['10ms', 10],
      ['5s', 5000],
      ['1.5 s', 1500],
      ['5m', 300_000],
      ['24h', 86_400_000],
      ['7d', 604_800_000],
      ['250', 250],
      [250, 250],
      [0.4, 0]
    ] as const
  ) {
    t.equal(parseDuration(text), ms, String(text))
  }
  t.equal(parseDuration(24, 'h'), 86_400_000)
  for (const wrong of ['', 's', '5 parsecs', '-5s', -1, NaN, Infinity, null, true, '5s5', '1e3']) {
    t.equal(parseDuration(wrong), undefined, String(wrong))
  }
})

t.test('durations in words, in several parts and in ISO 8601', async t => {
  const spellings = [
    '1h 30m',
    '1h30m',
    '90 minutes',
    '90min',
    '1.5 Hours',
    '1 hour and 30 minutes',
    '1 hr, 30 mins',
    'PT1H30M',
    'pt90m',
    ' 1h\u00a030m ',
    '1h 29m 60s'
  ]
  for (const text of spellings) t.equal(parseDuration(text), 5_400_000, text)
  t.equal(parseDuration('2 weeks'), parseDuration('P14D'))
  for (
    const wrong of ['1,5h', '1h 30', '6 months', '1y', 'P6M', '1M 2d', '1h 1h', '1h and', '1h,', 'P', 'PT', '1h -5m']
  ) {
    t.equal(parseDuration(wrong), undefined, wrong)
  }
})

t.test('a capital M alone could be months', async t => {
  for (const text of ['6M', ' 1.5 M ']) t.equal(parseDuration(text), undefined, text)
  t.same(['6m', '6MS', 'PT6M', '1H 30M'].map(text => parseDuration(text)), [360_000, 6, 360_000, 5_400_000])
})

t.test('a small number needs its unit, unless it is a multiple of 1000 or the result of a computation', async t => {
  const cases = [
    ['wait', [1, 2.5, 999], [0, 1000, 1500, 314.333, '30ms', undefined]],
    ['keep', [3600, 604_800], [0, 60_000]],
    ['retention', ['7', ' 2160', '604800'], ['-1', '0', '1000', '86400001', '9223372036854775807', '']],
    ['retainedSize', ['50'], ['-1', '0', '65536', '50B']]
  ] as const
  for (const [quantity, refused, accepted] of cases) {
    for (const value of refused) t.match(missingUnit(value, quantity), /needs a unit/, `${quantity} ${value}`)
    for (const value of accepted) t.equal(missingUnit(value, quantity), undefined, `${quantity} ${value}`)
  }
})

t.test('sizes', async t => {
  for (
    const [text, bytes] of [
      ['1KiB', 1024],
      ['1k', 1024],
      ['64MiB', 67_108_864],
      ['64 mib', 67_108_864],
      ['2G', 2_147_483_648],
      ['1GB', 1e9],
      ['7B', 7],
      ['7 bytes', 7],
      ['1Gi', 2 ** 30],
      ['7', 7],
      [7, 7]
    ] as const
  ) {
    t.equal(parseSize(text), bytes, String(text))
  }
  t.equal(parseSize(100, 'MB'), 1e8)
  for (const wrong of ['', 'MiB', '-1', '1 furlong', {}, undefined]) t.equal(parseSize(wrong), undefined, String(wrong))
})

t.test('an exact duration or size reads back as it was', async t => {
  t.strictSame([0, 1, 1500, 90_000, 7 * 86_400_000].map(exactDuration), ['0ms', '1ms', '1500ms', '90s', '7d'])
  t.strictSame([0, 5, 1000, 2 ** 20, 1e8, 1536].map(exactSize), ['0B', '5B', '1KB', '1MiB', '100MB', '1536B'])
  t.doesNotThrow(() =>
    fc.assert(
      fc.property(
        fc.maxSafeNat(),
        value => parseSize(exactSize(value)) === value && parseDuration(exactDuration(value)) === value
      )
    )
  )
})

t.test('what is formatted reads back within a rounding', async t => {
  t.doesNotThrow(() => fc.assert(fc.property(fc.integer({ min: 0, max: 2 ** 45 }), bytes => {
    const back = parseSize(formatBytes(bytes))
    return back !== undefined && Math.abs(back - bytes) <= bytes * 0.05
  })))
})

t.test('a text needs its unit, unless it is 0', async t => {
  const values = ['0', '90s', ' 1h 30m ', 60, '60', ' 60 ', '0.5', '']
  t.strictSame(values.map(parseDurationWithUnit), [
    0,
    90_000,
    5_400_000,
    60,
    undefined,
    undefined,
    undefined,
    undefined
  ])
})

t.test('a rate is a size, with or without its period', async t => {
  t.strictSame(['50MB', '50 MB/s', 7, '50MB/h'].map(parseByteRate), [50e6, 50e6, 7, undefined])
})
