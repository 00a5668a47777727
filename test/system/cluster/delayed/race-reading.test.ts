/** The sequential reading finds deliveries that it does not allow, and those that are missing. */
import t from 'tap'
import { type LogEvent, readInOrder, type Sent } from './race-reading.ts'

const sent: readonly Sent[] = [
  { key: 'a', sentMs: 0, claim: 'id', delayMs: 100 },
  { key: 'a', sentMs: 0, signal: 'cancel' },
  { key: 'a', sentMs: 0, claim: 'replace', delayMs: 0 },
  { key: 'a', sentMs: 0, claim: 'id', holdMs: 100, delayMs: 60 },
  { key: 'a', sentMs: 50, signal: 'release', isSilent: true },
  { key: 'a', sentMs: 0, signal: 'cancel', delayMs: 0 }
]

/** Reads events such as `stored 0`, each at the next offset and at time 100 unless a third word gives one. */
function problemsOf (log: string): string[] {
  const events = log.split(', ').map((text, offset): LogEvent => {
    const [word, first, atMs = '100'] = text.split(' ')
    const [number, timestampMs] = [Number(first), Number(atMs)]
    if (word === 'record') return { kind: word, offset, number, timestampMs }
    if (word === 'expired') return { kind: word, offset, storedAt: number, timestampMs }
    return { kind: 'stored', offset, number, isAborted: word === 'aborted' }
  })
  return readInOrder(sent, events).problems
}

for (
  const log of [
    'stored 0, stored 1, record 1',
    'stored 0, record 0, stored 1, record 1',
    'stored 0, aborted 1, record 1, record 0',
    'stored 0, stored 2, record 2',
    'stored 3, stored 4, record 3 110',
    'stored 3, expired 0, stored 4',
    'stored 0, stored 5, record 5'
  ]
) t.same(problemsOf(log), [], log)

for (
  const [log, problem] of [
    ['stored 0, stored 1, record 1, record 0', /0 is delivered at offset 3, though it is cancelled/],
    ['stored 0, stored 2, record 0, record 2', /though it is replaced/],
    ['stored 0, stored 5, record 5, record 0', /though it is cancelled/],
    ['stored 0, record 0, record 0', /though it is delivered/],
    ['aborted 0, record 0', /though it is aborted/],
    ['stored 0, aborted 1, record 1', /0 is still waiting/],
    ['stored 3, record 3', /though it is held/],
    ['stored 3, stored 4, expired 0', /expired at offset 2, though it is waiting/],
    ['stored 3, stored 4, record 3', /10 ms too early/],
    ['stored 0, stored 3, expired 1', /takes the key/],
    ['stored 1', /has no record/],
    ['stored 4, record 4', /a record too many/]
  ] as const
) t.match(problemsOf(log), [problem], log)
