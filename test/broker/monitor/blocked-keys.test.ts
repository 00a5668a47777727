/** When KeyBlocked fires and resolves at its default thresholds, and the lag and rate of a blocked share group. */
import t from 'tap'
import type { BlockedKey } from '../../../src/actors/partition/share/messages.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import { type KeyReading, KeyWatchdog } from '../../../src/broker/monitor/blocked-keys.ts'
import { Evaluator } from '../../../src/broker/monitor/evaluator.ts'
import { LagTracker, type Offsets, sampleOffsets } from '../../../src/broker/monitor/offset-samples.ts'
import { Sample } from '../../../src/broker/monitor/sample.ts'

const config = brokerConfig()
const minuteMs = 60_000
const [full, free] = [true, false]
const locked = { offset: 7, waitingCount: 0, deliveryCount: 1, memberId: 'm', failingMs: -1, remainingMs: 1000 }
const failed = { deliveryCount: 3, memberId: null, failingMs: 0 }

const holding = (isWindowFull: boolean, ...keys: Array<Partial<BlockedKey>>): Partial<KeyReading> => ({
  window: { isWindowFull, keys: keys.map(key => ({ ...locked, ...key })) }
})

/** Returns what the webhooks get in 20 minutes. A partition without unfinished records has no reading. */
function alertsOf (readingAt: (minute: number) => Partial<KeyReading> | undefined): string[] {
  const [watchdog, evaluator] = [new KeyWatchdog(config), new Evaluator(config, { clusterId: 'c', broker: 'b' })]
  return Array.from({ length: 20 }, (_, minute) => {
    const [reading, sample, monotonicMs] = [readingAt(minute), new Sample(), minute * minuteMs]
    const place = { groupId: 'g', topic: 't', partition: 2, start: 7, window: undefined }
    sample.blockages = watchdog.observe(reading === undefined ? [] : [{ ...place, ...reading }], monotonicMs)
    return evaluator.evaluate(sample, { wallMs: 0, monotonicMs, isController: false, silences: [] })
      .toSend.map(({ summary, endsAtMs }) => `${minute} ${endsAtMs < 0 ? summary : 'resolved'}`)
  }).flat()
}

const ownKey = '5 Group g has not finished offset 7 of t/2 for 5 min, which blocks its key'
const allKeys = (minute: number, age: string): string =>
  `${minute} Group g has not finished offset 7 of t/2 for ${age}, ` +
  'which holds up the others while the window is full'

t.test('a healthy group raises no alert', async t => {
  t.same(alertsOf(offset => holding(full, { offset, waitingCount: 9999 })), [], 'a backlog of one key')
  t.same(alertsOf(offset => holding(full, { ...failed, offset, waitingCount: 9999 })), [], 'failures that pass')
  t.same(alertsOf(minute => holding(full, { offset: minute >> 2, waitingCount: 9999 })), [], 'a slow handler')
  t.same(alertsOf(() => holding(free, {})), [], 'a long task for which nothing waits')
  t.same(
    alertsOf(() => holding(full, { deliveryCount: 0, memberId: null, waitingCount: 9999 })),
    [],
    'busy members'
  )
})

t.test('a failing message of a group without an order raises the alert too', async t => {
  t.same(alertsOf(() => ({ isOrdered: false, ...holding(free, failed) })), [
    '5 Group g has not finished offset 7 of t/2 for 5 min, because its deliveries fail'
  ])
})

t.test('a blocked key raises the alert until it moves', async t => {
  t.same(alertsOf(minute => minute < 9 ? holding(free, failed) : undefined), [ownKey, '9 resolved'])
  t.same(
    alertsOf(minute => holding(full, failed, { ...failed, offset: 10 + minute, waitingCount: 9998 })),
    [ownKey],
    'a key that moves fills the window'
  )
  const filled = holding(full, { ...failed, offset: 3 }, { ...failed, waitingCount: 9998 })
  t.same(alertsOf(offset => offset < 3 ? filled : holding(full, { offset: 10 + offset, waitingCount: 9999 })), [
    allKeys(1, '60 s'),
    '3 resolved'
  ])
  t.same(alertsOf(() => holding(full, { waitingCount: 9999 })), [allKeys(5, '5 min')], 'a handler that hangs')
})

t.test('a hung handler raises the alert if messages wait', async t => {
  const hung = { waitingCount: 5 }
  t.same(alertsOf(() => holding(free, hung)), [ownKey])
  t.same(alertsOf(minute => minute % 4 === 3 ? {} : holding(free, hung)), [ownKey], 'through elections')
  t.match(alertsOf(() => holding(free, { ...hung, runningMs: 9 * minuteMs })), [/^0 .* 9 min/], 'at a new coordinator')
  const others = (availableOffset: number, lockCount: number) => ({
    window: { ...holding(free, {}).window!, availableOffset, lockCount }
  })
  t.match(alertsOf(() => others(8, 1)), [/^5 .* no handler is free/])
  t.same(alertsOf(() => others(8, 2)), [], 'another handler works')
  t.same(alertsOf(minute => others(8 + minute, 1)), [], 'other keys move')
})

t.test('a full window that keeps members idle raises the alert although its key moves', async t => {
  const burst = (offset: number, isStarved: boolean) => ({
    window: { ...holding(full, { offset, waitingCount: 9999 }).window!, isStarved }
  })
  t.match(alertsOf(minute => burst(minute, minute < 4)), [/^1 .* idle members .* offset 1 of t\/2/, '4 resolved'])
  t.same(alertsOf(minute => burst(minute, minute % 2 === 0)), [])
})

t.test('a stuck key keeps its time when the members go', async t => {
  const empty = { isEmpty: true }
  const leavingAt = (end: number) => (minute: number) =>
    minute < end ? holding(free, failed) : { ...empty, start: minute < 9 ? 7 : 8 }
  t.match(alertsOf(leavingAt(4)), [/^5 .* offset 7 .* members have gone/, '9 resolved'])
  t.same(alertsOf(minute => minute % 3 === 1 && minute > 1 ? empty : holding(free, failed)), [ownKey], 'crashes')
  t.same(alertsOf(leavingAt(1)), [], 'a stop just after a failure')
  t.same(alertsOf(minute => minute < 4 ? holding(free, { waitingCount: 5 }) : empty), [], 'a stop during slow work')
})

t.test('an election neither delays nor resolves the alert', async t => {
  t.same(alertsOf(minute => minute % 4 === 3 ? {} : holding(free, { ...failed, failingMs: -1 })), [ownKey])
  t.same(alertsOf(minute => minute < 9 ? holding(free, failed) : { start: 8 }), [ownKey, '9 resolved'])
})

t.test('a share group has the rate of its finished records, and the age of its first unfinished one', async t => {
  const [tracker, sample] = [new LagTracker(minuteMs), new Sample()]
  let before: Offsets | undefined
  for (let minute = 0; minute <= 10; minute++) {
    const [finished, lag, monotonicMs] = [600 * minute, Math.min(1, minute), minute * minuteMs]
    const topics = [{ topic: 't', partitions: [{ index: 0, committed: 7, finished, lag, end: 7 + lag + finished }] }]
    const groups = await tracker.read([{ groupId: 'g', members: 1, idleMs: 0, topics }], monotonicMs, () => undefined)
    sampleOffsets(sample, before, before = { monotonicMs, groups, orderedEnds: new Map() })
  }
  t.same([sample.get('group.messagesOut', 'g'), Math.round(sample.get('group.lagSeconds', 'g'))], [10, 600])
})
