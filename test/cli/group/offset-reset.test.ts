import t from 'tap'
import { planReset, type Target } from '../../../src/client/admin/offset-reset.ts'
import { parseTarget, parseTopic, type TargetFlags } from '../../../src/cli/group/offset-reset.ts'

const now = Date.parse('2026-01-01T00:00:00Z')

t.test('one target, in the forms that users know', async t => {
  const time = (text: string): Target => ({ kind: 'time', ms: Date.parse(text) })
  const good: ReadonlyArray<[flags: TargetFlags, target: Target]> = [
    [{ toEarliest: true }, { kind: 'earliest' }],
    [{ toLatest: true }, { kind: 'latest' }],
    [{ toCurrent: true }, { kind: 'current' }],
    [{ toOffset: '17' }, { kind: 'offset', offset: 17 }],
    [{ shiftBy: '-10' }, { kind: 'shift', by: -10 }],
    [{ shiftBy: '+10' }, { kind: 'shift', by: 10 }],
    [{ toDatetime: '2025-12-31' }, time('2025-12-31T00:00:00Z')],
    [{ toDatetime: '2025-12-31T18:00' }, time('2025-12-31T18:00:00Z')],
    [{ toDatetime: '2025-12-31T18:00:00.500' }, time('2025-12-31T18:00:00.500Z')],
    [{ toDatetime: '2025-12-31T18:00:00+02:00' }, time('2025-12-31T16:00:00Z')],
    [{ byDuration: '90m' }, time('2025-12-31T22:30:00Z')],
    [{ byDuration: 'PT1H30M' }, time('2025-12-31T22:30:00Z')],
    [{ byDuration: 'P1DT0.5S' }, time('2025-12-30T23:59:59.500Z')]
  ]
  for (const [flags, target] of good) t.same(parseTarget(flags, now), target, JSON.stringify(flags))

  const bad: ReadonlyArray<[flags: TargetFlags, message: RegExp]> = [
    [{}, /one of: --to-earliest, /],
    [{ toEarliest: true, toOffset: '1' }, /one of: /],
    [{ toOffset: '-1' }, /^--to-offset: "-1" is not allowed; allowed: a number from 0$/],
    [{ shiftBy: '1.5' }, /^--shift-by: /],
    [{ toDatetime: 'yesterday' }, /^--to-datetime: .*2026-12-31T18:00:00Z/],
    [{ toDatetime: '2025-13-31' }, /^--to-datetime: /],
    [{ byDuration: '30' }, /^--by-duration: "30" /],
    [{ byDuration: 'P' }, /^--by-duration: /],
    [{ byDuration: 'PT' }, /^--by-duration: /]
  ]
  for (const [flags, message] of bad) {
    t.throws(() => parseTarget(flags, now), { message, code: 2 }, JSON.stringify(flags))
  }
})

t.test('topics, whole or in part', async t => {
  t.same(parseTopic('orders'), { topic: 'orders', partitions: undefined })
  t.same(parseTopic('orders:2,0,2'), { topic: 'orders', partitions: [2, 0] })
  for (const text of ['', ':1', 'orders:', 'orders:a', 'orders:1,']) {
    t.throws(() => parseTopic(text), { code: 2 }, JSON.stringify(text))
  }
})

t.test('offsets stay within what the partition holds', async t => {
  const after = (target: Target, committed: number | null, fromTime?: number): unknown => {
    const change = planReset(target, { topic: 't', partition: 0, committed, range: { start: 10, end: 20 }, fromTime })
    return [change.before, change.after, change.note]
  }
  t.same(after({ kind: 'earliest' }, 15), [15, 10, ''])
  t.same(after({ kind: 'latest' }, null), [null, 20, ''])
  t.same(after({ kind: 'offset', offset: 20 }, 15), [15, 20, ''])
  t.same(after({ kind: 'offset', offset: 21 }, 15), [15, 20, '21 is past the end'])
  t.same(after({ kind: 'shift', by: -9 }, 15), [15, 10, '6 is before the start'])
  t.same(after({ kind: 'shift', by: 1 }, null), [null, null, 'nothing to shift: no offset is committed'])
  t.same(after({ kind: 'current' }, 3), [3, 10, '3 is before the start'])
  t.same(after({ kind: 'current' }, null), [null, 20, 'nothing was committed'])
  t.same(after({ kind: 'time', ms: 0 }, 15, 12), [15, 12, ''])
  t.same(after({ kind: 'time', ms: 0 }, 15, -1), [15, 20, 'no message since then'])
})
