/** When the job queue or a coordinator counts as stalled. */
import t from 'tap'
import {
  loadBytesPerCheck,
  longLoadChecks,
  type Service,
  stalledChecksMin,
  StallWatchdog
} from '../../../src/broker/watchdogs/stall-watchdog.ts'

interface Facts {
  role: string
  isServing: boolean
  appliedEnd: number
  logEndOffset: number
  bytes: number
  loadProgress?: number
}

/** Returns the first check that finds it stalled, or -1. */
function stalledAt (factsAt: (check: number) => Partial<Facts>, lines: string[] = []): number {
  const info = (_: unknown, line: string): number => lines.push(line)
  const watchdog = new StallWatchdog({ error: () => {}, info } as never)
  const facts: Facts = { role: 'leader', isServing: true, appliedEnd: 5, logEndOffset: 5, bytes: 0 }
  const replica = {
    get role () {
      return facts.role
    },
    log: facts
  } as unknown as Service['replica']
  watchdog.add({
    replica,
    topic: 'a',
    partition: 0,
    isServing: () => facts.isServing,
    appliedEnd: () => facts.appliedEnd,
    ...'loadProgress' in factsAt(0) && { loadProgress: () => facts.loadProgress! }
  })
  for (let check = 0; check < 10 * stalledChecksMin; check++) {
    Object.assign(facts, factsAt(check))
    if (watchdog.check() > 0) return check
  }
  return -1
}

t.test('a leader is stalled that does not begin to serve, or commits nothing', async t => {
  t.equal(stalledAt(() => ({ isServing: false })), stalledChecksMin)
  t.equal(stalledAt(() => ({ logEndOffset: 6 })), stalledChecksMin)
  t.equal(stalledAt(() => ({ isServing: false, bytes: 9 * loadBytesPerCheck })), stalledChecksMin + 9, 'a large log')
})

t.test('idle time, load, replays and elections are no stall', async t => {
  t.equal(stalledAt(() => ({})), -1)
  t.equal(stalledAt(check => ({ appliedEnd: check, logEndOffset: check + 100 })), -1)
  t.equal(stalledAt(check => ({ isServing: false, appliedEnd: check, logEndOffset: 1000 })), -1)
  t.equal(stalledAt(() => ({ role: 'follower', isServing: false })), -1)
  t.equal(stalledAt(check => ({ role: check % 5 === 0 ? 'candidate' : 'leader', isServing: false })), -1)
})

t.test('jobs that load are no stall while they make progress, and a long load is logged', async t => {
  const linesOf = (checks: number): string[] => {
    const lines: string[] = []
    t.equal(stalledAt(check => ({ isServing: check >= checks, loadProgress: check }), lines), -1)
    return lines
  }
  t.match(linesOf(3 * stalledChecksMin), [/job queue is loading/, /job queue has loaded/])
  t.same(linesOf(longLoadChecks - 1), [])
  t.equal(stalledAt(check => ({ isServing: false, loadProgress: Math.min(check, 7) })), 7 + stalledChecksMin)
})
