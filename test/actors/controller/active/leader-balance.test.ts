import t from 'tap'
import { LeaderBalance } from '../../../../src/actors/controller/active/leader-balance.ts'

/** Returns the second of the first transfer to member 1, which catches up with one partition in each second. */
function firstTransfer (length: number): number {
  const balance = new LeaderBalance({ graceMs: 10_000, handOversMax: 20 })
  const assignment = { replicas: [1, 2], adding: [], removing: [], origin: null }
  let second = 0
  const context: any = {
    state: { topics: new Map([['a', { id: 'a', partitions: Array.from({ length }, () => assignment) }]]) },
    leaders: { get: (_: string, index: number) => ({ leader: 2, inSync: index <= second ? [1, 2] : [2] }) },
    mayLead: () => true
  }
  while (balance.check(context, second * 1000).length === 0 && second < 1000) second++
  return second
}

t.test('leaders return once their broker has caught up, or after two minutes', async t => {
  t.same([1, 31, 500].map(firstTransfer), [10, 40, 120])
})
