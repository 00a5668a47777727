import t from 'tap'
import { RequestPermits } from '../../src/console/request-permits.ts'
import { anonymousCaller, type Caller, callerOf } from '../../src/security/caller.ts'

const origin = { host: '10.0.0.1', listener: 'default', isTls: true }

t.test('neither a user nor strangers can take all permits', async t => {
  const permits = new RequestPermits()
  const ends: AbortController[] = []
  const takeAll = (caller: Caller | undefined, waits = false): number => {
    for (let count = 0;; count++) {
      ends.push(new AbortController())
      if (permits.take(caller, waits, ends.at(-1)!.signal) !== undefined) return count
    }
  }
  const [alice, bob] = ['User:alice', 'User:bob'].map(principal => callerOf(origin, principal, 'PLAIN'))
  t.same([takeAll(undefined), takeAll(alice), takeAll(bob)], [64, 256, 128])
  const teams = Array.from({ length: 20 }, (_, team) => takeAll(callerOf(origin, `User:${team}`, 'PLAIN'), true))
  t.same(teams, [128, 64, 32, 16, 8, ...Array(15).fill(4)], 'every team can wait for jobs')
  for (const end of ends) end.abort()
  t.equal(takeAll(anonymousCaller(origin)), 256)
})
