/** When the job queue or a coordinator counts as stalled. */
import t from 'tap'
import { silentLogger } from '../../../src/base/logging/logger.ts'
import {
  loadBytesPerCheck,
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
}

/** Returns the first check that finds it stalled, or -1. */
function stalledAt (factsAt: (check: number) => Partial<Facts>): number {
  const watchdog = new StallWatchdog(silentLogger)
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
    appliedEnd: () => facts.appliedEnd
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
