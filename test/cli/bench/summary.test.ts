/** Tests which round a benchmark prints, and the range of its ratios. */
import t from 'tap'
import type { Measured } from '../../../src/cli/bench/round.ts'
import { medianRound, rangeOf, ratiosOf } from '../../../src/cli/bench/summary.ts'

const round = (messagesPerSecond: number, messagesPerCore: number | null, p50Ms = 1): Measured =>
  ({ messagesPerSecond, messagesPerCore, p50Ms }) as Measured

t.test('the figure that a load is meant to find chooses the round', async t => {
  const rounds = [round(2, 1, 1), round(1, 2, 3), round(3, 3, 2)]
  t.equal(medianRound(rounds, { work: 'produce', rate: 0 }), 0)
  t.equal(medianRound(rounds, { work: 'produce', rate: 9 }), 1)
  t.equal(medianRound(rounds, { work: 'latency', rate: 9 }), 2)
  t.equal(medianRound(rounds.with(0, round(2, null)), { work: 'produce', rate: 9 }), 2, 'a CPU time is unknown')
})

t.test('brokers are compared within each round', async t => {
  const { lowest, highest } = rangeOf(ratiosOf([round(90, 4), round(2, 4)], [round(30, null), round(1, null)]))
  t.equal(lowest.messagesPerSecond, 2 / 1)
  t.equal(highest.messagesPerSecond, 90 / 30)
  t.equal(highest.messagesPerCore, null)
})
